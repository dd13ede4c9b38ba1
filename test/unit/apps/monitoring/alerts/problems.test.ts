/** Problems and messages of a cluster with the real engine and controller, on a virtual clock. */

import { test } from "tap";
import { backupKeys } from "../../../../../src/apps/data/backup/core/records.ts";
import { OutageLog } from "../../../../../src/apps/monitoring/alerts/core/outages.ts";
import { observe } from "../../../../../src/apps/monitoring/alerts/core/problems.ts";
import { RestartLog } from "../../../../../src/apps/monitoring/alerts/core/restarts.ts";
import { Tracker } from "../../../../../src/apps/monitoring/alerts/core/tracker.ts";
import { storeKey } from "../../../../../src/apps/rollout/controller/core/records.ts";
import { certificateKeys } from "../../../../../src/apps/traffic/certificates/core/records.ts";
import { finish } from "../../../../../src/base/steps.ts";
import { sharedProblems } from "../../../../../src/cluster/status/shared-problems.ts";
import { hostProblemKinds } from "../../../../../src/units/core/host-checks.ts";
import { put } from "../../../../../src/units/core/registry-writes.ts";
import { host } from "../../../../support/database-world.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

async function watched(t, hosts?) {
  const world = await servicesWorld(t, hosts);
  const [tracker, restarts, down, alarms] = [new Tracker(), new RestartLog(), new Set(), []];
  const webhooks = [];
  const leader = { outages: new OutageLog() };
  let announced = [];
  const look = (aheadMs = 0) => {
    const hosts = ["h1", "h2", "h3"].map((name) => ({
      name,
      machineId: name,
      state: down.has(name) ? "down" : "up",
    }));
    const cluster = { ...world.cluster(), wallMs: world.cluster().wallMs + aheadMs };
    tracker.observe(
      finish(
        observe(
          { cluster, hosts, shared: sharedProblems({ alarms, network: null }), webhooks, announced },
          restarts,
          leader.outages,
        ),
      ),
      announced,
      cluster,
    );
    return tracker.problems;
  };
  /** Returns the messages of that time, each as the IDs of its problems. */
  async function watch(seconds) {
    const messages = [];
    for (let passed = 0; passed < seconds; passed += 5) {
      look();
      const change = tracker.change(announced, world.cluster().now);
      if (change) {
        announced = [...announced.filter((each) => !change.resolved.includes(each)), ...change.firing];
        tracker.announced(change, world.cluster().now);
        messages.push(
          [...change.firing.map(({ id }) => `+${id}`), ...change.resolved.map(({ id }) => `-${id}`)].join(
            " ",
          ),
        );
      }
      await world.pass(5000);
    }
    return messages;
  }
  const setState = (name, state) => {
    for (const [unit, { set }] of world.running) if (unit.startsWith(`${name}@`)) set(state);
    return world.pass(500);
  };
  return { ...world, leader, down, alarms, webhooks, look, watch, setState };
}

test("a lost host is one message with its consequences, and so is its return", async (t) => {
  const world = await watched(t);
  const volumes = [{ source: "data", target: "/data", readOnly: false }];
  await world.deploy(spec("db", "good", { volumes }), spec("web", "good", { replicas: 3 }));
  const host = world.hostsOf("db");
  world.powerOff(host);
  world.down.add(host);
  t.strictSame(await world.watch(120), [`+host:${host} +service:db`]);
  t.match(world.look(), [
    { kind: "host-lost", message: `host ${host} is down` },
    {
      kind: "service-down",
      project: "default",
      causedBy: `host:${host}`,
      message: /^db is down: its host h\d is down/,
    },
  ]);
  world.cluster().table.answering.add(host);
  t.match(world.look()[1], {
    message: /may still be serving/,
    advice: /run systemctl restart argosy on h\d/,
  });
  t.notMatch(world.look()[1].advice, "--empty");
  world.down.clear();
  await world.addHost(host);
  t.strictSame(await world.watch(100), [`-host:${host} -service:db`]);
});

test("the message about an outage does not wait for a resolution", async (t) => {
  const announced = [{ id: "rollout:web" }];
  for (const [severity, count] of [
    ["critical", 1],
    ["warning", undefined],
  ]) {
    const tracker = new Tracker();
    const findings = [{ id: "service:web", severity, causedBy: null, holdMs: 40_000 }];
    tracker.observe({ findings, undecided: new Set(), unproven: [] }, announced, { now: 0, wallMs: 0 });
    t.equal(tracker.change(announced, 40_000)?.firing.length, count, severity);
  }
});

