/** Primary= and the members of clustered databases, under the real controller. Random faults: test/simulation/members.test.ts. */
import { test } from "tap";
import { primarySource } from "../../../../../src/apps/data/backup/core/status.ts";
import { OutageLog } from "../../../../../src/apps/monitoring/alerts/core/outages.ts";
import { RestartLog } from "../../../../../src/apps/monitoring/alerts/core/restarts.ts";
import { serviceFindings } from "../../../../../src/apps/monitoring/alerts/core/services.ts";
import { siblingNames } from "../../../../../src/apps/rollout/controller/core/members/siblings.ts";
import { readSpec } from "../../../../../src/apps/spec/model/spec.ts";
import { databaseWorld, db, host, siblings } from "../../../../support/database-world.ts";
import { spec } from "../../../../support/services-world.ts";

const lostMs = 15_000;
const five = ["h1", "h2", "h3", "h4", "h5"];

async function started(t, { primary = "h3", hosts = undefined, first = db() } = {}) {
  const world = await databaseWorld(t, hosts);
  await world.deploy(first);
  world.on(primary).setPrimary(true);
  await world.pass(500);
  return world;
}

function problemsOf(world) {
  const cluster = world.cluster();
  const context = {
    cluster,
    lost: new Map(),
    restarts: new RestartLog(),
    outages: new OutageLog(),
    announced: [],
  };
  return serviceFindings(cluster.catalog.state("db"), context).map(({ kind }) => kind);
}

const inTurn = (...roles) => roles.map((primary) => ({ primary, others: 2 }));
const stopsOf = (world) => world.stops.map(({ primary, others }) => ({ primary, others }));

test("traffic follows the primary", async (t) => {
  const world = await started(t);
  const after = async (changes) => {
    for (const [name, primary] of Object.entries(changes)) world.on(name).setPrimary(primary);
    await world.pass(500);
    return [world.receivers(), (await world.status("db")).status, ...problemsOf(world)];
  };
  t.strictSame(await after({}), ["h3", "healthy"]);
  t.equal(world.endpoints("db").slots.filter(Boolean).length, 3);
  t.strictSame(await after({ h1: true }), ["h3", "several primaries", "service-several-primaries"]);
  await world.pass(4000);
  t.match(await after({ h3: undefined }), ["h3"], "a rival does not take over while the agent restarts");
  t.strictSame(await after({ h3: false }), ["h1", "healthy"]);
  t.strictSame(await after({ h1: undefined }), ["h1", "healthy"], "while its agent restarts");
  t.strictSame(await after({ h1: false }), ["", "no primary", "service-no-primary"]);
  t.equal(world.endpoints("db").starting, undefined);
});

test("traffic follows a switchover just as the primary's agent stops", async (t) => {
  const world = await started(t);
  world.muted.add("h3");
  world.on("h3").setPrimary(false);
  world.on("h2").setPrimary(true);
  await world.pass(4500);
  t.equal(world.receivers(), "h2");
});

test("a second primary gets no traffic when the agent of the first stops, and stays a problem", async (t) => {
  const world = await started(t);
  world.on("h2").setPrimary(true);
  await world.pass(4500);
  world.muted.add("h3");
  await world.pass(lostMs);
  t.equal(world.receivers(), "h3");
  t.ok(problemsOf(world).includes("service-several-primaries"));
});

test("a silent primary keeps its traffic until another passes, and does not get it back", async (t) => {
  const world = await started(t);
  world.muted.add("h3");
  await world.replaceLeader(lostMs);
  t.equal(world.receivers(), "h3");
  world.on("h2").setPrimary(true);
  await world.pass(500);
  t.strictSame([world.receivers(), world.endpoints("db").silent], ["h2", undefined]);
  world.muted.clear();
  await world.pass(5000);
  t.equal(world.receivers(), "h2");
});

for (const [name, more] of Object.entries({
  "with volumes": {},
  "without volumes": { volumes: [] },
  "in spite of Parallelism=": { rollout: { parallelism: 3 } },
}))
  test(`a rollout takes one member at a time, and the primary last, ${name}`, async (t) => {
    const world = await started(t, { first: db("good", more) });
    await world.call("deploy", [db("good 2", more)], false);
    await world.run();
    t.strictSame(stopsOf(world), inTurn(false, false, true));
    t.match(await world.status("db"), { status: "healthy", version: 2 });
  });

