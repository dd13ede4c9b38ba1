/** The table of events in apps/data/volumes/standby/FAILOVER.md, and the short form of `standby/run.ts --gated`. */
import { test } from "tap";
import { Lease, roundRate } from "../../src/apps/data/volumes/standby/core/lease.ts";
import { Grantor } from "../../src/apps/data/volumes/standby/shell/grantor.ts";
import { promiseFacts } from "../../src/apps/deploy/projects/core/status.ts";
import { standbyProblems } from "../../src/apps/rollout/controller/core/standby/standby-problems.ts";
import { repetitions } from "../support/repetitions.ts";
import { runFailoverSequence } from "./standby/failover-sequence.ts";
import { GatedProject } from "./standby/gated.ts";

const forever = 3_000_000;

async function started(t, options = {}) {
  const gated = await GatedProject.start(t.testdir(), options);
  const { project } = gated;
  return { gated, project, world: project.world, primary: project.primary, standby: project.standby };
}

async function msUntilRunsOn(gated: GatedProject, host): Promise<number> {
  let ms = 0;
  for (; gated.running[0] !== host && ms < 60_000; ms += 250) await gated.pass(250);
  return ms;
}

const factsOf = async ({ world }) => promiseFacts((await world.run(world.projects.project("shop"))).standby);

test("a lost primary is replaced within seconds, with every answered write", async (t) => {
  for (const [kind, isLeader] of [
    ["power cut", false],
    ["power cut", true],
    ["partition", false],
    ["pause", true],
  ]) {
    const { gated, project, primary, standby } = await started(t);
    t.match(await factsOf(project), { "Answered writes": /every POST/, Failover: /^within seconds/ });
    const before = gated.answered.length;
    await gated.fault(kind, primary, 20_000);
    if (isLeader) gated.loseMajority(1500);
    const holds = [];
    project.world.onRun = () => holds.push(project.catalog.endpoints("db.shop").hold);
    const ms = await msUntilRunsOn(gated, standby);
    t.ok(ms >= 3500 && ms <= 6000, `${kind}: ${ms} ms`);
    t.match([holds[0], project.catalog.endpoints("db.shop").lost], [{ routes: {} }, { length: 1 }]);
    await gated.pass(40_000);
    t.ok(project.record.failover.hasAnsweredWrites && before > 50 && gated.answered.length > before + 100);
    t.same(
      [
        primary.uses(project.world.disks.disk(primary.id, project.catalog.allVolumes()[0]).active),
        gated.running,
      ],
      [false, [standby]],
    );
  }
});

test("a project that could lose an answered request outlasts a blackout, frozen, and fails over only after the TTL", async (t) => {
  for (const [options, reason] of [
    [{ line: ", Replication: async" }, /Replication: async/],
    [{ route: "replication=async" }, /no route waits/],
    [{ web: ', ports: ["8080:80"]' }, /the published port 8080/],
    [{ hasWebSocket: true }, /unless a WebSocket/],
  ]) {
    const { gated, project, world, primary, standby } = await started(t, options);
    gated.hasWebSocket = options.hasWebSocket ?? false;
    await gated.pass(1000);
    t.match((await factsOf(project)).Failover, reason);
    const { processes } = world;
    await gated.fault("partition", primary, 15_000);
    await gated.pass(30_000);
    t.same([gated.running, world.processes, project.record.failover], [[primary], processes, null]);
    await gated.fault("power cut", primary, forever);
    t.ok((await msUntilRunsOn(gated, standby)) > 25_000);
  }
});

test("nothing stops while the two hosts are in touch", async (t) => {
  for (const [kind, role, forMs] of [
    ["no majority", "primary", 600_000],
    ["cut from the leader", "primary", 100_000],
    ["cut from the leader", "standby", 100_000],
    ["agent restart", "primary", 12_000],
    ["agent restart", "standby", 12_000],
  ]) {
    const { gated, project, world, primary } = await started(t);
    const { processes } = world;
    gated.isPosting = kind !== "agent restart";
    await gated.fault(kind, project[role], forMs);
    let isInterrupted = false;
    for (let ms = 0; ms < forMs + 10_000; ms += 500) {
      await gated.pass(500);
      isInterrupted ||=
        gated.running[0] !== primary || project.catalog.endpoints("web.shop").replicas.length === 0;
    }
    t.same(
      [isInterrupted, world.processes, gated.refused, project.record.pairing.isPaired],
      [false, processes, 0, true],
      `${kind} of the ${role}`,
    );
    t.ok(gated.waitedMs < 1500, `${gated.waitedMs} ms`);
  }
});

