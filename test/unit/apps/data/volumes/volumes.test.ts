/** Volumes under the real controller and tasks, one scenario each. Random faults are the simulator's job (test/simulation/cluster/volumes.ts). */
import { once } from "node:events";
import { Readable } from "node:stream";
import { test } from "tap";
import { planRestore } from "../../../../../src/apps/data/backup/core/restore.ts";
import { recordReplacement } from "../../../../../src/apps/data/volumes/shell/replacement.ts";
import { performTask } from "../../../../../src/apps/data/volumes/shell/tasks.ts";
import { sleep } from "../../../../../src/base/sleep.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes"] };
const hosts = { h1: { offer }, h2: { offer }, h3: { offer } };
const mount = (source, more = {}) => ({
  source,
  target: `/mnt/${source.replaceAll("/", "")}`,
  readOnly: false,
  ...more,
});
const db = (command = "good", more = {}) => spec("db", command, { volumes: [mount("data")], ...more });
const fleet = (name, value) => ({ section: "X-Fleet", name, value });
const key = (name) => Buffer.from(`/_coreos.com/fleet/services/${name}`);
const lostMs = 15_000;

/** db runs on h1, and has written one row. */
async function worldWithDb(t, first = db(), machines = hosts) {
  const world = await servicesWorld(t, machines);
  await world.deploy(first);
  t.equal(world.hostsOf("db"), "h1");
  world.rowsOf("db")[0].push("row");
  return world;
}

function isOn(t, world, host, rows = ["row"], message = `db has its rows on ${host}`) {
  t.strictSame([world.hostsOf("db"), world.rowsOf("db")], [host, [rows]], message);
}

test("scaling and rollouts keep the first volume", async (t) => {
  const world = await worldWithDb(t);
  await world.call("scale", "db", 3);
  await world.pass();
  await world.deploy(db("good 2", { replicas: 3 }));
  await t.rejects(world.call("scale", "db", 1), /db\/data@2 on h2 .*db\/data@3 on h3 .*--leave-data/);
  await world.call("scale", "db", 1, true);
  await world.pass();
  isOn(t, world, "h1");
  await world.deploy(db("good 2", { replicas: 3 }));
  await t.rejects(world.deploy(db("good 3")), /db\/data@2 .*--start-empty/);
  await world.deployEmpty(db("good 3"));
  isOn(t, world, "h1", ["row"], "also when the rollout itself scales down");
  t.match((await world.volume("list")).volumes, [
    { id: "db/data", host: "h1", state: "in use", services: ["db"] },
    { id: "db/data@2", state: "unused" },
    { id: "db/data@3", state: "unused" },
  ]);
  await t.rejects(world.volume("move", "db/data", { to: "h2" }), /h2: already has db\/data@2/);
  await world.volume("remove", "db/data@2", { confirm: "db/data@2", copy: null, forget: false });
  await world.volume("move", "db/data", { to: "h2" });
  isOn(t, world, "h2");
});

test("scaling down does not prefer a healthy replica on another volume", async (t) => {
  const world = await worldWithDb(t);
  await world.call("scale", "db", 2);
  await world.pass();
  world.powerOff("h1");
  await world.pass(lostMs);
  await world.call("scale", "db", 1, true);
  await world.pass();
  t.equal(world.hostsOf("db"), "");
  await world.addHost("h1", { offer });
  await world.pass();
  isOn(t, world, "h1");
});

test("of two commands that race for a volume, only the accepted one is performed", async (t) => {
  const world = await worldWithDb(t);
  // A write takes 10 ms. The reset's first write conflicts, so it decides again in the millisecond in which the move does.
  const txn = world.kv.txn.bind(world.kv);
  let isFirst = true;
  world.kv.txn = async (...request) => {
    const conflicts = isFirst;
    isFirst = false;
    if (conflicts) return { succeeded: false };
    await sleep(world.clock, 10);
    return txn(...request);
  };
  const move = sleep(world.clock, 51).then(() => world.volumes().move("db/data", { to: "h2" }));
  const outcomes = Promise.allSettled([move, world.volumes().reset("db/data", {})]);
  await world.pass(200, 1);
  await world.pass(15_000);
  t.match(await outcomes, [
    { status: "fulfilled" },
    { reason: { message: /the move of db\/data is still running/ } },
  ]);
  isOn(t, world, "h2");
  t.equal(world.volumes().leader.tasks.size, 0);
});

test("an import that waits for its archive can be cancelled", async (t) => {
  const world = await worldWithDb(t);
  const { operation } = await world.volume("import", "db/data", {});
  await Promise.all([world.controller().operations.cancel(operation), world.pass(2000)]);
  t.equal(world.controller().operations.find(operation).state, "cancelled");
  isOn(t, world, "h1");
});

