import { test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { MachineTable } from "../../../../src/units/core/machine-table.ts";
import { type MachineReport, readReport, type UnitReport } from "../../../../src/units/core/report.ts";
import { ReportDelta } from "../../../../src/units/core/report-delta.ts";
import { reportOf, ttlMs } from "./build.ts";

test("what is a report", async (t) => {
  const report = reportOf({ id: "m1", units: ["a.service"] });
  t.strictSame(readReport(JSON.parse(JSON.stringify(report))), report);
  const cases: [field: string, value: unknown, accepted: boolean][] = [
    ["ttlMs", 86_400_000, true],
    ["ttlMs", 86_400_001, false],
    ["ttlMs", Number.POSITIVE_INFINITY, false],
    ["ttlMs", Number.NaN, false],
    ["ttlMs", 0, false],
    ["ttlMs", "30000", false],
    ["incarnation", "", false],
    ["incarnation", undefined, false],
    ["revision", -1, false],
    ["units", [{}], false],
    ["gone", ["a.service"], true],
    ["gone", [1], false],
    ["since", "1", false],
  ];
  for (const [field, value, accepted] of cases)
    t.equal(readReport({ ...report, [field]: value }) !== undefined, accepted, `${field} ${String(value)}`);
});

test("deltas: lost, late and repeated ones do no harm", async (t) => {
  const table = new MachineTable({ ttlMs, since: Instant(0) });
  const machine = new ReportDelta();
  const { units: _units, gone: _gone, ...rest } = reportOf({ id: "m1" });
  const held = new Map<string, UnitReport>();
  const hold = (name: string, active = "active"): void => {
    held.set(name, { name, hash: "", launched: true, load: "loaded", active, sub: "" });
  };
  const next = (): MachineReport => ({ ...rest, ...machine.next([...held.values()]) });
  const send = (report: MachineReport): readonly string[] | "refused" => {
    if (!table.follows(report)) return "refused";
    return table.take(report, Instant(1)).units;
  };
  const known = (): string[] =>
    [...table.machines.get("m1")!.units.values()].map(({ name, active }) => `${name} ${active}`);
  hold("a.service");
  hold("b.service");
  const first = next();
  t.strictSame(send(first), ["a.service", "b.service"]);
  t.equal(send(first), "refused", "a report that comes twice");
  machine.taken();
  t.strictSame([next().units, next().gone], [[], []], "nothing new, nothing said");
  hold("a.service", "failed");
  held.delete("b.service");
  hold("c.service");
  const second = next();
  t.strictSame(
    second.units.map(({ name }) => name),
    ["a.service", "c.service"],
  );
  t.strictSame(send(second), ["b.service", "c.service"], "a new state moves nobody");
  // The answer is lost: whatever was in that report is said again, also what is as it was before.
  hold("a.service");
  held.delete("c.service");
  const third = next();
  t.strictSame([third.since, send(third)], [first.sequence, ["c.service"]]);
  t.strictSame(known(), ["a.service active"]);
});

test("a new engine asks for everything", async (t) => {
  const table = new MachineTable({ ttlMs, since: Instant(0) });
  const machine = new ReportDelta();
  const base = reportOf({ id: "m1" });
  machine.next(base.units);
  machine.taken();
  t.notOk(table.follows({ ...base, ...machine.next(base.units) }));
  machine.forget();
  const full = { ...base, ...machine.next(base.units) };
  t.ok(table.follows(full));
  table.take(full, Instant(0));
  t.notOk(table.follows({ ...full, session: 2, since: 1, sequence: 2 }), "another process of the same host");
  t.ok(table.follows({ ...full, session: 2, since: 0, sequence: 1 }));
});

test("reports of an older build say everything each time", async (t) => {
  const { session, sequence, since, gone, challenged, machine, ...old } = reportOf({
    id: "m1",
    units: ["a.service"],
  });
  const { draining, ...described } = machine;
  const table = new MachineTable({ ttlMs, since: Instant(0) });
  for (const units of [old.units, []]) {
    const report = readReport({ ...old, machine: described, units })!;
    t.ok(table.follows(report));
    table.take(report, Instant(1));
    t.equal(table.machines.get("m1")?.units.size, units.length);
  }
});

test("a second host with the id of one that is not gone", async (t) => {
  const table = new MachineTable({ ttlMs, since: Instant(0) });
  const [first, second] = ["first", "second"].map((incarnation) => reportOf({ id: "m1", incarnation }));
  const duplicate = (report: typeof first, at: number): boolean => table.isDuplicate(report!, Instant(at));
  t.equal(duplicate(second, 0), false, "nobody has reported yet");
  table.take(first!, Instant(0));
  t.equal(duplicate(first, 1), false, "the same host");
  t.equal(duplicate(second, ttlMs - 1), true);
  t.equal(duplicate(second, ttlMs), false, "the first is gone");
  const rebooted = { ...second!, formerly: "first" };
  t.equal(duplicate(rebooted, 2_000), true, "a copy of a disk, while the original reports");
  t.equal(duplicate(rebooted, 10_000), false, "the same host after another boot");
  table.refuse(rebooted);
  table.take(first!, Instant(3_000));
  t.equal(
    duplicate(rebooted, 13_000),
    true,
    "the original reported beside the copy, and may only be cut off",
  );
  t.equal(duplicate(rebooted, 3_000 + ttlMs), false);
  const next = new MachineTable({ ttlMs, since: Instant(0) });
  const again = reportOf({ id: "m1", incarnation: "second", challenged: true });
  t.equal(next.isDuplicate(again, Instant(ttlMs - 1)), true, "a new engine hears the refused one first");
  t.equal(next.isDuplicate(again, Instant(ttlMs)), false, "the other would have reported by now");
});

test("an engine that claims again keeps what it knows, and calls nobody gone for a TTL", async (t) => {
  const table = new MachineTable({ ttlMs, since: Instant(0) });
  table.take(reportOf({ id: "m1", units: ["a.service"] }), Instant(0));
  table.renew(Instant(ttlMs - 1));
  t.ok(table.machines.get("m1")?.units.has("a.service"));
  t.equal(table.conditionOf("m1", Instant(ttlMs)), "suspect");
  t.equal(table.conditionOf("m2", Instant(ttlMs)), "suspect", "also one that never reported");
  t.equal(table.nextChange(Instant(ttlMs)), 2 * ttlMs - 1);
  t.equal(table.conditionOf("m1", Instant(2 * ttlMs - 1)), "gone");
});
