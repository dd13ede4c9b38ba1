/** The protection of routes and internal networks, through seeded deploys, lost hosts and new leaders. */
import { test } from "tap";
import { isInProgress } from "../../src/apps/rollout/controller/core/records.ts";
import { sleep } from "../../src/base/sleep.ts";
import { seededRandom } from "../support/random.ts";
import { repetitions } from "../support/repetitions.ts";
import { nextFault } from "./edits/generator.ts";
import { World } from "./edits/world.ts";

const service = (name, tag, more) => ({
  name,
  container: { image: `box:${tag}` },
  rollout: { deadlineMs: 20_000 },
  ...more,
});

test("no failure takes back an address list, or opens an internal network", async (t) => {
  const phases = new Set();
  for (let seed = 1; seed <= repetitions(20); seed++) {
    const [random, world, problems] = [seededRandom(seed), new World(), []];
    const catalog = () => world.controller.cluster.catalog;
    const pass = (ms) => world.run(sleep(world.clock, ms).then(() => world.controller.ready));
    const networks = [{ name: "back" }];
    const web = (tag, allow) =>
      service("web", tag, { networks, routes: [{ host: "a.test", port: 80, allow }] });
    world.electLeader();
    await null;
    await pass(1000);
    const owner = service("owner", 1, { networks: [{ name: "back", internal: true }] });
    await world.run(world.services.deploy([web(1), owner], false));
    await pass(10_000);
    // More rounds than kept versions.
    for (let round = 1; round <= 12; round++) {
      const allow = [`192.0.2.${round}`];
      const [own, other] = [random.pick([1, 1, 2, "broken"]), random.pick([1, 2, "broken"])];
      if (round === 4) await world.run(world.services.remove("owner"));
      await world.run(world.services.deploy([web(own, allow), service("worker", other)], false));
      await world.run(
        world.inject(nextFault({ hosts: world.hosts.map(({ name }) => name), volumes: [] }, random)),
      );
      const isBusy = () =>
        world.clock.now() < world.recoveredAt ||
        catalog()
          .states()
          .some(({ rollout }) => isInProgress(rollout.phase));
      for (let step = 0; step < 1000 && (step === 0 || isBusy()); step++) {
        await pass(1000);
        const seen = `${catalog().endpoints("web").routes[0].allow} ${catalog().membership("web").networks[0].internalBy}`;
        if (seen !== `${allow} owner`) problems.push(`round ${round}: ${seen}`);
      }
      phases.add(catalog().state("web").rollout.phase);
    }
    t.same(problems, [], `seed ${seed}`);
  }
  t.same([...phases].sort(), ["deployed", "rolled-back"]);
});