test("a removal that is cancelled and interrupted does not claim that the data is intact", async (t) => {
  const world = await worldWithDb(t);
  await world.call("remove", "db");
  await world.pass(10_000);
  world.volumeHosts.delete = (_directory, _state, signal) =>
    once(signal, "abort").then(() => signal.throwIfAborted());
  const { operation } = await world.volume("remove", "db/data", {
    confirm: "db/data",
    copy: null,
    forget: false,
  });
  await Promise.all([world.controller().operations.cancel(operation), world.pass(100)]);
  await world.replaceLeader();
  await world.pass(10_000);
  const problem = /some of the data may already be deleted/;
  t.match(world.controller().operations.find(operation), { state: "cancelled", problem });
  t.match((await world.volume("list")).volumes, [{ task: { problem } }]);
});

test("a move copies what the replica writes while it stops", async (t) => {
  const world = await worldWithDb(t);
  const [rows] = world.rowsOf("db");
  const { awaitUnused } = world.volumeHosts;
  world.volumeHosts.awaitUnused = (...args) => {
    rows[1] = "last";
    return awaitUnused(...args);
  };
  await world.volume("move", "db/data", { to: "h2" });
  isOn(t, world, "h2", ["row", "last"]);
});

test("a move keeps the source until it is removed by name", async (t) => {
  const world = await worldWithDb(t, db("good", { volumes: [mount("data"), mount("logs")] }));
  t.match(await world.volume("move", "db/data", { to: "h2" }), {
    volumes: ["db/data", "db/logs"],
    services: ["db"],
  });
  isOn(t, world, "h2");
  world.rowsOf("db")[0].push("later");
  await world.volume("move", "db/logs", { to: "h1" });
  isOn(t, world, "h1", ["row", "later"], "moving back does not use the old copy");
  t.match(await world.volume("status", "db/data", true), {
    sizeBytes: 2,
    copies: [
      { id: 1, host: "h1" },
      { id: 2, host: "h2" },
    ],
  });
  const remove = (request) =>
    world.volume("remove", "db/data", { confirm: "db/data", copy: null, forget: false, ...request });
  const directories = () => world.disks.all().filter(({ rows }) => rows.length > 0).length;
  await t.rejects(remove(), /db uses db\/data/);
  await t.rejects(remove({ copy: 1, confirm: "data" }), /confirmation must be db\/data/);
  t.match(await remove({ copy: 1, confirm: null }), { task: null });
  t.equal(directories(), 3);
  await remove({ copy: 1 });
  t.equal(directories(), 2);
  await world.call("remove", "db");
  await world.pass();
  t.equal(directories(), 2, "removing the service deletes nothing");
  await remove();
  t.equal(directories(), 0);
  t.match((await world.volume("list")).volumes, { length: 1, 0: { id: "db/logs" } });
});

test("a move that fails at any step leaves the replica on its data", async (t) => {
  for (const fault of ["target", "source", "leader"])
    for (const afterMs of [50, 150, 250, 350, 450, 550, 650])
      await t.test(`the ${fault} dies after ${afterMs} ms`, async (t) => {
        const world = await worldWithDb(t);
        const victim = { target: "h2", source: "h1" }[fault];
        void world.volumes().move("db", { to: "h2" });
        await world.pass(afterMs);
        if (victim) world.powerOff(victim);
        else await world.replaceLeader();
        await world.pass(lostMs);
        if (victim) await world.addHost(victim, { offer });
        await world.pass(45_000);
        const { host, task } = await world.volume("status", "db", false);
        t.equal(host, task.phase === "done" ? "h2" : "h1");
        isOn(t, world, host);
        t.equal(world.disks.all().length, task.phase === "done" ? 2 : 1, "no staged directory is left");
      });
});

/** The first attempt to empty db/data has stopped the replica, and hangs. */
async function worldWithHangingReset(t) {
  const world = await worldWithDb(t);
  const { awaitUnused } = world.volumeHosts;
  world.volumeHosts.awaitUnused = () => new Promise(() => {});
  const started = world.volumes().reset("db", {});
  await world.pass();
  t.equal(world.hostsOf("db"), "");
  return {
    world,
    operation: (await started).operation,
    resume: () => Object.assign(world.volumeHosts, { awaitUnused }),
  };
}

test("a new leader keeps the replica stopped until it has repeated a reset", async (t) => {
  const { world, operation, resume } = await worldWithHangingReset(t);
  const before = world.events("db").length;
  await world.replaceLeader();
  t.notMatch(world.events("db").slice(before).join("\n"), /db@/, "no replica is created");
  resume();
  await world.replaceLeader();
  await world.pass();
  t.match(world.controller().operations.find(operation), { state: "succeeded" });
  isOn(t, world, "h1", []);
});

