/** What the controller says and does when replicas or jobs fail. */
import { test } from "tap";
import { recordKeys, storeKey } from "../../../../../../src/apps/rollout/controller/core/records.ts";
import { put } from "../../../../../../src/units/core/registry-writes.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";
import { container } from "../../../replicas/driver/sample.ts";

const cannotStart = { health: "unhealthy", restarts: 3, cannotStart: true, problem: "the disk is full" };
const volumes = [{ source: "data", target: "/data", readOnly: false }];

test("a rollout leaves the hosts on which a replica cannot start", async (t) => {
  const world = await servicesWorld(t);
  world.faults.set("h1", cannotStart).set("h2", cannotStart);
  for (const command of ["good", "good 2"]) {
    await world.deploy(spec("web", command, { replicas: 3 }));
    t.same([(await world.status("web")).rollout.phase, world.hostsOf("web")], ["deployed", "h3 h3 h3"]);
  }
  world.faults.set("h3", cannotStart);
  await world.deploy(spec("web", "good 3", { replicas: 3 }));
  t.match(await world.status("web"), {
    version: 2,
    healthy: 3,
    rollout: { failure: { reason: /the disk is full/ } },
  });
});

test("a stop-first rollout avoids such a host while the removed replica stops", async (t) => {
  const world = await servicesWorld(t);
  world.faults.set("h2", cannotStart);
  await world.deploy(spec("web", "good", { replicas: 2, rollout: { order: "stop-first" } }));
  await world.pass();
  t.same([(await world.status("web")).rollout.phase, world.hostsOf("web")], ["deployed", "h1 h3"]);
});

for (const fault of [cannotStart, { health: "starting", active: "activating", problem: "pulling image box" }])
  test(`a replica that stays ${fault.health} moves, unless it has data`, async (t) => {
    const world = await servicesWorld(t, { h1: {} });
    await world.deploy(spec("web"), spec("db", "good", { volumes }));
    await world.addHost("h2");
    for (const { set } of world.running.values()) set(fault);
    await world.pass(35_000);
    t.same([world.hostsOf("web"), world.hostsOf("db")], ["h2", "h1"]);
    for (const name of ["web", "db"]) t.match(world.events(name).join(), fault.problem);
  });

test("a running program that has not passed its check yet stays on its host", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  await world.deploy(spec("web"));
  await world.addHost("h2");
  for (const { set } of world.running.values()) set({ health: "starting" });
  await world.pass(35_000);
  t.equal(world.hostsOf("web"), "h1");
});

test("a problem is one event until the replica has recovered", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web"));
  const [{ set }] = world.running.values();
  const crash = async (problem = "out of memory") => {
    for (const state of [{ health: "unhealthy", problem }, { health: "stable" }]) {
      set(state);
      await world.pass(500);
    }
    return world.events("web").filter((event) => event.includes("is unhealthy")).length;
  };
  t.same([await crash(), await crash()], [1, 1]);
  await world.replaceLeader();
  t.equal(await crash(), 1);
  await world.pass(61_000);
  t.equal(world.events("web").at(-1), "web@1.service has been healthy again for a minute");
  t.equal(await crash(), 2);
  for (const text of "abcdef") await crash(text);
  t.equal(await crash(), 5, "a host cannot flood the events");
});

test("a host gets no replica that needs what it lacks", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  await world.deploy(spec("db", "good", { volumes, memoryBytes: 2 ** 26 }));
  world.offer("h1", {
    missing: ["isolation", "memory-limit"].map((feature) => ({ feature, reason: `no ${feature}` })),
  });
  await world.deploy(spec("plain", "good", { network: "host" }));
  await world.deploy(spec("web"));
  t.same(["plain", "web"].map(world.hostsOf), ["h1", ""]);
  t.match((await world.status("web")).replicas[0].problem, "h1: no isolation");
  await t.rejects(
    world.deploy(spec("db", "good 2", { volumes })),
    /on h1, which has its volume: no isolation/,
  );
  t.match(await world.status("db"), { healthy: 1, warnings: ["h1: no memory-limit"] });
});

test("a scheduled run has a time limit only if the job sets one", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  const job = (command, rollout) =>
    spec("cron", command, {
      mode: "job",
      schedule: "*:*:0/20",
      rollout: { deadlineMs: 300_000, ...rollout },
    });
  await world.deploy(job("hang"));
  await world.pass(330_000);
  t.match(await world.status("cron"), { runs: { length: 1 }, warnings: [/skipped while cron@1.*Deadline=/] });
  await world.deploy(job("succeed", { limitsRuns: true }));
  await world.pass(330_000);
  const { runs } = await world.status("cron");
  t.match(runs.slice(-2), [{ state: "succeeded" }, { state: "failed", problem: /did not finish within 5m/ }]);
});

test("a scheduled run that does not stop is named, and ticks are skipped", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  await world.deploy(spec("cron", "hang unstoppable", { mode: "job", schedule: "*:*:0/20" }));
  await world.pass(100_000);
  t.match(await world.status("cron"), {
    runs: { length: 1 },
    warnings: [/cron@1.service on h1 has not stopped yet; .* delayed or skipped/],
  });
  t.match(world.events("cron").at(-1), /skipped the run of .*: cron@1.service on h1 has not stopped yet/);
});