test("a bad version never reaches the primary, and one that elects none is rolled back", async (t) => {
  const world = await started(t);
  await world.deploy(db("crash"));
  t.strictSame(stopsOf(world), inTurn(false));
  await world.deploy(db("good 2"));
  for (const member of world.stable()) member.set({ health: "stable", primaryFailure: "GET / returned 404" });
  await world.pass(500);
  t.match(await world.status("db"), { status: "deploying", warnings: [/db has no primary/] });
  await world.pass(9000);
  t.match((await world.status("db")).rollout, {
    phase: "rolled-back",
    failure: { reason: /db has no primary.* check \(GET \/ returned 404\)$/ },
  });
});

test("Primary= can be added and removed", async (t) => {
  const world = await databaseWorld(t);
  for (const [primary, count] of [
    [undefined, 3],
    [db().primary, 1],
    [undefined, 3],
  ]) {
    await world.call("deploy", [db("good", { primary })], false);
    await world.run();
    t.strictSame(
      [(await world.status("db")).status, world.endpoints("db").replicas.length],
      ["healthy", count],
    );
  }
});

test("while a member's host is lost, only a forced rollout runs, and still in turn", async (t) => {
  const world = await started(t);
  world.powerOff("h2");
  await world.pass(lostMs);
  t.match((await world.status("db")).replicas[1].problem, /--empty, which the primary then fills/);
  await t.rejects(world.call("restart", "db"), /slot 2 of db on h2 is down with its host.*--force/);
  await world.call("restart", "db", undefined, true);
  await world.run();
  t.strictSame(stopsOf(world), [
    { primary: false, others: 1 },
    { primary: true, others: 1 },
  ]);
  t.match(await world.status("db"), { version: 2, rollout: { phase: "deployed" } });
  await world.addHost("h2", host);
  await world.run();
  t.match(await world.status("db"), { status: "healthy", updated: 3 });
});

test("members whose agents fall silent during a rollout keep their turn", async (t) => {
  const world = await started(t);
  await world.call("deploy", [db("unproven", { rollout: { deadlineMs: 100_000 } })], false);
  await world.pass(500);
  world.muted.add("h1").add("h3");
  await world.pass(40_000);
  t.equal(world.receivers(), "h3");
  world.muted.clear();
  await world.pass(5000);
  t.strictSame(stopsOf(world), inTurn(false));
});

test("a single database gets Primary= before it gets empty members", async (t) => {
  const world = await databaseWorld(t);
  await world.deploy(db("good", { replicas: 1, primary: undefined }));
  await t.rejects(world.deploy(db()), /an empty replica could become the primary.*Replicas=1/);
  for (const replicas of [1, 3]) {
    await world.call("deploy", [db("good", { replicas })], false);
    await world.run();
  }
  t.strictSame([world.hostsOf("db"), world.receivers()], ["h1 h2 h3", "h1"]);
});

test("while Primary= is being added, no unchecked replica is dumped for the others", async (t) => {
  const world = await databaseWorld(t);
  await world.deploy(db("good", { primary: undefined, backupCommand: ["dump"] }));
  await world.deploy(db("hang", { backupCommand: ["dump"] }));
  t.throws(() => primarySource("db", world.cluster().catalog), /has no primary/);
});

test("a drain does not wait for members that share a volume", async (t) => {
  const volumes = [{ ...db().volumes[0], sharing: "shared" }];
  const world = await started(t, { primary: "h1", first: db("good", { volumes }) });
  await world.drain("h1");
  await world.run();
  t.strictSame(world.stops, []);
  t.match((await world.call("replicasOn", "h1")).replicas, [{ tiedBy: /volume/ }]);
});

test("an unhealthy sibling that depends on a healthy one needs a forced deploy", async (t) => {
  const world = await databaseWorld(t);
  const file = (setting) =>
    siblings(setting).map((each, index) => ({ ...each, dependsOn: index ? [`db${index}`] : [] }));
  await world.deployFile(file("1"));
  await world.pass(5000);
  world.on(world.hostsOf("db3")).set({ health: "unhealthy" });
  await world.pass(500);
  await t.rejects(world.deployFile(file("2")), /db3 on h. is unhealthy.*--force/);
  await world.deployFile(file("2"), { force: true });
  await world.pass(8000);
  t.match(await world.status("db3"), { version: 2, status: "healthy" });
});