test("the replica returns to its data if an interrupted reset is not repeated", async (t) => {
  const endings = {
    "the last attempt is interrupted": async (world) => {
      for (let count = 0; count < 3; count++) await world.replaceLeader();
    },
    "it is cancelled": async (world, operation) => {
      const cancelled = world.controller().operations.cancel(operation);
      await world.pass();
      await cancelled;
      await world.replaceLeader();
    },
    "the host is down": async (world) => {
      world.powerOff("h1");
      await world.replaceLeader(60_000);
      await world.addHost("h1", { offer });
    },
  };
  for (const [title, end] of Object.entries(endings)) {
    const { world, operation } = await worldWithHangingReset(t);
    await end(world, operation);
    await world.pass(lostMs);
    t.match(await world.volume("status", "db", false), { task: { phase: "failed" } }, title);
    isOn(t, world, "h1", ["row"], title);
  }
});

test("a lost host has two ways out, and its copy is never used again", async (t) => {
  const world = await worldWithDb(t);
  world.powerOff("h1");
  await world.pass(lostMs);
  await world.replaceLeader();
  await world.pass();
  const waysOut = /h1 is down.*no backup is recorded.*agent volume restore db\/data --empty/;
  t.match((await world.status("db")).replicas[0].problem, waysOut);
  t.match((await world.volume("status", "db", false)).problems[0], waysOut);
  await t.rejects(world.volume("move", "db", {}), waysOut);
  await world.volume("reset", "db", { to: "h2" });
  isOn(t, world, "h2", []);
  await world.addHost("h1", { offer });
  await world.call("scale", "db", 3);
  await world.pass();
  t.strictSame(world.rowsOf("db"), [[], [], []]);
  t.ok(world.disks.all().some(({ rows }) => rows[0] === "row"));
  t.match((await world.volume("status", "db/data", false)).copies, [{ host: "h1", cause: "reset" }]);
});

test("a missing directory is not created again", async (t) => {
  const world = await worldWithDb(t);
  world.disks.disk("h1", { owner: "db", name: "data" }).active = null;
  await world.call("restart", "db");
  await world.pass();
  t.match((await world.status("db")).replicas[0].problem, /missing/);
  await world.volume("reset", "db", {});
  await world.pass(6000);
  isOn(t, world, "h1", []);
  t.strictSame((await world.volume("status", "db", false)).copies, [], "there was nothing to keep");
});

test("an import comes before the deploy, and an export can stop the replica", async (t) => {
  const world = await servicesWorld(t, hosts);
  const { task } = await world.volume("import", "db/data", { to: "h3" });
  await t.rejects(world.deploy(db()), /import of volume db\/data is still running/);
  void world.volumes().archives.upload(task, Readable.from(["row"]));
  await world.pass();
  await t.rejects(
    world.deploy(db("good", { unit: [fleet("MachineID", "h1")] })),
    /agent volume move db\/data/,
  );
  await world.deploy(db());
  isOn(t, world, "h3");
  const download = world.volumes().archives.download("db", { copy: null, stop: true });
  await world.pass();
  t.equal(world.hostsOf("db"), "");
  t.strictSame(await (await download).toArray(), ["row"]);
  await world.pass();
  isOn(t, world, "h3");
  await world.volume("import", "db", {});
  await world.pass(61_000);
  t.match((await world.volume("status", "db", false)).task, { phase: "failed", problem: /no archive/ });
  await t.rejects(world.volume("import", "../x", {}), { code: "services.invalid" });
  await t.rejects(world.volume("import", "db/..", {}), { code: "services.invalid" });
});

for (const next of ["export", "move"])
  test(`an imported volume that its host has not renamed yet is found by the next ${next}`, async (t) => {
    const world = await servicesWorld(t, hosts);
    const { task } = await world.volume("import", "db/data", { to: "h3" });
    world.disks.settle = () => {};
    void world.volumes().archives.upload(task, Readable.from(["row"]));
    await world.pass();
    delete world.disks.settle;
    if (next === "move") {
      await world.volume("move", "db/data", { to: "h2" });
      await world.deploy(db());
      return isOn(t, world, "h2");
    }
    const download = world.volumes().archives.download("db", { copy: null, stop: false });
    await world.pass();
    t.strictSame(await (await download).toArray(), ["row"]);
  });

test("services that share volumes run and move together", async (t) => {
  const world = await servicesWorld(t, hosts);
  const [x, y] = [mount("x", { owner: "a" }), mount("y", { owner: "b" })];
  const a = spec("a", "good", { volumes: [x], replicas: 2 });
  await world.deploy(a, spec("b", "good", { volumes: [y] }), spec("c", "good", { volumes: [x, y] }));
  const all = () => new Set(["a", "b", "c"].flatMap((name) => world.hostsOf(name).split(" ")));
  t.match([all().size, world.running.size], [1, 4]);
  world.rowsOf("a")[0].push("row");
  const [to] = ["h1", "h2"].filter((host) => !all().has(host));
  t.match(await world.volume("move", "b/y", { to }), { services: { length: 3 } });
  await world.pass();
  t.strictSame([[...all()], world.running.size, world.rowsOf("c")], [[to], 4, [["row"]]]);
  await world.call("remove", "a");
  await world.deployEmpty(spec("c", "good 2", { volumes: [mount("x")] }));
  t.strictSame(world.rowsOf("c"), [["row"]], "a service that is left alone keeps the volume");
});