test("a new leader resolves only on evidence, and not while the problem may be returning", async (t) => {
  const announced = [{ id: "route:a" }];
  const tracker = new Tracker();
  const resolvedAt = (seconds, { undecided = [], unproven = [] } = {}) => {
    const now = seconds * 1000;
    tracker.observe({ findings: [], undecided: new Set(undecided), unproven }, announced, {
      now,
      wallMs: now,
    });
    return tracker.change(announced, now)?.resolved ?? [];
  };
  for (const seconds of [0, 600]) t.strictSame(resolvedAt(seconds, { unproven: ["route:a"] }), []);
  t.strictSame(resolvedAt(700), []);
  t.strictSame(resolvedAt(760, { undecided: ["route:a"] }), []);
  t.strictSame(resolvedAt(770, { unproven: ["route:a"] }), announced);
});

test("a problem that a larger one hides is not resolved", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("db"));
  const announced = [
    { id: "primary:db", kind: "service-no-primary", subject: "db" },
    { id: "service:db", kind: "service-degraded", subject: "db" },
    { id: "proxy:h1", kind: "proxy-failed", subject: "h1" },
    { id: "service:removed", kind: "service-down", subject: "removed" },
  ];
  const unproven = (state) => {
    const facts = {
      cluster: world.cluster(),
      hosts: [{ name: "h1", machineId: "h1", state }],
      announced,
    };
    return finish(observe(facts, new RestartLog(), new OutageLog())).unproven;
  };
  t.strictSame(unproven("up"), []);
  world.running.get("db@1.service").set({ health: "unhealthy" });
  await world.pass(500);
  t.strictSame(unproven("down"), ["primary:db", "service:db", "proxy:h1"]);
});

test("a slow rollout, a drain and a restart of an agent send nothing", async (t) => {
  const world = await watched(t);
  const volumes = [{ source: "data", target: "/data", readOnly: false }];
  await world.deploy(
    spec("db", "good", { volumes }),
    spec("web", "good", { replicas: 2 }),
    spec("api", "good", { replicas: 3 }),
  );
  for (const name of ["api", "first"])
    await world.deploy(spec(name, "hang", { replicas: 3, rollout: { deadlineMs: 600_000 } }));
  await world.drain(
    world
      .hostsOf("web")
      .split(" ")
      .find((host) => host !== world.hostsOf("db")),
  );
  world.down.add("h3");
  t.strictSame(await world.watch(20), []);
  world.down.clear();
  t.strictSame(await world.watch(60), []);
  t.strictSame(world.look(), []);
});

test("a rollout that leaves no healthy replica for 30 s is a problem, also for the next leader", async (t) => {
  const world = await watched(t);
  const volumes = [{ source: "data", target: "/data", readOnly: false }];
  await world.deploy(spec("db", "good", { volumes }));
  world.look();
  await world.deploy(spec("db", "hang", { volumes, rollout: { deadlineMs: 600_000 } }));
  t.strictSame([await world.watch(25), world.look()], [[], []]);
  world.leader.outages = new OutageLog();
  t.strictSame(await world.watch(10), ["+service:db"]);
  t.match(world.look(), [{ severity: "critical", message: "db is down during the rollout of version 2" }]);
  await world.setState("db", { health: "healthy" });
  t.strictSame(world.look(), [], "it ends before the rollout does");
});

test("crashes stop being a problem when they end, or with scaling to 0", async (t) => {
  const world = await watched(t);
  await world.deploy(spec("early"), spec("late"), spec("stopped"));
  await world.deploy(spec("stopped", "crash"));
  for (const name of ["early", "late", "stopped"]) {
    await world.setState(name, { health: "unhealthy", restarts: 5 });
    world.look();
  }
  t.equal(world.look().length, 4);
  for (const name of ["early", "late"]) await world.setState(name, { health: "stable", restarts: 5 });
  await world.deploy(spec("stopped", "good", { replicas: 0 }));
  await world.pass(60_000);
  t.strictSame(world.look(), []);
});

test("crashes, failed rollouts and failed jobs", async (t) => {
  const world = await watched(t);
  await world.deploy(spec("web"), spec("api"), spec("flaky"));
  await world.deploy(spec("api", "crash"));
  await world.deploy(spec("report", "succeed", { mode: "job", schedule: "minutely" }));
  for (const restarts of [0, 1, 2, 3]) {
    await world.setState("flaky", { health: "healthy", restarts });
    world.look();
  }
  await world.setState("web", {
    health: "unhealthy",
    problem: "exec health check failed: exited with status 1",
  });
  const byId = () => Object.fromEntries(world.look().map((problem) => [problem.id, problem]));
  t.match(byId(), {
    "service:web": { kind: "service-down", severity: "critical" },
    "service:flaky": { kind: "service-crashing", severity: "warning", advice: "agent logs flaky" },
    "rollout:api": { message: /^the rollout of version 2 of api failed, and version 1 stays: / },
  });
  t.notMatch(JSON.stringify(byId()), /PRIVATE/);
  t.notOk(
    world.look(2 * 86_400_000).some(({ id }) => id === "rollout:api"),
    "a rollback is forgotten after a day",
  );
  for (const host of ["h1", "h2", "h3"])
    world.faults.set(host, { health: "failed", exitStatus: 3, problem: "exited with status 3" });
  await world.pass(60_000);
  t.match(byId()["job:report"], { message: "the last run of the job report failed: exited with status 3" });
});

