/** Random commands against a model: a list of data volumes, of which N replicas use the first N, whatever happens to their logs. */
import fc from "fast-check";
import { test } from "tap";
import { settingFeatures } from "../../../../src/apps/spec/settings.ts";
import { servicesWorld, spec } from "../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes", ...settingFeatures] };
const hosts = { h1: { offer }, h2: { offer }, h3: { offer }, h4: { offer } };
const mount = (source) => ({ source, target: `/mnt/${source.replace("/", "")}`, readOnly: false });
const removeVolume = (world, id) => world.volume("remove", id, { confirm: id, copy: null, forget: false });

function commandsOf(t, world, names) {
  const volumes = names.map(mount);
  const model = [];
  let version = 0;
  const list = async () => (await world.volume("list")).volumes;
  const rowsInUse = () => [...world.running.values()].map(({ mounts }) => mounts[names.indexOf("data")].rows);
  const isNew = ({ id, name, state }) =>
    name === "data" && state === "in use" && !model.some((each) => each.id === id);
  const remove = async () => {
    if (world.cluster().catalog.state("db")) await world.call("remove", "db");
    await world.pass();
  };
  const removeBeside = async (data, removed) => {
    await remove();
    const all = await list();
    const { host } = all.find(({ id }) => id === data.id);
    for (const { id } of all.filter((each) => each.host === host && removed.includes(each.name)))
      await removeVolume(world, id);
  };
  return {
    async deploy(n) {
      // One replica at a time, so that the order of new volumes is known.
      for (let replicas = Math.min(model.length, n) + 1; replicas <= n + 1; replicas++) {
        await world.deploy(spec("db", `good ${++version}`, { volumes, replicas }));
        if (replicas > model.length) {
          model.push({ id: (await list()).find(isNew).id, rows: [version] });
          rowsInUse()
            .find((rows) => rows.length === 0)
            ?.push(version);
        }
        const expected = model.slice(0, replicas).map(({ rows }) => rows);
        t.strictSame(rowsInUse().sort(), expected.sort());
      }
    },
    fail: (n) => world.deploy(spec("db", "crash", { volumes, replicas: n + 1 })),
    remove,
    elect: () => world.replaceLeader(),
    move: (n) => model[n] && world.volume("move", model[n].id, {}),
    removeVolumes: (n) => model[n] && removeBeside(model.splice(n, 1)[0], names),
    removeLogs: (n) => model[n] && removeBeside(model[n], ["logs"]),
  };
}

const command = fc.constantFrom("deploy", "fail", "remove", "elect", "move", "removeVolumes", "removeLogs");
const scenario = fc.tuple(
  fc.constantFrom(["data"], ["logs", "data"], ["data", "logs"]),
  fc.array(fc.tuple(command, fc.nat(2)), { minLength: 10, maxLength: 10 }),
);

for (const [names, steps] of fc.sample(scenario, { seed: 1, numRuns: 40 }))
  test(`replicas with ${names} keep their data after: ${steps.map((each) => each.join(" ")).join(", ")}`, async (t) => {
    const world = await servicesWorld(t, hosts);
    const commands = commandsOf(t, world, names);
    for (const [name, n] of [["deploy", 2], ...steps, ["deploy", 0], ["deploy", 1]]) {
      await commands[name](n);
      await world.pass();
    }
  });

const changedMounts = [
  ["deploy 3 data,logs; remove data logs@2; deploy 1 data,logs", "h1", /data starts empty.*data@2/],
  ["deploy 3 data,logs; remove data logs@3; deploy 1 data,logs", "h1", /data starts empty.*data@2/],
  [
    "deploy 3 data,logs; deploy 1 logs; move data@2; removeUnmounted data; rollback",
    "h1",
    /data starts empty/,
  ],
  ["deploy 2 data,logs; deploy 1 logs; rollback", "h1"],
  [
    "deploy 2 data,logs; deploy 1 logs; removeUnmounted data; rollback",
    "h1",
    /data starts empty.*db\/data@2/,
  ],
  ["deploy 2 data,logs; remove data; deploy 1 data; remove; deploy 1 data,logs", "h2", /uses db\/logs@2/],
  ["deploy 2 data,logs; remove data; deploy 1 data; remove; deploy 1 logs,data", "h2", /uses db\/logs@2/],
  [
    "deploy 2 data,logs; remove logs; deploy 1 logs; remove; deploy 1 data,logs",
    "h2",
    /uses db\/data@2; to use the data of db\/data,/,
  ],
  ["deploy 2 data,logs; remove logs; deploy 1 logs; remove; deploy 1 data,logs; scale 0; scale 1", "h2"],
  ["deploy 2 data,logs; remove data; deploy 0 data,logs; scale 1", "h1", /data starts empty/],
  ["deploy 2 data,logs; remove data; deploy 1 data,logs", "h1", /data starts empty.*db\/data@2/],
  [
    "deploy 2 data,logs; deploy 1 data,logs,/srv; remove logs; deploy 1 data,logs,/srv",
    "h1",
    /logs starts empty/,
  ],
  [
    "deploy 3 data,logs; deploy 4 data; remove data; deploy 1 data; remove data@2; deploy 4 data,logs; remove data data@2; deploy 1 data",
    "h3",
  ],
];

/** Returns the changes of the last step. */
async function perform(world, steps) {
  const removeUnmounted = async (...names) => {
    for (const name of names) await removeVolume(world, `db/${name}`);
  };
  const commands = {
    deploy: (count, names) =>
      world.deploy(spec("db", "good", { replicas: Number(count), volumes: names.split(",").map(mount) })),
    rollback: async () => (await world.call("rollback", "db")).changes,
    scale: async (count) => (await world.call("scale", "db", Number(count))).changes,
    move: (name) => world.volume("move", `db/${name}`, {}),
    removeUnmounted,
    async remove(...names) {
      await world.call("remove", "db");
      await world.pass();
      await removeUnmounted(...names);
    },
  };
  let changes = [];
  for (const [name, ...words] of steps.split("; ").map((step) => step.split(" "))) {
    changes = await commands[name](...words);
    await world.pass();
  }
  return changes;
}

for (const [steps, host, warning = /^$/] of changedMounts)
  test(`the replica runs on ${host} after: ${steps}`, async (t) => {
    const world = await servicesWorld(t, hosts);
    const [{ warnings }] = await perform(world, steps);
    t.equal(world.hostsOf("db"), host);
    t.match(warnings.join("\n"), warning);
  });

test("a replica does not start without a volume that was moved away while it was not mounted", async (t) => {
  const world = await servicesWorld(t, hosts);
  await perform(
    world,
    "deploy 3 data,logs; remove data logs; deploy 1 data,logs; deploy 1 logs; move data@2",
  );
  for (const step of ["deploy 1 data,logs", "rollback"])
    await t.rejects(perform(world, step), /first run agent volume move db\/data@2 --to h2/);
});

test("a warning is recorded with the command's event", async (t) => {
  const world = await servicesWorld(t, hosts);
  await perform(world, "deploy 3 data,logs; deploy 1 logs; move data@2; deploy 1 data,logs; scale 2");
  t.match(world.events("db").join("\n"), /scaled from 1 to 2; warning: .*data starts empty.*data@2/);
});