test("a volume stays with its owner when another service begins to share it", async (t) => {
  const world = await worldWithDb(t);
  const shared = [mount("data", { owner: "app" })];
  await world.deploy(spec("app", "good", { volumes: shared }), db("good", { volumes: shared }));
  await world.pass();
  t.strictSame([world.hostsOf("app"), world.rowsOf("app")], ["h1", [["row"]]]);
  await world.deploy(spec("other", "good", { volumes: [mount("data")] }));
  const merged = [mount("data", { owner: "other" })];
  await t.rejects(
    world.deploy(spec("other", "good", { volumes: merged }), db("good", { volumes: merged })),
    /cannot become one/,
  );
  await world.deploy(spec("far", "good", { volumes: [mount("own")], unit: [fleet("MachineID", "h3")] }));
  await t.rejects(
    world.deploy(spec("far", "good", { volumes: [mount("own"), mount("data", { owner: "db" })] })),
    /on both h3 and h1; first run agent volume move db\/data --to h3/,
  );
});

test("a job runs beside the volume that it shares", async (t) => {
  const world = await servicesWorld(t, hosts);
  const volumes = [mount("data", { owner: "db" })];
  await world.deploy(db("good", { volumes }), spec("dump", "succeed", { mode: "job", volumes }));
  t.match((await world.status("dump")).runs, [{ state: "succeeded", host: world.hostsOf("db") }]);
});

test("a writable host path of one replica is its data", async (t) => {
  const path = (command, more) => db(command, { volumes: [mount("/srv/db")], ...more });
  const world = await worldWithDb(t, path("good"));
  await world.deploy(path("good 2"));
  isOn(t, world, "h1");
  t.match(world.events("db").join("\n"), /removed db@1.*\ncreated db@2/, "it stops first");
  await world.call("scale", "db", 3);
  await world.deploy(path("good 3", { replicas: 3 }));
  await world.call("scale", "db", 1, true);
  await world.pass();
  t.equal(world.hostsOf("db"), "h1");
  await world.drain("h1");
  await world.pass();
  t.equal(world.hostsOf("db"), "h1");
  await t.rejects(world.volume("move", "db", { to: "h2" }), /--already-copied/);
  world.disks.disk("h2", { owner: "db", name: "/srv/db" }).active = { rows: ["copied"] };
  await world.volume("move", "db:/srv/db", { to: "h2", alreadyCopied: true });
  isOn(t, world, "h2", ["copied"]);
  await world.deploy(path("good 3", { sharedPaths: ["/srv"] }));
  await world.drain("h2");
  await world.pass();
  t.equal(world.hostsOf("db"), "h3", "SharedPaths= opts out");
});

test("a new service goes to the host that has files in its path", async (t) => {
  const world = await servicesWorld(t, hosts);
  for (const host of ["h2", "h3"])
    world.disks.disk(host, { owner: "db", name: "/srv/db" }).active = { rows: [host] };
  const volumes = [mount("/srv/db")];
  await t.rejects(world.deploy(db("good", { volumes })), /both h2 and h3 have files there/);
  await world.deploy(db("good", { volumes, unit: [fleet("MachineID", "h3")] }));
  isOn(t, world, "h3", ["h3"]);
});

const outages = {
  "has just failed": {},
  "is suspect": { after: (world) => world.pass(4000) },
  "is lost": { after: (world) => world.pass(lostMs) },
  "failed under an earlier leader": { after: (world) => world.replaceLeader() },
  "was shut down": { before: (world) => Promise.all([world.leave("h2"), world.pass(lostMs)]) },
};

for (const [outage, { before, after }] of Object.entries(outages))
  test(`a deploy is refused while a host that ${outage} may have the files of a path`, async (t) => {
    const world = await servicesWorld(t, hosts);
    const volumes = [mount("/srv/db")];
    world.disks.disk("h2", { owner: "db", name: "/srv/db" }).active = { rows: ["mine"] };
    await before?.(world);
    world.powerOff("h2");
    await after?.(world);
    const pinned = spec("app", "good", { volumes: [mount("/srv/app")], unit: [fleet("MachineID", "h3")] });
    await t.rejects(world.deploy(db("good", { volumes })), /h2 could not be searched.*--start-empty/);
    await t.resolves(world.deploy(pinned), "unless that host is not eligible");
    await world.addHost("h2", { offer });
    await world.pass();
    await world.deploy(db("good", { volumes }));
    isOn(t, world, "h2", ["mine"]);
  });

