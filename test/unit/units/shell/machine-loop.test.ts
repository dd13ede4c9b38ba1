import { type Test, test } from "tap";
import { type Logger, silent } from "../../../../src/base/ports.ts";
import type { MachineReport, ReportAnswer } from "../../../../src/units/core/report.ts";
import { MachineLoop } from "../../../../src/units/shell/machine-loop.ts";
import { RegistryView } from "../../../../src/units/shell/registry-view.ts";
import { FakeUnitHost } from "../../../support/fake-unit-host.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { ttlMs } from "../core/build.ts";

test("a host that is refused because of its id says so once, with what to do", async (t) => {
  const clock = new VirtualClock();
  const errors: string[] = [];
  const logger: Logger = { ...silent, error: (_fields, message) => errors.push(message) };
  const view = new RegistryView({ kv: new MemoryKv(), clock, logger: silent });
  const reports: MachineReport[] = [];
  let answer: ReportAnswer = { confirmed: false, reason: "duplicate-id", revision: 0 };
  const loop = new MachineLoop(
    {
      machine: { id: "m1", name: "h1", primaryIp: "", metadata: {}, draining: false },
      ttlMs,
      incarnation: "second",
    },
    {
      driver: new FakeUnitHost({ stepMs: () => 0 }, { clock }).connect(),
      view,
      clock,
      logger,
      send: async (report) => {
        reports.push(report);
        return answer;
      },
      lost: () => {},
    },
  );
  t.teardown(() => {
    loop.close();
    view.close();
  });
  await loop.start();
  await clock.pass(15_000, 100);
  t.ok(reports.length > 3);
  t.equal(reports[0]!.incarnation, "second");
  t.equal(errors.length, 1);
  t.match(errors[0], /machine-id/);
  t.strictSame([reports[0]!.challenged, reports.at(-1)!.challenged], [false, true]);
  answer = { confirmed: false, reason: "not-leader", revision: 0 };
  await clock.pass(8_000, 100);
  t.equal(reports.at(-1)!.challenged, true, "no engine has accepted it since");
  answer = { confirmed: true };
  await clock.pass(8_000, 100);
  t.equal(reports.at(-1)!.challenged, false);
  answer = { confirmed: false, reason: "duplicate-id", revision: 0 };
  await clock.pass(8_000, 100);
  t.equal(errors.length, 2, "and again when it happens again");
});

/** A host that has just sent its second report to the leader of 100 hosts. */
async function inLargeCluster(t: Test) {
  const clock = new VirtualClock();
  const view = new RegistryView({ kv: new MemoryKv(), clock, logger: silent });
  const offer = { cpuMillis: 1000, memoryBytes: 2 ** 30, features: [] };
  const machine = { id: "m1", name: "h1", primaryIp: "", metadata: {}, draining: false, offer };
  const reports: MachineReport[] = [];
  const answers: (ReportAnswer | Error)[] = [];
  const send = async (report: MachineReport): Promise<ReportAnswer> => {
    reports.push(report);
    const answer = answers.shift() ?? { confirmed: true, deltas: true, machines: 100 };
    if (answer instanceof Error) throw answer;
    return answer;
  };
  const driver = new FakeUnitHost({ stepMs: () => 0 }, { clock }).connect();
  const loop = new MachineLoop(
    { machine, ttlMs: 30_000, incarnation: "first" },
    { driver, view, clock, logger: silent, send, lost: () => {} },
  );
  t.teardown(() => {
    loop.close();
    view.close();
  });
  /** The report after `skipped` further ones, and the time until it was sent. */
  const next = async (skipped = 0) => {
    const [index, start] = [reports.length + skipped, clock.now()];
    while (!reports[index]) await clock.pass(100, 100);
    return { ...reports[index], afterMs: clock.now() - start };
  };
  await loop.start();
  await next(1);
  return { clock, loop, machine, answers, next };
}

test("an offer is left out only while the leader is known to have it", async (t) => {
  const { loop, machine, answers, next } = await inLargeCluster(t);
  const cpuIn = async (skipped = 0) => {
    const report = await next(skipped);
    return report.machine.offer?.cpuMillis ?? report.sameOffer;
  };
  t.equal(await cpuIn(), true);
  loop.describe({ ...machine, offer: { ...machine.offer, cpuMillis: 500 } });
  t.same([await cpuIn(), await cpuIn()], [500, true]);
  for (const [what, answer] of Object.entries({
    "a lost response": new Error("lost"),
    "a new leader": { confirmed: false, reason: "resync", revision: 0 },
  })) {
    answers.push(answer);
    t.same([await cpuIn(1), await cpuIn()], [500, true], what);
  }
});

test("request counts do not postpone a change that waits for its batch", async (t) => {
  const { clock, loop, machine, next } = await inLargeCluster(t);
  loop.describe(machine);
  await clock.pass(200, 100);
  loop.updateFigures(machine);
  t.equal((await next()).afterMs, 800);
  loop.updateFigures(machine);
  t.equal((await next()).afterMs, 3000);
});