test("drains stop one member, also through a reboot and a new leader", async (t) => {
  const world = await started(t);
  await world.drain("h3");
  await world.run();
  await world.drain("h2");
  world.powerOff("h3");
  await world.replaceLeader(lostMs);
  await world.addHost("h3", host);
  await world.run();
  t.equal(world.hostsOf("db"), "h1 h2");
  t.match((await world.call("replicasOn", "h2")).replicas, [
    { tiedBy: null, drainWaitsFor: /on h3 is stopped/ },
  ]);
  await world.drain("h3", "");
  await world.run();
  t.equal(world.hostsOf("db"), "h1 h3");
  t.strictSame(stopsOf(world), inTurn(true, false));
  await t.rejects(world.call("stopMembersOn", "h3"), /not drained/);
  await world.drain("h3");
  await world.call("stopMembersOn", "h3");
  await world.run();
  t.equal(world.hostsOf("db"), "h1");
});

test("moves take turns, and a lost slot starts empty elsewhere", async (t) => {
  const world = await started(t, { hosts: five });
  await Promise.all([
    world.volumes().move("db/data", { to: "h4" }),
    world.volumes().move("db/data@2", { to: "h5" }),
    world.run(8000),
  ]);
  t.strictSame([world.hostsOf("db"), stopsOf(world)], ["h3 h4 h5", inTurn(false, false)]);
  world.powerOff("h5");
  await world.pass(lostMs);
  await t.rejects(world.volume("move", "db/data", { to: "h1" }), /--force/);
  await world.volume("move", "db/data", { to: "h1", force: true });
  await t.rejects(world.volume("reset", "db/data", {}), /cannot empty db\/data, .* slot 2 of db on h5/);
  await world.volume("reset", "db/data@2", {});
  t.strictSame([world.hostsOf("db"), world.receivers()], ["h1 h2 h3", "h3"]);
});

test("a move to a sibling's host warns, and the advised move separates them", async (t) => {
  const world = await databaseWorld(t);
  await world.deployFile(siblings("1"));
  await world.pass();
  const move = async () =>
    (await Promise.all([world.volumes().move("db1/db1-data", {}), world.pass(8000)]))[0].warnings;
  t.match(await move(), [/db1 will share h. with db.*agent volume move db1.db1-data/]);
  t.equal(await move(), undefined);
  t.strictSame(["db1", "db2", "db3"].map(world.hostsOf).sort(), ["h1", "h2", "h3"]);
});

test("scaling down removes the primary last", async (t) => {
  const world = await started(t);
  await world.call("scale", "db", 1);
  await world.run();
  t.strictSame(stopsOf(world), [
    { primary: false, others: 2 },
    { primary: true, others: 1 },
  ]);
});

test("siblings are spread over unevenly used hosts, and updated in turn", async (t) => {
  const world = await databaseWorld(t);
  await world.deploy(
    spec("web", "good", { replicas: 4, unit: [{ section: "X-Fleet", name: "MachineID", value: "h1" }] }),
  );
  const { changes } = await world.deployFile(siblings("1"), { dryRun: true });
  t.strictSame(changes.map(({ placement }) => placement[0].host).sort(), ["h1", "h2", "h3"]);
  await world.deployFile(siblings("1"));
  await world.pass();
  t.strictSame(["db1", "db2", "db3"].map(world.hostsOf).sort(), ["h1", "h2", "h3"]);
  await world.deployFile(siblings("2"));
  await world.pass(5000);
  t.strictSame(stopsOf(world), inTurn(undefined, undefined, undefined));
  world.powerOff(world.hostsOf("db2"));
  await world.pass(lostMs);
  await t.rejects(world.deployFile(siblings("3")), /db2 on h. is down with its host/);
  await world.deployFile(siblings("3"), { force: true });
  await world.pass(5000);
  t.strictSame(
    world.stops.slice(3).map(({ others }) => others),
    [1, 1],
  );
  t.match(await world.status("db1"), { version: 3, status: "healthy" });
});

test("a database with keys in the store is not renamed without --force", async (t) => {
  const world = await databaseWorld(t);
  await world.deployFile([db("good", { storeAccess: true })]);
  await world.run();
  const renamed = [db("good", { storeAccess: true, name: "pg" })];
  await t.rejects(world.deployFile(renamed), /would lack its keys/);
  await t.resolves(world.deployFile(renamed, { force: true }));
});

test("an unhealthy or stopped member does not replace the primary", async (t) => {
  const world = await started(t);
  const single = [db("good", { replicas: 1, primary: undefined })];
  await t.rejects(world.deployFile(single), /db\/data@3 on h3.*--start-empty/);
  world.on("h1").set({ health: "unhealthy" });
  await world.pass(500);
  for (const specs of [single, [db("other", { replicas: 1 })], [db("good", { primary: undefined })]])
    await t.rejects(world.deployFile(specs), /slot 1 of db is not healthy/);
  await world.call("scale", "db", 0);
  await world.pass();
  await t.rejects(world.call("scale", "db", 1), /primary in slot 3/);
  await t.resolves(world.call("deploy", single, false, {}, { startEmpty: true }, null, true));
});