test("a job that hangs and a webhook that fails are problems, but not messages at once", async (t) => {
  const world = await watched(t);
  await world.deploy(
    spec("report", "good", { mode: "job", schedule: "minutely", rollout: { deadlineMs: 600_000 } }),
  );
  world.webhooks.push({ name: "chat", lastError: "status 500" }, { name: "pager", lastError: null });
  t.strictSame(await world.watch(130), []);
  const byId = Object.fromEntries(world.look().map((problem) => [problem.id, problem]));
  t.strictSame(Object.keys(byId).sort(), ["alert:chat", "job:report"]);
  t.match(byId, {
    "job:report": { kind: "job-failed", message: /skips its schedule, because report@.* is still running/ },
    "alert:chat": { kind: "alert-failing", command: "agent alert test chat" },
  });
});

test("disks, alarms and backups", async (t) => {
  const world = await watched(t);
  const fill = async (...percents) => {
    const { report } = world.cluster().table.machines.get("h1");
    report.machine.fullDisks = percents.map((percent) => ({ path: "/data", percent }));
    return world.look().map(({ severity, message }) => `${severity}: ${message}`);
  };
  t.strictSame(await fill(87), []);
  t.strictSame(await fill(87, 91), ["warning: the file system of /data on h1 is 91% full"]);
  t.equal((await fill(87)).length, 1, "it stays until the disk is clearly emptier");
  t.match(await fill(99), [/^critical/]);
  t.strictSame(await fill(), []);
  world.alarms.push("NOSPACE", "NOSPACE");
  const settings = {
    format: 1,
    repository: "/backups",
    schedule: "daily",
    keep: {},
    freezeLimitMs: 1,
    since: 0,
  };
  const state = {
    format: 1,
    run: null,
    pauses: {},
    storeBackupAt: 1,
    storeProblem: "disk full",
    retentionProblem: "locked",
  };
  await world.kv.txn({
    success: Object.entries({ settings, state }).map(([name, value]) =>
      put(storeKey(backupKeys[name]), JSON.stringify(value)),
    ),
  });
  await world.pass(100);
  t.strictSame(
    world
      .look()
      .map(({ kind, subject }) => `${kind} ${subject}`)
      .sort(),
    ["backup-failed the backup repository", "backup-failed the store", "store-alarm store"],
  );
});

test("an uploaded certificate expires", async (t) => {
  const world = await watched(t);
  await world.deploy(spec("web"));
  const dayMs = 86_400_000;
  const upload = { names: ["a.example.com"], version: 1, notBefore: 0, notAfter: 30 * dayMs, issuer: "CA" };
  const endpoints = { ...world.endpoints("web"), routes: [{ host: "a.example.com", path: "/", port: 80 }] };
  world.cluster().catalog.endpoints = () => endpoints;
  await world.kv.txn({
    success: [put(storeKey(certificateKeys.uploads), JSON.stringify({ format: 1, uploads: [upload] }))],
  });
  await world.pass(100);
  for (const [days, expected] of [
    [15, []],
    [17, ["warning certificate-expiring"]],
    [29, ["critical certificate-expiring"]],
    [31, ["critical certificate-failed"]],
  ])
    t.strictSame(
      world.look(days * dayMs).map(({ severity, kind }) => `${severity} ${kind}`),
      expected,
      `day ${days}`,
    );
});

test("an outage after a host's message, and a second failed rollout, get their own", async (t) => {
  const world = await watched(t);
  await world.deploy(
    spec("all", "good", { replicas: 3, unit: [{ section: "X-Fleet", name: "Conflicts", value: "all@*" }] }),
  );
  world.powerOff("h3");
  world.down.add("h3");
  t.strictSame(await world.watch(80), ["+host:h3 +service:all"]);
  await world.setState("all", { health: "unhealthy", problem: "timed out" });
  t.strictSame(await world.watch(80), ["+service:all"]);
  await world.deploy(spec("api"));
  for (const command of ["crash", "crash again"]) {
    await world.deploy(spec("api", command));
    t.strictSame(await world.watch(60), ["+rollout:api"]);
  }
});