test("the host paths of a replica move together", async (t) => {
  const world = await servicesWorld(t, hosts);
  world.powerOff("h2");
  await world.deployEmpty(db("good", { volumes: [mount("/srv/db"), mount("/srv/wal")] }));
  await world.addHost("h2", { offer });
  await world.pass();
  for (const name of ["/srv/db", "/srv/wal"])
    world.disks.disk("h2", { owner: "db", name }).active = { rows: [name] };
  await world.volume("move", "db:/srv/db", { to: "h2", alreadyCopied: true });
  t.match((await world.volume("list")).volumes, [{ host: "h2" }, { host: "h2" }]);
});

test("a drained host restarts its replica after a reboot, and can update it", async (t) => {
  const world = await worldWithDb(t);
  await world.drain("h1");
  await world.pass();
  void world.leave("h1");
  await world.pass(8000);
  world.powerOff("h1");
  await world.addHost("h1", { offer });
  await world.pass();
  isOn(t, world, "h1");
  await world.deploy(db("good 2"));
  t.match(await world.status("db"), { version: 2, status: "healthy" });
});

test("volumes without records are adopted where they lie", async (t) => {
  const world = await worldWithDb(t, db());
  await world.call("scale", "db", 2);
  await world.deploy(spec("gone", "good", { volumes: [mount("old")] }));
  await world.call("remove", "gone");
  await world.call("scale", "db", 1, true);
  await world.pass();
  const before = [...world.running.keys()];
  await dropRecords(world, { db: ["h1", "h2"], gone: ["h3"] });
  await world.pass(60_000);
  t.match((await world.volume("list")).volumes, [
    { id: "db/data", host: "h1", sizeBytes: 1 },
    { id: "db/data@2", host: "h2", state: "unused" },
    { id: "gone/old", host: "h3", state: "unused" },
  ]);
  t.strictSame([...world.running.keys()], before, "nothing restarts");
});

test("a removed service leaves its data only when it is told to", async (t) => {
  const world = await worldWithDb(t);
  for (const host of ["h2", "h1"]) {
    const elsewhere = db("good", { unit: [fleet("MachineID", host)] });
    await world.call("remove", "db");
    await t.rejects(world.deploy(elsewhere), /agent volume move db\/data/);
    await world.volume("reset", "db/data", { to: host });
    await world.deploy(elsewhere);
    isOn(t, world, host, []);
  }
  t.match(await world.volume("status", "db", false), { copies: [{ host: "h1" }, { host: "h2" }] });
  t.same(
    world.disks.all().flatMap(({ rows }) => rows),
    ["row"],
    "the replaced data is still on disk",
  );
});

test("a failed first deploy keeps its volume, unless the corrected file excludes that host", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(db("crash"));
  world.disks.all()[0].rows.push("row");
  await world.deploy(spec("load", "good", { replicas: 5, unit: [fleet("MachineID", "h1")] }));
  t.match(await world.deploy(db("crash 2")), [{ warnings: { length: 0 } }]);
  t.equal(world.disks.all().length, 1);
  t.match(await world.deploy(db("good", { unit: [fleet("MachineID", "h2")] })), [
    { warnings: [/on h1 is not used/] },
  ]);
  isOn(t, world, "h2", []);
});

test("after a failed first deploy, the first replica does not take over the second one's volume", async (t) => {
  const world = await servicesWorld(t, hosts);
  world.faults.set("h1", { health: "unhealthy", restarts: 3, problem: "exited with status 1" });
  await world.deploy(db("good 2", { replicas: 2 }));
  world.faults.clear();
  await world.deploy(db("good"));
  t.match((await world.volume("list")).volumes, [
    { id: "db/data", host: "h1", state: "in use" },
    { id: "db/data@2", host: "h2", state: "unused" },
  ]);
});

test("a scale-up ends if a new replica is placed on the host that was meant for another", async (t) => {
  const world = await worldWithDb(t);
  // The scheduler places db@10, which may run anywhere, before db@9, which is tied to h1.
  for (let version = 2; version < 9; version++) await world.deploy(db(`good ${version}`));
  for (const replicas of [0, 2]) {
    await world.call("scale", "db", replicas);
    await world.pass();
  }
  t.strictSame([world.hostsOf("db"), world.rowsOf("db")], ["h1 h2", [["row"], []]]);
});

test("a second replica that the file ties to the same host waits, and is not created again", async (t) => {
  const world = await worldWithDb(t, db("good", { unit: [fleet("MachineID", "h1")] }));
  await world.call("scale", "db", 2);
  await world.pass();
  isOn(t, world, "h1");
  t.notMatch(world.events("db").join("\n"), "removed");
});

const removeVolume = (world, id) => world.volume("remove", id, { confirm: id, copy: null, forget: false });

test("a deploy is refused for a path's files on another host than that of its named volume", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(db("crash"));
  world.disks.disk("h2", { owner: "db", name: "/srv/db" }).active = { rows: ["mine"] };
  const both = db("good", { volumes: [mount("data"), mount("/srv/db")] });
  await t.rejects(world.deploy(both), /runs on h1 and they are on h2/);
  await world.deployEmpty(both);
  t.equal(world.hostsOf("db"), "h1");
  await world.volume("move", "db:/srv/db", { to: "h2", alreadyCopied: true });
  t.equal(world.hostsOf("db"), "h2");
});

