/** Random commands against a model: a list of volumes, of which N replicas use the first N. */
import fc from "fast-check";
import { test } from "tap";
import { settingFeatures } from "../../../../src/apps/spec/settings.ts";
import { servicesWorld, spec } from "../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes", ...settingFeatures] };
const hosts = { h1: { offer }, h2: { offer }, h3: { offer }, h4: { offer } };
const volumes = [{ source: "data", target: "/data", readOnly: false }];

function commandsOf(t, world) {
  const model = [];
  let rowCount = 0;
  const list = async () => (await world.volume("list")).volumes;
  const remove = async () => {
    if (world.cluster().catalog.state("db")) await world.call("remove", "db");
    await world.pass();
  };
  return {
    async deploy(n) {
      // One replica at a time, so that the order of new volumes is known.
      for (let replicas = Math.min(model.length, n) + 1; replicas <= n + 1; replicas++) {
        await world.deploy(spec("db", `good ${rowCount++}`, { volumes, replicas }));
        await world.pass();
        if (replicas > model.length) {
          const { id } = (await list()).find(
            ({ id, state }) => state === "in use" && !model.some((each) => each.id === id),
          );
          model.push({ id, row: rowCount });
          world
            .rowsOf("db")
            .find((rows) => rows.length === 0)
            ?.push(rowCount);
        }
        t.strictSame(
          world.rowsOf("db").sort(),
          model
            .slice(0, replicas)
            .map(({ row }) => [row])
            .sort(),
        );
      }
    },
    fail: (n) => world.deploy(spec("db", "crash", { volumes, replicas: n + 1 })),
    remove,
    elect: () => world.replaceLeader(),
    move: (n) => model[n] && world.volume("move", model[n].id, {}),
    async removeVolume(n) {
      if (!model[n]) return;
      await remove();
      const [{ id }] = model.splice(n, 1);
      await world.volume("remove", id, { confirm: id, copy: null, forget: false });
    },
  };
}

const step = fc.tuple(
  fc.constantFrom("deploy", "fail", "remove", "elect", "move", "removeVolume"),
  fc.nat(2),
);

for (const steps of fc.sample(fc.array(step, { minLength: 10, maxLength: 10 }), { seed: 1, numRuns: 40 }))
  test(`replicas keep their volumes after: ${steps.map((each) => each.join(" ")).join(", ")}`, async (t) => {
    const world = await servicesWorld(t, hosts);
    const commands = commandsOf(t, world);
    for (const [name, n] of [["deploy", 2], ...steps, ["deploy", 0], ["deploy", 1]]) {
      await commands[name](n);
      await world.pass();
    }
  });