test("a job is retried on another host if it cannot start", async (t) => {
  const world = await servicesWorld(t);
  world.faults.set("h1", cannotStart).set("h2", { ...cannotStart, health: "failed" });
  await world.deploy(spec("job", "succeed", { mode: "job", retries: 2 }));
  await world.pass();
  t.match((await world.status("job")).runs[0], { state: "succeeded", host: "h3", attempt: 3 });
});

test("a version of an earlier release changes its behaviour only with a changed file", async (t) => {
  const world = await servicesWorld(t, { h1: { offer: { features: ["overlay", "podman"] } } });
  const box = { ...spec("box"), unit: [], container };
  const versionOf = (number: number) => world.cluster().catalog.version("box", number);
  await world.deploy(box);
  const earlier = JSON.stringify({ ...versionOf(1), runtime: undefined });
  await world.kv.txn({ success: [put(storeKey(recordKeys.version("box", 1)), earlier)] });
  await world.pass();
  t.match(await world.deploy({ ...box, imageHealth: { disabled: true } }), [{ action: "none" }]);
  await world.call("restart", "box");
  await world.pass();
  await world.deploy({ ...box, cpuMillis: 100 });
  t.strictSame([versionOf(2).runtime, versionOf(3).runtime], [undefined, 2]);
  t.match(await world.deploy({ ...box, cpuMillis: 100, imageHealth: { disabled: true } }), [
    { action: "update" },
  ]);
});

test("a replica that does not stop is named", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  await world.deploy(spec("db", "good unstoppable", { volumes }));
  await world.deploy(spec("db", "good", { volumes }));
  await world.pass(12_000);
  const cause = /db@1.service on h1 has not stopped yet/;
  t.match(await world.status("db"), { warnings: [cause], rollout: { failure: { reason: cause } } });
});

test("an update does not stop a replica that cannot be replaced", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  const web = (command) => spec("web", command, { rollout: { order: "stop-first" } });
  const each = (command) => spec("each", command, { replicas: "all" });
  await world.deploy(web("good"), each("good"));
  world.offer("h1", { missing: [{ feature: "disk", reason: "the disk is full" }] });
  await world.pass();
  await t.rejects(world.deploy(web("good 2")), /cannot replace the replica of web on h1: the disk is full/);
  await world.addHost("h2");
  await world.pass();
  await t.rejects(world.deploy(each("good 2")), /each on h1: the disk is full/);
  await world.deploy(web("good 2"));
  t.same(["web", "each"].map(world.hostsOf), ["h2", "h1 h2"]);
  const unit = [{ section: "X-Fleet", name: "MachineID", value: "h2" }];
  await world.deploy(spec("each", "good 2", { replicas: "all", unit }));
  t.equal(world.hostsOf("each"), "h2", "a host that the new version excludes needs no replacement");
});

test("a rollback does not either, but it cancels a rollout", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  for (const command of ["good", "good 2"])
    await world.deploy(spec("web", command, { rollout: { order: "stop-first" } }), spec("api", command));
  await world.deploy(spec("api", "hang", { rollout: { deadlineMs: 300_000 } }));
  world.offer("h1", { missing: [{ feature: "disk", reason: "the disk is full" }] });
  await world.pass();
  await t.rejects(world.call("rollback", "web"), /cannot replace the replica of web on h1: the disk is full/);
  await t.resolves(world.call("rollback", "web", 2), "the running version needs no new replica");
  t.match(await world.call("rollback", "api"), { changes: [{ action: "cancel" }] });
  await world.pass();
  t.same(["web", "api"].map(world.hostsOf), ["h1", "h1"]);
});

test("a rollout waits for an unchanged dependency that is down", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  const others = [spec("db"), spec("off", "good", { replicas: 0 }), spec("job", "succeed", { mode: "job" })];
  const web = (command, more = {}) => spec("web", command, { dependsOn: ["off", "job", "db"], ...more });
  await world.deploy(...others, web("good"));
  const db = world.running.get("db@1.service");
  db.set({ health: "unhealthy", problem: "refused" });
  await world.pass(500);
  const cause = /db has no healthy replica \(db@1.service: refused\)/;
  await world.deploy(...others, web("good 2"));
  t.match(await world.status("web"), {
    status: "waiting",
    version: 1,
    waitingFor: ["db"],
    warnings: [cause],
  });
  await world.pass();
  t.match(await world.status("web"), {
    replicas: [{ unit: "web@1.service" }],
    rollout: { phase: "rolled-back", failure: { reason: cause, unit: "db@1.service" } },
  });
  await world.deploy(...others, web("good", { replicas: 2 }));
  await world.call("restart", "web");
  await world.pass();
  t.match(await world.status("web"), { status: "healthy", version: 3, healthy: 2 }, "these do not wait");
  await world.deploy(...others, web("good 2"));
  db.set({ health: "stable" });
  await world.pass();
  t.match(await world.status("web"), { status: "healthy", version: 4 });
  await world.deploy(spec("db", "hang"), spec("web", "good 3", { dependsOn: ["db"] }));
  t.strictSame((await world.status("web")).waitingFor, ["db"]);
});