test("an import does not create a volume in another instance's directory", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(db("good", { replicas: 2 }));
  await world.call("remove", "db");
  await world.pass();
  await removeVolume(world, "db/data");
  await t.rejects(world.volume("import", "db/data", { to: "h2" }), /h2 already has db\/data@2/);
});

test("a replica that got one of its two volumes anew keeps both", async (t) => {
  const world = await servicesWorld(t, hosts);
  const volumes = [mount("data"), mount("logs")];
  const remove = () => world.call("remove", "db").then(() => world.pass());
  await world.deploy(db("good", { volumes, replicas: 2 }));
  await remove();
  await removeVolume(world, "db/data");
  await world.deploy(db("crash", { volumes }));
  await world.deploy(db("good", { volumes }));
  world.rowsOf("db")[0].push("row");
  await remove();
  await world.deploy(db("good", { volumes }));
  isOn(t, world, "h1");
});

test("files on one host do not hide that another was not checked", async (t) => {
  const world = await servicesWorld(t, hosts);
  world.disks.disk("h1", { owner: "db", name: "/srv/db" }).active = { rows: ["leftover"] };
  world.powerOff("h2");
  await t.rejects(world.deploy(db("good", { volumes: [mount("/srv/db")] })), /h2 could not be searched/);
});

async function worldWithFailedDeployOnData(t) {
  const world = await worldWithDb(t);
  await world.call("remove", "db");
  await world.deploy(db("crash"));
  return world;
}

test("after a failed first deploy, a service waits for the host that has its data", async (t) => {
  const world = await worldWithFailedDeployOnData(t);
  world.powerOff("h1");
  await world.pass(lostMs);
  await world.deploy(db("good"));
  t.equal(world.hostsOf("db"), "");
  await world.addHost("h1", { offer });
  await world.pass();
  await world.deploy(db("good"));
  isOn(t, world, "h1");
});

test("after a failed first deploy, data is moved rather than left on an excluded host", async (t) => {
  const world = await worldWithFailedDeployOnData(t);
  const elsewhere = db("good", { unit: [fleet("MachineID", "h2")] });
  await t.rejects(world.deploy(elsewhere), /agent volume move db\/data/);
  await world.volume("move", "db/data", { to: "h2" });
  await world.deploy(elsewhere);
  isOn(t, world, "h2");
});

test("a service that borrows a volume never leads another to it", async (t) => {
  const world = await worldWithDb(t);
  const app = (more) => spec("app", "good", { volumes: [mount("data", more)] });
  await world.deploy(app({ owner: "db" }));
  const other = [spec("db2", "good", { volumes: [mount("data")] }), app({ owner: "db2" })];
  await t.rejects(world.deploy(...other), /db\/data on h1 \(\/mnt\/data in app\)/);
  await world.deployEmpty(...other);
  t.strictSame([world.rowsOf("db2"), world.rowsOf("app")], [[[]], [[]]]);
  await world.deployEmpty(app({ owner: "db" }));
  t.strictSame(world.rowsOf("app"), [["row"]]);
  await world.call("remove", "app");
  await world.deploy(app());
  t.strictSame(world.rowsOf("app"), [[]]);
});

/** Makes the store one from before volumes had records. `homes` has the hosts of each service's data. */
async function dropRecords(world, homes) {
  const success = [{ request_delete_range: { key: Buffer.from("/_coreos.com/fleet/format") } }];
  for (const [service, hosts] of Object.entries(homes)) {
    const name = world.cluster().catalog.state(service) ? `state/${service}` : `removed/${service}`;
    const stored = JSON.parse(world.view.registry.records.get(name).value);
    success.push(
      {
        request_put: {
          key: key(name),
          value: Buffer.from(JSON.stringify({ ...stored, homes: hosts, slots: undefined })),
        },
      },
      { request_delete_range: { key: key(`volumes/${service}`) } },
    );
  }
  await world.kv.txn({ success });
  await world.pass(100);
  await world.replaceLeader();
}

test("the volume of a stopped service is adopted before another shares it", async (t) => {
  const world = await worldWithDb(t, db());
  await world.call("scale", "db", 0);
  await world.pass();
  await dropRecords(world, { db: ["h1"] });
  const app = spec("app", "good", {
    volumes: [mount("data", { owner: "db" })],
    unit: [fleet("MachineID", "h3")],
  });
  await t.rejects(world.deploy(app), /volume on h1/);
});