test("restarts from before a replica's first report are not recent", async (t) => {
  const log = new RestartLog();
  log.observe("web@1", undefined, 0);
  log.forgetOthers();
  t.equal(log.observe("web@1", 7, 5000), "unknown");
});

test("long-lived credentials are announced before they expire", async (t) => {
  const cluster = (await servicesWorld(t)).cluster();
  const days = (name, from, to) => ({
    name,
    lifetimeMs: (to - from) * 864e5,
    expires: cluster.wallMs + to * 864e5,
  });
  const credentials = [
    days("soon", -80, 10),
    days("short", -1, 1),
    days("later", -10, 80),
    days("over", -91, -1),
  ];
  const { findings } = finish(
    observe({ cluster, hosts: [], credentials }, new RestartLog(), new OutageLog()),
  );
  t.same(
    findings.map(({ command }) => command),
    ["agent credentials renew soon", "agent credentials renew over"],
  );
});

test("a failed operation is a problem until the next one on its subject, or for a day", async (t) => {
  const world = await watched(t, { h1: host });
  const application = { project: "shop", compose: true, source: "file", services: ["web"] };
  await world.call("deploy", [spec("web")], false, {}, application);
  await world.pass();
  await world.call("switchProject", "shop", true);
  await world.pass();
  world.faults.set("h1", { health: "starting" });
  const { operation } = await world.call("switchProject", "shop", false);
  await world.pass(60_000, 500);
  const failed = (aheadMs) => world.look(aheadMs).filter(({ kind }) => kind === "operation-failed");
  t.match(failed(), [
    { project: "shop", message: "the start of shop failed", advice: `agent operation status ${operation}` },
  ]);
  t.same(failed(86_400_000), []);
  t.equal(failed().length, 1);
  await world.call("switchProject", "shop", true);
  await world.pass();
  t.same(failed(), []);
});

test("each problem that a host reports is announced, and outlasts the host's silence", async (t) => {
  const world = await watched(t);
  await world.deploy(spec("web"));
  const report = (problems) => world.describe("h2", { checks: { links: [], reached: [], problems } });
  const text = { problem: "it is broken", advice: "repair it" };
  report([
    ...hostProblemKinds.map((kind) => ({ kind, cause: "h1", ...text })),
    { kind: "witness-unreachable", cause: "not-up", ...text },
  ]);
  const ids = hostProblemKinds.map((kind) => `${kind}:h2:h1`).sort();
  const changes = async (seconds) =>
    (await world.watch(seconds)).flatMap((message) => message.split(" ")).sort();
  t.strictSame(
    await changes(60),
    ids.map((id) => `+${id}`),
  );
  t.match(world.look()[0], { subject: "h2", message: "host h2: it is broken; repair it" });
  world.muted.add("h2");
  t.notMatch((await world.watch(120)).join(" "), /(^| )-/);
  world.muted.delete("h2");
  report([{ kind: "from-a-later-release", cause: "", problem: "", advice: "" }, null]);
  t.strictSame(
    await changes(120),
    ids.map((id) => `-${id}`),
  );
});

test("a failed release is one cause", async (t) => {
  const world = await watched(t);
  const paused = { rollout: { onFailure: "pause" } };
  await world.deploy(spec("web", "crash", paused), spec("worker", "crash", paused));
  await world.pass(30_000);
  const problems = world.look();
  const [cause, ...others] = problems.toSorted(
    (a, b) => Number(b.causedBy === null) - Number(a.causedBy === null),
  );
  t.match(cause, { kind: "rollout-failed", causedBy: null });
  t.ok(others.length > 0);
  t.same([...new Set(others.map(({ causedBy }) => causedBy))], [cause.id]);
});

test("one failed migration is one problem", async (t) => {
  const world = await watched(t);
  const release = (migration: string, version: string) => [
    spec("migrate", migration, { mode: "job" }),
    ...["web", "worker"].map((name) => spec(name, `good ${version}`, { dependsOn: ["migrate"] })),
  ];
  const endJob = async (state: object) => {
    for (const [unit, replica] of world.running) if (unit.startsWith("migrate")) replica.set(state);
    await world.pass(5000);
  };
  await world.deploy(...release("hang", "1"));
  await endJob({ health: "succeeded", exitStatus: 0 });
  t.same(world.look(), []);
  await world.deploy(...release("hang again", "2"));
  await endJob({ health: "failed", exitStatus: 1, problem: "exited with status 1" });
  t.match(world.look(), [{ id: "rollout:migrate", message: /exited with status 1/ }]);
  t.equal(world.look().length, 1);
});
