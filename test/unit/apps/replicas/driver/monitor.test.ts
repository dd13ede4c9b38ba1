import { test } from "tap";
import { ReplicaMonitor } from "../../../../../src/apps/replicas/driver/core/monitor.ts";
import { readSpec } from "../../../../../src/apps/spec/model/spec.ts";
import { dead, exited, running } from "./sample.ts";

const http = readSpec({ name: "web", health: { probe: { type: "http", port: 80 } } }, "web").health;
const crashed = (restarts: number) => ({
  load: "loaded",
  active: "activating",
  sub: "auto-restart",
  restarts,
  exitStatus: 1,
});

/** Performs the monitor's actions at once, in virtual time. */
class Replica {
  readonly monitor: ReplicaMonitor;
  readonly launches: number[] = [];
  now = 0;
  checks = 0;
  checkProblem: string | null = null;
  checkStatus = 0;
  launchProblem: [problem: string, isTransient: boolean] | null = null;

  constructor(options: object = {}) {
    this.monitor = new ReplicaMonitor({
      unit: "web@1.service",
      isJob: false,
      health: null,
      healthyForMs: 10_000,
      deadlineMs: 11_000,
      restartsEnded: true,
      ...options,
    });
    this.monitor.start(0);
  }

  runUntil(end: number) {
    while (this.monitor.wakeAt <= end) {
      this.now = Math.max(this.now, this.monitor.wakeAt);
      this.#perform(this.monitor.next(this.now));
    }
    this.now = end;
    return this.monitor.state;
  }

  observe(state) {
    this.monitor.observe(state, this.now);
    return this.monitor.state;
  }

  #perform(action) {
    const { monitor, now } = this;
    if (action === "check") {
      this.checks++;
      monitor.checked(this.checkProblem, now, this.checkStatus);
    } else if (action === "stop") {
      this.observe(dead);
      monitor.stopped(now);
    } else if (action === "launch") {
      this.launches.push(now);
      if (this.launchProblem) return monitor.launchFailed(...this.launchProblem, now);
      this.observe(running);
      monitor.launched(now);
    }
  }
}

test("a checked replica is healthy soon after it is ready, and stable after HealthyFor", async (t) => {
  const replica = new Replica({ health: http });
  replica.checkProblem = "refused";
  t.match(replica.runUntil(1250), { health: "starting", problem: "refused" });
  replica.checkProblem = null;
  t.same(replica.runUntil(1350), { ...running, health: "healthy" });
  t.equal(replica.runUntil(11_250).health, "healthy");
  t.equal(replica.runUntil(11_350).health, "stable");
  replica.checks = 0;
  replica.runUntil(61_300);
  t.equal(replica.checks, 10, "then it is checked at the interval");
});

test("one failed check starts HealthyFor again", async (t) => {
  const replica = new Replica({ health: http });
  replica.runUntil(1);
  replica.checkProblem = "500";
  t.equal(replica.runUntil(5000).health, "healthy");
  replica.checkProblem = null;
  t.equal(replica.runUntil(19_999).health, "healthy");
  t.equal(replica.runUntil(20_000).health, "stable");
});

test("failed checks lead to restarts, and the replica is unhealthy until a check passes", async (t) => {
  const replica = new Replica({ health: { ...http, startPeriodMs: 0 } });
  replica.checkProblem = "500";
  t.equal(replica.runUntil(14_900).health, "starting", "fast checks do not use up the retries");
  t.match(replica.runUntil(17_000), { health: "unhealthy", problem: "500", restarts: 1, sub: "running" });
  t.match(replica.runUntil(35_000), { health: "unhealthy", restarts: 2 });
  replica.checkProblem = null;
  t.same(replica.runUntil(36_000), { ...running, health: "healthy", restarts: 2 });
});

test("a crash makes a replica without a check unhealthy until it has run for a while", async (t) => {
  const replica = new Replica();
  t.equal(replica.runUntil(20_000).health, "stable");
  t.match(replica.observe(crashed(0)), { health: "unhealthy", problem: "exited with status 1" });
  replica.observe({ ...running, restarts: 1 });
  t.match(replica.runUntil(24_999), { health: "unhealthy", restarts: 1, exitStatus: 1 });
  t.equal(replica.runUntil(25_000).health, "healthy");
  t.equal(
    replica.observe({ ...running, restarts: 2 }).health,
    "unhealthy",
    "also if only the counter shows it",
  );
});

test("a crash loop backs off, and all restarts are counted", async (t) => {
  const replica = new Replica();
  replica.runUntil(0);
  for (const restarts of [0, 1, 2, 3]) {
    replica.observe({ ...running, restarts });
    replica.observe(crashed(restarts));
  }
  t.match(replica.runUntil(4000), { restarts: 4, health: "unhealthy" });
  t.same(replica.launches, [0, 4000]);
});

test("a unit's own Restart= decides whether an ended process is started again", async (t) => {
  for (const restartsEnded of [true, false]) {
    const replica = new Replica({ restartsEnded });
    replica.runUntil(1000);
    t.match(replica.observe({ ...dead, exitStatus: 0 }), {
      health: "unhealthy",
      problem: "exited with status 0",
    });
    replica.runUntil(100_000);
    t.equal(replica.launches.length, restartsEnded ? 2 : 1);
  }
});