test("a removed service of an earlier release returns to its first volume", async (t) => {
  for (const fault of ["its host is measured last", "a deploy fails"])
    await t.test(fault, async (t) => {
      const world = await worldWithDb(t, db());
      await world.call("scale", "db", 2);
      await world.pass();
      await world.call("remove", "db");
      await world.pass();
      await dropRecords(world, { db: ["h1", "h2"] });
      if (fault === "a deploy fails") await world.deploy(db("crash", { replicas: 2 }));
      else {
        world.powerOff("h1");
        await world.pass(60_000);
        await world.addHost("h1", { offer });
        await world.pass();
      }
      await world.deploy(db());
      isOn(t, world, "h1");
    });
});

test("a paused rollout refuses tasks that would stop its replicas", async (t) => {
  const world = await worldWithDb(t);
  await world.deploy(db("crash", { rollout: { onFailure: "pause" } }));
  await t.rejects(world.volume("reset", "db", {}), /is paused/);
});

test("a former host path does not tie a new volume to its host", async (t) => {
  const world = await worldWithDb(t, db("good", { volumes: [mount("/srv/db")] }));
  await world.deployEmpty(db("good", { unit: [fleet("MachineID", "h2")] }));
  isOn(t, world, "h2", []);
});

test("a volume returns to its kept copy when the new host is lost", async (t) => {
  const world = await worldWithDb(t, db("good", { volumes: [mount("data"), mount("logs")] }));
  await world.volume("move", "db/data", { to: "h2" });
  world.powerOff("h2");
  await world.pass(lostMs);
  t.match(
    (await world.status("db")).replicas[0].problem,
    /kept copy on h1 with agent volume restore db\/data --copy 1/,
  );
  t.match(await world.volume("revert", "db/data", 1, {}), { volumes: ["db/data", "db/logs"], host: "h1" });
  isOn(t, world, "h1");
});

test("a kept copy is read only after its host has renamed it", async (t) => {
  const world = await worldWithDb(t);
  await world.call("scale", "db", 0);
  await world.pass();
  world.disks.settle = () => {};
  await world.volume("reset", "db/data", {});
  delete world.disks.settle;
  const { copy } = world.volumeHosts;
  const wasRenamed = [];
  world.volumeHosts.copy = (from, ...rest) => {
    wasRenamed.push(world.disks.disk("h1", from).kept.has(from.generation));
    return copy(from, ...rest);
  };
  await world.volume("revert", "db/data", 1, {});
  t.strictSame(wasRenamed, [true, true]);
  await world.call("scale", "db", 1, true);
  await world.pass();
  isOn(t, world, "h1");
});

test("a file that stops sharing keeps the volume for the remaining service", async (t) => {
  const world = await servicesWorld(t, hosts);
  const volumes = [mount("data", { owner: "a" })];
  await world.deploy(spec("a", "good", { volumes }), spec("b", "good", { volumes }));
  world.rowsOf("b")[0].push("row");
  await world.deployEmpty(spec("a"), spec("b", "good 2", { volumes: [mount("data")] }));
  t.strictSame(world.rowsOf("b"), [["row"]]);
});

test("a read-only path that one host has is not created on the others", async (t) => {
  const world = await servicesWorld(t, hosts);
  world.disks.disk("h2", { owner: "db", name: "/srv/conf" }).active = { rows: ["setting"] };
  await world.deploy(
    db("good", {
      volumes: ["/srv/conf", "/srv/new"].map((path) => mount(path, { readOnly: true, create: true })),
    }),
  );
  const [{ spec: stored }] = (await world.call("history", "db")).versions;
  t.strictSame(
    stored.volumes.map(({ create }) => create),
    [undefined, true],
  );
});

test("a replica with a host path is restored on another host, and waits for that path", async (t) => {
  const world = await worldWithDb(t, db("good", { volumes: [mount("data"), mount("/srv/conf")] }));
  world.powerOff("h1");
  await world.pass(lostMs);
  await t.rejects(world.volume("reset", "db:/srv/conf", {}), /must stay with db\/data/);
  const backups = [{ volume: "db/data", time: 1000, kind: "files", snapshot: "0123abcd" }];
  const choose = ({ cluster }) => planRestore("db/data", { to: "h2" }, backups, cluster);
  const { leader } = world.volumes();
  void recordReplacement(leader, { kind: "restore", choose }, async (task) => {
    await world.volumeHosts.import(task.staged(task.volumes[0]), Readable.from(["restored"]));
    return [task.volumes[0]];
  }).then((start) => performTask(leader, start, { signal: leader.signal, show: () => {} }));
  await world.pass();
  t.match((await world.status("db")).replicas, [{ host: "h2", problem: /missing.*db:\/srv\/conf/ }]);
  await world.volume("reset", "db:/srv/conf", {});
  isOn(t, world, "h2", ["restored"]);
});

test("a record of a later release is left alone", async (t) => {
  const world = await worldWithDb(t);
  await world.kv.put({ key: key("volumes/db"), value: Buffer.from('{"format":2}') });
  await world.pass(60_000);
  await t.rejects(world.deploy(db("good 2")), /cannot read/);
  t.equal(`${(await world.kv.range({ key: key("volumes/db") })).kvs[0].value}`, '{"format":2}');
});

