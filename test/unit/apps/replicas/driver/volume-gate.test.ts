import { existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { test } from "tap";
import { hostNameOf } from "../../../../../src/apps/replicas/driver/core/unit.ts";
import { gateVerdict } from "../../../../../src/apps/replicas/driver/core/volume-gate.ts";
import { LocalReplicas } from "../../../../../src/apps/replicas/driver/host/local-replicas.ts";
import { ReplicaDriver } from "../../../../../src/apps/replicas/driver/host/replica-driver.ts";
import { uncoveredPaths } from "../../../../../src/apps/spec/model/image-data.ts";
import { settingsOptions } from "../../../../../src/apps/spec/model/replica-unit.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { sleep } from "../../../../../src/base/sleep.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { serializeUnitFile } from "../../../../../src/units/core/unit-file.ts";
import { testDirectory } from "../../../../support/test-directory.ts";
import { until } from "../../../../support/until.ts";
import { dead, Manager, settings, volumeOf } from "./sample.ts";

const data = { source: "data", target: "/data", readOnly: false };
const path = { ...data, source: "/srv/db" };

function unitOf(name: string, mount: object, { isExclusive = false, ...changes } = {}) {
  const service = name.split("@")[0];
  const own = { ...settings, service, volumes: [mount], ...changes };
  const options = [
    { section: "Service", name: "ExecStart", value: "/bin/db" },
    { section: "X-Replica", name: "Service", value: service },
    ...(isExclusive ? [{ section: "X-Replica", name: "Exclusive", value: `the volume of ${service}` }] : []),
    ...settingsOptions(own),
  ];
  return { name: `${name}.service`, options, settings: own };
}

const recordOf = (...volumes: object[]) => ({
  value: JSON.stringify({ format: 1, lastGeneration: 9, volumes }),
});

function clusterOf({ record = null, assigned = [], isSole = false, revision = 1 } = {}) {
  const units = new Map(assigned.map(({ name }) => [name, { target: "here" }]));
  const records = new Map(record ? [["volumes/db", record]] : []);
  return { machine: "here", registry: { revision, records, units }, isSoleWriter: () => isSole };
}

test("the records decide whether a replica may launch", async (t) => {
  const elsewhere = recordOf(volumeOf({ name: path.source, machine: "other", host: "h2" }));
  const held = recordOf(volumeOf({ task: { kind: "move", phase: "stopping" } }));
  const cases = [
    [unitOf("db@1", data), {}, null],
    [unitOf("db@1", data), { revision: 0 }, /waiting for the store/],
    [unitOf("db@1", data), { record: { value: "{" } }, /cannot read the record/],
    [unitOf("db@1", data), { record: { value: '{"format":2}' } }, /cannot read the record/],
    [unitOf("app@1", { ...data, owner: "db" }), { record: held }, /waiting for the move of volume db\/data/],
    [unitOf("db@1", path, { isExclusive: true }), { record: elsewhere }, /is on h2/],
    [unitOf("db@1", path), { record: elsewhere, isSole: true }, /is on h2/],
    [unitOf("db@1", path), { record: elsewhere }, null],
    [unitOf("db@1", { ...path, readOnly: true }), { record: elsewhere, isSole: true }, null],
  ];
  for (const [unit, cluster, problem] of cases)
    t.match(gateVerdict(unit, [], clusterOf(cluster)), problem ? { problem } : { type: "launch" });
});

test("a member that names no host waits for the host path of its slot", async (t) => {
  const unit = unitOf("db@1", path);
  for (const [name, value] of Object.entries({ Version: "1", Slot: "2" }))
    unit.options.push({ section: "X-Replica", name, value });
  const verdictOf = (slot: number, more: object) => {
    const cluster = clusterOf({ record: recordOf(volumeOf({ name: path.source, machine: "other", slot })) });
    const spec = { name: "db", unit: [], volumes: [path], ...more };
    cluster.registry.records.set("versions/db/1", { value: JSON.stringify({ spec }) });
    return gateVerdict(unit, [], cluster).type;
  };
  t.equal(verdictOf(2, { replicaSet: "db" }), "wait");
  t.equal(verdictOf(1, { replicaSet: "db" }), "launch", "its own directory is not recorded yet");
  t.equal(verdictOf(2, { replicaSet: "db", sharedPaths: ["/srv"] }), "launch");
  t.equal(verdictOf(2, {}), "launch");
});

test("other replicas decide whether a replica may launch", async (t) => {
  const isExclusive = true;
  const shared = { ...data, owner: "db" };
  // The verdict while the other replica is assigned, and once it is not.
  const cases = [
    [unitOf("db@2", data, { isExclusive }), unitOf("db@1", data), "wait wait"],
    [unitOf("app@1", shared, { isExclusive }), unitOf("db@1", data), "launch wait"],
    [unitOf("app@1", data, { isExclusive }), unitOf("db@1", data), "launch launch"],
    [unitOf("web@2", path), unitOf("web@1", path), "launch wait"],
    [
      unitOf("db@2", { ...path, source: "/srv//db/sub/" }, { isExclusive }),
      unitOf("db@1", path),
      "wait wait",
    ],
    [unitOf("db@2", { ...path, source: "/srv/db2" }, { isExclusive }), unitOf("db@1", path), "launch launch"],
    [unitOf("web@2", { ...path, readOnly: true }), unitOf("web@1", path), "launch launch"],
  ];
  for (const [unit, other, wanted] of cases)
    t.equal(
      [[other], []].map((assigned) => gateVerdict(unit, [other], clusterOf({ assigned })).type).join(" "),
      wanted,
    );
});

test("an image's volumes and a container's host name", async (t) => {
  const mounts = [data, { target: "/conf/", readOnly: true }];
  const declared = ["/data/", "/data/pg", "/database", "/conf", "/conf/cache", "log", "/a:b", "/../x", "/"];
  t.same(uncoveredPaths(declared, mounts), ["/conf/cache", "/database", "/log"]);
  t.same(
    [hostNameOf("my_db"), hostNameOf("db", 2), hostNameOf("a".repeat(63), 10).length],
    ["my-db", "db-2", 63],
  );
});

/** One host, whose agent `restart` replaces. */
function hostOf(t, cluster = clusterOf()) {
  const dataDir = testDirectory(t);
  const host = { manager: new Manager(), states: {}, root: `${dataDir}/volumes`, driver: null, local: null };
  t.teardown(() => host.driver.close());
  return Object.assign(host, {
    async restart(): Promise<void> {
      await host.driver?.close();
      host.local = new LocalReplicas(host.root);
      const modules = { inner: host.manager, local: host.local, cluster, clock, logger: silent };
      host.driver = new ReplicaDriver(
        { dataDir, runDirectory: `${dataDir}/run`, driver: "systemd" },
        modules,
      );
      host.driver.listen(({ unit, state }) => Object.assign(host.states, { [unit]: state }));
      await host.driver.inventory();
    },
    async launch({ name, options }): Promise<void> {
      await host.driver.load(name, serializeUnitFile(options), false);
      await host.driver.start(name, 1);
    },
    shows: ({ name }, problem: RegExp) =>
      until(`${name} shows ${problem}`, () => problem.test(host.states[name].problem)),
  });
}

test("a replica waits for a predecessor that an earlier agent began to stop", async (t) => {
  const host = hostOf(t);
  const [old, next] = [unitOf("db@1", data), unitOf("db@2", data)];
  await host.restart();
  await host.launch(old);
  await until("the first starts", () => host.manager.starts === 1);
  await host.driver.close();
  host.manager.set(old.name, { launched: false, state: { ...dead, active: "deactivating" } });
  await host.restart();
  await host.launch(next);
  await host.shows(next, /waiting for db@1.service to stop/);
  t.match(host.states[next.name], { health: "starting", restarts: undefined });
  t.same(
    host.local.usersOf({ owner: "db", name: "data" }).map(({ unit }) => unit.name),
    [old.name],
  );
  t.equal(host.manager.starts, 1);
  await host.driver.unload(old.name);
  await until("the second starts", () => host.manager.starts === 2);
});

test("of two replicas that launch at once, one runs", async (t) => {
  const units = ["db@1", "db@2"].map((name) => unitOf(name, data, { isExclusive: true }));
  const host = hostOf(t, clusterOf({ assigned: units }));
  await host.restart();
  await Promise.all(units.map(host.launch));
  await until("one is healthy", () => units.some(({ name }) => host.states[name].health === "healthy"));
  t.equal(host.manager.starts, 1);
  await host.driver.stop(units.find(({ name }) => host.states[name].health === "healthy").name);
  await until("the other starts", () => host.manager.starts === 2);
});

for (const isNamed of [true, false])
  test(`a ${isNamed ? "named volume" : "host path"} that had data is never created again`, async (t) => {
    const cluster = clusterOf();
    const host = hostOf(t, cluster);
    const source = isNamed ? "data" : `${host.root}/db/data`;
    const unit = unitOf("db@1", { ...data, source, create: true }, { isExclusive: true });
    cluster.registry.records.set("volumes/db", recordOf(volumeOf({ name: source })));
    await host.restart();
    await host.launch(unit);
    await host.shows(unit, /is missing on h1; put it back, or restore/);
    t.notOk(existsSync(`${host.root}/db/data`));
    cluster.registry.records.set("volumes/db", recordOf(volumeOf({ name: source, hasData: false })));
    await until("it starts empty", () => host.manager.starts === 1);
    t.equal(statSync(`${host.root}/db/data`).mode & 0o777, 0o755);
    await host.driver.close();
  });

test("a suspended replica is not restarted for its health checks", async (t) => {
  const host = hostOf(t);
  const probe = { type: "exec", command: ["sh", "-c", `sleep 0.1; test ! -e ${host.root}/frozen`] };
  const health = { probe, intervalMs: 20, timeoutMs: 5000, retries: 1, startPeriodMs: 60_000 };
  const unit = unitOf("db@1", data, { health, volumes: [] });
  await host.restart();
  await host.launch(unit);
  await until("it is healthy", () => host.states[unit.name].health === "healthy");
  const resume = host.local.all()[0].suspend();
  mkdirSync(`${host.root}/frozen`, { recursive: true });
  await sleep(clock, 600);
  t.equal(host.states[unit.name].health, "healthy");
  resume();
  await until("the checks resume", () => host.states[unit.name].health === "unhealthy");
});

test("an image's volume is deleted when its replica is gone or elsewhere", async (t) => {
  const cluster = clusterOf({ revision: 0 });
  const host = hostOf(t, cluster);
  const directory = `${host.root}/.image-volumes/run`;
  for (const [unit, target] of Object.entries({
    here: "here",
    unassigned: null,
    moved: "other",
    gone: undefined,
  })) {
    mkdirSync(`${directory}/${unit}/0`, { recursive: true });
    if (target !== undefined) cluster.registry.units.set(unit, { target });
  }
  await host.restart();
  cluster.registry.revision = 1;
  host.local.changed();
  await until("two are deleted", () => readdirSync(directory).length === 2);
  t.same(readdirSync(directory), ["here", "unassigned"]);
});