test("a failed launch is never shown as running", async (t) => {
  const missing = new Replica();
  missing.launchProblem = ["no image", false];
  t.match(missing.runUntil(1500), {
    active: "activating",
    health: "unhealthy",
    problem: "no image",
    restarts: 2,
  });
  const waiting = new Replica();
  waiting.launchProblem = ["no leader", true];
  t.match(waiting.runUntil(59_000), { health: "starting", problem: "no leader", restarts: undefined });
  t.equal(waiting.runUntil(61_000).health, "unhealthy");
});

test("an adopted replica is starting until its first check", async (t) => {
  const monitor = new ReplicaMonitor({ isJob: false, health: http, healthyForMs: 1, restartsEnded: true });
  monitor.adopt({ ...running, restarts: 2 }, 3, 0);
  t.match(monitor.state, { health: "starting", restarts: 5 });
  t.equal(monitor.next(0), "check");
});

test("the result of a job", async (t) => {
  for (const [state, expected] of [
    [exited, { health: "succeeded", exitStatus: 0 }],
    [
      { ...exited, exitStatus: 143 },
      { health: "failed", exitStatus: 143 },
    ],
    [
      { ...dead, active: "failed", exitStatus: 3 },
      { health: "failed", problem: "exited with status 3" },
    ],
    [dead, { health: "failed", problem: /interrupted/ }],
  ]) {
    const job = new Replica({ isJob: true });
    job.runUntil(1000);
    job.observe(state);
    t.match(job.runUntil(1e6), expected);
    t.equal(job.launches.length, 1);
  }
});

test("a long interval does not delay the first success of a slow starter", async (t) => {
  const replica = new Replica({ health: { ...http, intervalMs: 300_000 } });
  replica.checkProblem = "refused";
  t.equal(replica.runUntil(150_000).health, "starting");
  replica.checkProblem = null;
  t.equal(replica.runUntil(155_000).health, "healthy");
});

test("a restart after failed checks is reported until a check passes", async (t) => {
  const replica = new Replica({ health: { ...http, startPeriodMs: 0 } });
  replica.checkProblem = "500";
  for (const time of [17_000, 35_000])
    t.equal(replica.runUntil(time).problem, "restarted after failed health checks; 500");
  replica.checkProblem = null;
  t.equal(replica.runUntil(36_000).problem, undefined);
});

test("only a clean exit completes a replica that may complete", async (t) => {
  const clean = { ...crashed(0), exitStatus: 0 };
  const cases = [
    [true, dead, "succeeded"],
    [true, clean, "succeeded"],
    [true, { ...running, restarts: 1, exitStatus: 0 }, "succeeded"],
    [true, { ...running, exitStatus: 0 }, "healthy"],
    [true, crashed(0), "unhealthy"],
    [true, { ...dead, exitStatus: 1 }, "unhealthy"],
    [true, { ...clean, result: "oom-kill" }, "unhealthy"],
    [false, clean, "unhealthy"],
  ] as const;
  for (const [mayComplete, state, health] of cases) {
    const replica = new Replica({ mayComplete: () => mayComplete });
    replica.runUntil(1000);
    t.equal(replica.observe(state).health, health, JSON.stringify(state));
    if (health === "succeeded")
      t.equal(replica.monitor.wakeAt, Number.POSITIVE_INFINITY, "it is not launched again");
  }
});

test("only a definite HTTP error after the image's start period rejects a check", async (t) => {
  const replica = new Replica({ health: { ...http, declaredStartMs: 5000 } });
  replica.checkProblem = "failed";
  const rejects = (status: number): boolean => {
    replica.checkStatus = status;
    return replica.runUntil(replica.now + 3000).checkStatus !== undefined;
  };
  t.notOk(rejects(500));
  t.same([500, 503, 404, 0, 429, 502, 504].filter(rejects), [500, 404]);
});

test("a replica without a check waits for all ports of its routes, and later for one", async (t) => {
  const replica = new Replica();
  const at = (ms: number) => [replica.runUntil(ms).health, replica.monitor.portsNeeded(ms)];
  replica.checkProblem = "closed";
  t.same(at(1000), ["starting", "all"]);
  t.same(at(100_000), ["starting", "one"]);
  replica.checkProblem = null;
  t.same(at(101_000), ["healthy", "none"]);
  t.same(replica.launches, [0]);
});

test("a slow start is unhealthy, but is not restarted before the deadline", async (t) => {
  const replica = new Replica({ health: http, deadlineMs: 300_000 });
  replica.checkProblem = "connection refused";
  t.match(replica.runUntil(290_000), { health: "unhealthy" });
  t.equal(replica.launches.length, 1);
  replica.checkProblem = null;
  t.match(replica.runUntil(320_000), { health: "stable" });
  t.equal(replica.launches.length, 1, "the deadline no longer applies");

  replica.checkProblem = "connection refused";
  replica.runUntil(345_000);
  t.equal(replica.launches.length, 2, "a replica that has passed is restarted at once");
  replica.runUntil(630_000);
  t.equal(replica.launches.length, 2, "its recovery has the whole time again");
  replica.runUntil(650_000);
  t.equal(replica.launches.length, 3);
});

test("one passed check of a temporary server does not end the start", async (t) => {
  const replica = new Replica({ health: http, deadlineMs: 300_000 });
  t.match(replica.runUntil(3000), { health: "healthy" });
  replica.checkProblem = "connection refused";
  replica.runUntil(200_000);
  t.equal(replica.launches.length, 1);
});