test("a volume that an earlier release left without a record is used again", async (t) => {
  const world = await worldWithDb(t, db());
  const other = (name) => spec(name, "good", { volumes: [mount("data")] });
  await world.deploy(other("old"));
  for (const name of ["db", "old"]) await world.call("remove", name);
  await world.pass();
  await dropRecords(world, { db: ["h1"] });
  await world.deploy(db(), other("new"));
  isOn(t, world, "h1");
});

test("an import for a removed service goes to the host of its first replica", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(db("good", { replicas: 2 }));
  await world.call("remove", "db");
  await world.pass();
  await world.volume("move", "db/data", { to: "h3" });
  t.match(await world.volume("import", "db/logs", {}), { host: "h3" });
});

test("a command waits for a host that is late with its report", async (t) => {
  const world = await worldWithDb(t);
  world.powerOff("h2");
  await world.pass(4000);
  const move = world.volumes().move("db/data", { to: "h2" });
  await world.pass(1000);
  await world.addHost("h2", { offer });
  await Promise.all([move, world.pass(5000)]);
  isOn(t, world, "h2");
  world.powerOff("h3");
  await world.pass(4000);
  await t.rejects(world.volume("move", "db/data", { to: "h3" }), /h3: down or not responding/);
});

for (const hasHostRecords of [false, true])
  for (const request of [{ to: "second" }, {}])
    test(`a move to ${request.to ?? "any host"} waits for its first report to a new leader (host records: ${hasHostRecords})`, async (t) => {
      const machines = { h1: { offer }, h2: { offer, name: "second" } };
      const world = await servicesWorld(t, machines, { hasHostRecords });
      await world.deploy(db());
      await world.replaceLeaderWithLateHost("h2");
      await world.volume("move", "db/data", request);
      await world.pass();
      isOn(t, world, "h2", []);
      await t.rejects(world.volume("move", "db/data", { to: "typo" }), /"typo" is not a running host/);
    });

test("a new leader gives a joined host without units time to report before it takes commands", async (t) => {
  const world = await servicesWorld(t, hosts, { hasHostRecords: true });
  await world.replaceLeader(50);
  const known = world.controller().ready.then(() => [...world.cluster().table.machines.keys()].sort());
  await world.pass(2000);
  t.strictSame(await known, ["h1", "h2", "h3"]);
});

test("a reset does not give up on the other volumes of a host that is late for a new leader", async (t) => {
  const world = await worldWithDb(t, db("good", { volumes: [mount("data"), mount("cache")] }));
  await world.replaceLeaderWithLateHost("h1");
  t.match(await world.volume("reset", "db/cache", {}), { volumes: { length: 1 }, host: "h1" });
  await world.pass();
  isOn(t, world, "h1");
});

test("a large cluster takes longer to give up on a host's data", async (t) => {
  const many = Object.fromEntries(Array.from({ length: 86 }, (_, index) => [`h${index + 1}`, { offer }]));
  const world = await servicesWorld(t, many, { hasHostRecords: true });
  await world.deploy(db());
  world.muted.add(world.hostsOf("db"));
  await world.replaceLeader(8000);
  await t.rejects(
    world.volume("reset", "db/data", {}),
    /may only be late with its report; try again in 1\d s/,
  );
  await world.pass(14_000);
  await t.resolves(world.volume("reset", "db/data", {}));
});

test("a deploy finds the files of a host that is late for a new leader", async (t) => {
  const world = await servicesWorld(t, hosts, { hasHostRecords: true });
  world.disks.disk("h3", { owner: "db", name: "/srv/a" }).active = { rows: ["row"] };
  await world.replaceLeaderWithLateHost("h3");
  await world.deploy(db("good", { volumes: [mount("/srv/a")] }));
  isOn(t, world, "h3");
});

test("Replicas=all waits for its only eligible host to find a new leader", async (t) => {
  const machines = { ...hosts, h3: { offer, metadata: { role: "edge" } } };
  const world = await servicesWorld(t, machines, { hasHostRecords: true });
  await world.replaceLeaderWithLateHost("h3");
  await world.deploy(
    spec("edge", "good", { replicas: "all", unit: [fleet("MachineMetadata", "role=edge")] }),
  );
  t.equal(world.hostsOf("edge"), "h3");
});

test("a command waits for a host whose agent has not opened the overlay yet", async (t) => {
  const world = await worldWithDb(t);
  await world.addHost("h4", { offer: { features: offer.features.filter((each) => each !== "overlay") } });
  await world.pass(500);
  const move = world.volumes().move("db/data", { to: "h4" });
  await world.pass(1000);
  world.offer("h4", offer);
  await Promise.all([move, world.pass(5000)]);
  isOn(t, world, "h4");
});
