/**
 * Seeded sequences of good and bad releases, cancellations, outages and leader changes, on the real controller. They cover the stored
 * `watch`, `replaced` and `autoMove`. Even seeds have enough hosts for batched writes.
 */
import assert from "node:assert/strict";
import tap, { type Test, test } from "tap";
import { isInProgress, type ServiceState } from "../../src/apps/rollout/controller/core/records.ts";
import { seededRandom } from "../support/random.ts";
import { repetitions } from "../support/repetitions.ts";
import { servicesWorld, spec } from "../support/services-world.ts";

tap.setTimeout(600_000);

const host = { offer: { features: ["overlay", "systemd", "volumes"] } };
const rollout = { deadlineMs: 25_000, drainForMs: 0 };
const routes = [{ host: "shop.example.com", path: "/", port: 8080 }];
const volumes = [{ source: "data", target: "/data", readOnly: false }];
/** The replicas of "unproven broken" pass their checks and fail all requests. */
const commands = ["unproven", "unproven broken", "reject", "reject", "crash"];

async function run(t: Test, seed: number, seen: Set<string>): Promise<void> {
  const random = seededRandom(seed);
  const world = await servicesWorld(t, { h1: host }, { hasHostRecords: true });
  const others = Array.from({ length: seed % 2 === 0 ? 10 : 2 }, (_, index) => `h${index + 2}`);
  const stateOf = (name: string): ServiceState => world.cluster().catalog.state(name);
  const commandOf = (name: string, version: number): string =>
    world.cluster().catalog.version(name, version).spec.unit[0].value;
  const deploy = (command: string, tag: number): Promise<unknown> =>
    world.call(
      "deploy",
      [
        spec("db", `good ${tag}`, { volumes, rollout }),
        spec("web", `${command} ${tag}`, { replicas: 3, routes, rollout }),
      ],
      false,
    );
  const ages = new Map<string, number>();

  async function second(): Promise<void> {
    const { replicas } = await world.status("web");
    const serving = replicas.filter(({ health }) => health === "healthy" || health === "stable");
    const counts = serving.map(({ unit, version }) => {
      ages.set(unit, (ages.get(unit) ?? 0) + 1);
      if (ages.get(unit) > 2) world.running.get(unit)?.set({ health: "stable" });
      const failures = commandOf("web", version).includes("broken") ? 10 : 0;
      return { unit, requests: 10, failures, unavailable: 0, repeats: 0 };
    });
    const traffic = { replicas: counts, routes: [] };
    world.confirm(
      "h1",
      {},
      { revision: world.view.registry.revision, requests: [], connections: [], traffic },
    );
    await world.pass(1000, 250);
    const {
      stable,
      rollout: { watch, replaced },
      autoMove,
    } = stateOf("web");
    for (const [field, value] of Object.entries({ watch, replaced, autoMove })) if (value) seen.add(field);
    assert.match(world.hostsOf("db"), /^(h1)?$/, "the volume has at most one writer");
    if (stable) assert.match(commandOf("web", stable.version), /^\/unproven \d+$/);
  }
  async function pass(seconds: number, isDone = (): boolean => false): Promise<void> {
    for (let left = seconds; left > 0 && !isDone(); left--) await second();
  }
  const isIdle = (name: string): boolean => !isInProgress(stateOf(name).rollout.phase);
  const isSettled = (): boolean =>
    ["db", "web"].every(isIdle) &&
    world.running.size === 4 &&
    new Set(world.hostsOf("web").split(" ")).size === 3;

  await deploy("unproven", 0);
  await pass(6);
  for (const id of others) await world.addHost(id, host);
  await pass(70, () => stateOf("web").autoMove !== undefined);
  for (let step = 1; step <= 12; step++) {
    const act = random.below(8);
    if (act < 4)
      await deploy(random.pick(commands), step).catch((error) => assert.match(error.message, /in progress/));
    else if (act === 4 && !isIdle("web")) await world.call("rollback", "web");
    else if (act === 5) world.muted.add(random.pick(others));
    else await world.replaceLeader(2000);
    await pass(random.pick([1, 2, 4, 15]));
    world.muted.clear();
  }
  await pass(600, isSettled);
  await pass(5);
  t.ok(isSettled(), "the rollouts end and the spread returns");
  t.match(await world.status("web"), { healthy: 3, updated: 3 });
  t.equal(stateOf("web").autoMove, undefined);
  const [db, web] = ["db", "web"].map((name) => commandOf(name, stateOf(name).stable.version).split(" ")[1]);
  t.equal(db, web, "both services come from the same deploy");
}

test("no bad release stays, and the services of a deploy end together", async (t) => {
  const first = Number(process.env.ARGOSY_SEED ?? 1);
  const seen = new Set<string>();
  for (let seed = first; seed < first + repetitions(8); seed++)
    await t.test(`seed ${seed}`, (t) => run(t, seed, seen));
  t.same([...seen].sort(), ["autoMove", "replaced", "watch"]);
});