test("a lost or slow standby is recorded before a response passes, and is reported", async (t) => {
  for (const kind of ["power cut", "slow rounds"]) {
    const { gated, project, world, primary, standby } = await started(t);
    if (kind === "power cut") await gated.fault(kind, standby, 25_000);
    else world.roundMs = 20_000;
    await gated.pass(22_000);
    t.same([gated.running, gated.refused, project.record.pairing.isPaired], [[primary], 0, false], kind);
    t.ok(gated.waitedMs < 3500, `${gated.waitedMs} ms`);
    t.match(standbyProblems("shop", world.controller.cluster), [
      { message: /is behind: responses do not wait/ },
    ]);
    t.match(await factsOf(project), {
      "Answered writes": /one host only/,
      Failover: /the standby is behind/,
    });
    world.roundMs = 30;
    await gated.pass(120_000);
    t.same([project.record.pairing.isPaired, standbyProblems("shop", world.controller.cluster)], [true, []]);
  }
});

test("without a majority and without its standby, a primary freezes, answers nothing, and later goes on", async (t) => {
  const { gated, world, primary, standby } = await started(t);
  const { processes } = world;
  gated.loseMajority(60_000);
  await gated.fault("power cut", standby, forever);
  const answered = gated.answered.length;
  await gated.pass(50_000);
  t.same([gated.running, gated.answered.length, gated.refused > 0], [[], answered, true]);
  await gated.pass(15_000);
  t.same([gated.running, world.processes], [[primary], processes]);
});

test("both agents go on from their saved roles without a majority", async (t) => {
  const { gated, world, primary, standby } = await started(t);
  const { processes } = world;
  gated.loseMajority(100_000);
  for (const host of [primary, standby]) {
    await gated.fault("agent crash", host, 6000);
    await gated.pass(15_000);
    const answered = gated.answered.length;
    await gated.pass(2000);
    t.same([gated.running, world.processes, gated.answered.length > answered], [[primary], processes, true]);
  }
});

test("an idle project fails over after a long time without the leader", async (t) => {
  const { gated, primary, standby } = await started(t);
  gated.isPosting = false;
  await gated.fault("cut from the leader", primary, forever);
  await gated.pass(120_000);
  primary.powerOff();
  t.ok((await msUntilRunsOn(gated, standby)) < 7000);
});

test("a flood of writes starts a bounded number of rounds", async (t) => {
  const { gated, world } = await started(t);
  const { directRound } = world.pools;
  let rounds = 0;
  world.pools.directRound = (...request) => directRound.call(world.pools, ...request).finally(() => rounds++);
  await gated.pass(300_000);
  t.ok(rounds > 500 && rounds <= roundRate.burst + 300 * roundRate.perSecond, `${rounds} rounds`);
  t.same([gated.refused, gated.waitedMs < 1000], [0, true]);
});

test("the generator finds a broken protocol", async (t) => {
  const mutants = [
    [
      Grantor.prototype,
      "report",
      (report) => ({ ...report, promisedMs: 0, silentMs: 9000 }),
      /two primaries/,
    ],
    [Lease.prototype, "isAlone", () => true, /answered write/],
  ];
  for (const [prototype, name, change, rule] of mutants) {
    const original = Object.getOwnPropertyDescriptor(prototype, name);
    const kind = original.get ? "get" : "value";
    Object.defineProperty(prototype, name, {
      [kind](...given) {
        return change(original[kind].apply(this, given));
      },
    });
    let found = "";
    for (let seed = 1; seed <= 40 && !found; seed++)
      found = await runFailoverSequence(seed, t.testdir()).then(
        () => "",
        ({ message }) => message,
      );
    Object.defineProperty(prototype, name, original);
    t.match(found, rule);
  }
});

test("random faults break neither rule", async (t) => {
  const root = t.testdir();
  const seeds = Array.from({ length: repetitions(40) }, (_, index) => index + 1);
  for (const seed of [...seeds, 115, 126, 1058, 1101])
    await t.resolves(runFailoverSequence(seed, root), `seed ${seed}`);
});