test("a member does not start on a host that was drained while it was stopped", async (t) => {
  const world = await started(t);
  await world.call("scale", "db", 0);
  await world.pass();
  await world.drain("h2");
  await world.call("scale", "db", 3);
  await world.run();
  t.same([world.hostsOf("db"), world.cluster().catalog.state("db").nextSerial], ["h1 h3", 6]);
  await world.drain("h2", "false");
  await world.run();
  t.equal(world.hostsOf("db"), "h1 h2 h3");
});

for (const source of ["data", "/srv/data"])
  for (const [title, steps] of Object.entries({
    "from the start": [{ replicas: 2 }],
    "that comes later": [{ replicas: 1, isAlone: true }, { replicas: 2 }],
    "that leaves": [{ replicas: 1 }, { replicas: 2, isAlone: true }],
    "before scaling up": [{ replicas: 1 }],
    "before Primary=": [{ replicas: 1, primary: undefined }, { replicas: 1 }, { replicas: 2 }],
  }))
    test(`members do not share ${source} because of a reader ${title}`, async (t) => {
      const world = await databaseWorld(t);
      for (const { isAlone, ...more } of steps) {
        const mount = { source, target: "/data", ...(source === "data" && !isAlone && { owner: "db" }) };
        const reader = spec("exporter", "good", { volumes: [{ ...mount, readOnly: true }] });
        await world.deployFile([db("good", { ...more, volumes: [mount] }), ...(isAlone ? [] : [reader])]);
        await world.run();
      }
      await world.call("scale", "db", 2);
      await world.run();
      const [first, second] = world
        .cluster()
        .catalog.allVolumes()
        .sort((a, b) => a.slot - b.slot);
      t.equal(world.hostsOf("db"), [first.host, second.host].sort().join(" "));
      t.equal(world.hostsOf("exporter"), first.host);
    });

test("members share a volume with another writer only if the file says so", async (t) => {
  const world = await databaseWorld(t);
  const volumes = [{ source: "data", target: "/data", owner: "db" }];
  await t.rejects(
    world.deployFile([db("good", { volumes }), spec("tool", "good", { volumes })]),
    /all write to one directory/,
  );
});

test("a guessed replica set is shown, and the file can correct it", async (t) => {
  const world = await databaseWorld(t);
  const after = async (change) => {
    const { changes } = await world.deployFile(siblings("1").map((each) => ({ ...each, ...change(each) })));
    await world.pass(5000);
    return [
      (await world.status("db1")).replicaSet,
      changes[0].warnings.some((text) => text.includes("replica set")),
    ];
  };
  const withDatabase =
    (command) =>
    ({ name, container }) => ({
      container: { ...container, command, environment: [{ name: "POSTGRES_DB", value: `of-${name}` }] },
    });
  t.same(await after(() => ({})), [{ name: null, services: ["db1", "db2", "db3"] }, true]);
  t.same(await after(({ name }) => ({ replicaSet: name === "db2" ? "b" : "a" })), [
    { name: "a", services: ["db1", "db3"] },
    false,
  ]);
  t.same(await after(withDatabase(["1"])), [undefined, false]);
  t.same(await after(withDatabase(["--join=db2:5432"])), [
    { name: null, services: ["db1", "db2", "db3"] },
    true,
  ]);
});

test("a replica set is guessed only from evidence", async (t) => {
  for (const [commands, expected] of [
    [{ redis: "redis-server", "redis-cache": "redis-server --save 60" }, []],
    [{ redis1: "", redis2: "" }, []],
    [{ worker: "work --url http://api:8000", api: "serve" }, []],
    [{ cache: "--cluster-enabled no", queue: "--cluster-enabled no" }, []],
    [{ cache: "--master redis://other", redis: "" }, []],
    [{ a: "--replSet one", b: "--replSet two" }, []],
    [{ a: "--replSet one", b: "--replSet one", c: "" }, ["b"]],
    [{ a: "--other b:1", b: "--other a:1" }, ["b"]],
    [{ a: "--replicaof main 6379", b: "--replicaof main 6379", main: "", cache: "" }, ["b", "main"]],
    [{ es01: "", es02: "", es03: "", logs: "" }, ["es02", "es03"]],
  ]) {
    const specs = Object.entries(commands).map(([name, command]) =>
      readSpec(siblings(command, [name])[0], name),
    );
    t.same(siblingNames(specs[0], specs), expected, JSON.stringify(commands));
  }
});
