/** The engine's claim on the registry, on the store's fake. */
import { type Test, test } from "tap";
import { utf8 } from "../../../../src/base/bytes.ts";
import { type Logger, silent } from "../../../../src/base/ports.ts";
import { AlarmAction, AlarmRequest, AlarmType } from "../../../../src/store/state/wire/admin-messages.ts";
import { registryKeys } from "../../../../src/units/core/registry.ts";
import { claimEngine, writeDecisions, writeUnit } from "../../../../src/units/core/registry-writes.ts";
import { otherTtlAdvice, type ReportAnswer } from "../../../../src/units/core/report.ts";
import { hashOfUnitText } from "../../../../src/units/core/unit-file.ts";
import { EngineLoop } from "../../../../src/units/shell/engine-loop.ts";
import type { FindHost } from "../../../../src/units/shell/ports.ts";
import { RegistryView } from "../../../../src/units/shell/registry-view.ts";
import { UnitStore } from "../../../../src/units/shell/unit-store.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";
import { rest, VirtualClock } from "../../../support/virtual-clock.ts";
import { reportOf, textOf, ttlMs } from "../core/build.ts";

function bench(t: Test) {
  const kv = new MemoryKv();
  const clock = new VirtualClock();
  const errors: string[] = [];
  const warnings: string[] = [];
  const said: string[] = [];
  const logger: Logger = {
    ...silent,
    info: (_fields, message) => said.push(message),
    warn: (_fields, message) => warnings.push(message),
    error: (_fields, message) => errors.push(message),
  };
  const view = new RegistryView({ kv, clock, logger: silent });
  const engines: EngineLoop[] = [];
  view.onChange((delta) => {
    for (const engine of engines) engine.registryChanged(delta);
  });
  const begin = (machineId = "m1", findHost?: FindHost): EngineLoop => {
    const engine = new EngineLoop({ machineId, ttlMs }, { kv, view, clock, logger, findHost });
    engines.push(engine);
    return engine;
  };
  const create = async (unit: string): Promise<number> => {
    const text = textOf({});
    const answer = await kv.txn(writeUnit(unit, { hash: hashOfUnitText(text), text }, "launched", null));
    return answer.header!.revision;
  };
  const read = async (key: string): Promise<{ value: string; revision: number } | null> => {
    const [pair] = (await kv.range({ key: utf8.encode(key) })).kvs;
    return pair ? { value: utf8.decode(pair.value), revision: pair.mod_revision } : null;
  };
  t.teardown(() => {
    for (const engine of engines) engine.close();
    view.close();
  });
  const setFull = (isFull: boolean): void => {
    const action = isFull ? AlarmAction.ACTIVATE : AlarmAction.DEACTIVATE;
    kv.store.alarms.apply(AlarmRequest.create({ action, memberID: 1n, alarm: AlarmType.NOSPACE }), []);
  };
  return { kv, clock, view, begin, create, read, setFull, errors, warnings, said };
}

const confirmed = (answer: ReportAnswer): boolean => answer.confirmed;

test("nothing is written before the first unit; then the claim, and who has reported counts at once", async (t) => {
  const { kv, begin, create, read, errors, said } = bench(t);
  const engine = begin();
  await rest(10);
  t.strictSame(said, [], "an engine without units is nothing to speak of");
  for (const id of ["m1", "m2"]) t.ok(confirmed(await engine.report(reportOf({ id, revision: 1 }))));
  t.equal(kv.store.revision, 1, "the store of a fresh etcd");
  await Promise.all([create("a.service"), create("b.service")]);
  await rest(20);
  t.match(await read(registryKeys.engineLeader()), { revision: Number });
  t.strictSame(
    [await read(registryKeys.target("a.service")), await read(registryKeys.target("b.service"))].map(
      (pair) => pair?.value,
    ),
    ["m1", "m2"],
    "spread over both, although neither has reported since the claim",
  );
  const answer = await engine.report(reportOf({ id: "m2", revision: 1 }));
  const claim = (await read(registryKeys.engineLeader()))!.revision;
  t.strictSame(answer, { confirmed: false, reason: "behind", revision: claim, deltas: true, machines: 2 });
  t.ok(confirmed(await engine.report(reportOf({ id: "m2", revision: claim }))));
  t.strictSame(errors, []);
});

test("of two engines on an unused store, only the one that claims goes on", async (t) => {
  const { begin, create, read } = bench(t);
  const engines = [begin("m1"), begin("m2")];
  await rest(10);
  for (const engine of engines) t.ok(confirmed(await engine.report(reportOf({ id: "m1", revision: 1 }))));
  await create("a.service");
  await rest(20);
  const leader = await read(registryKeys.engineLeader());
  t.match(leader, { value: /m1/ }, "the first");
  const fresh = reportOf({ id: "m1", revision: 1_000 });
  t.strictSame((await Promise.all(engines.map((engine) => engine.report(fresh)))).map(confirmed), [
    true,
    false,
  ]);
});

test("other writes to the store hold up neither the beginning nor confirmations", async (t) => {
  const { kv, begin } = bench(t);
  await rest(10);
  for (let i = 0; i < 5; i++) await kv.put({ key: utf8.encode(`other${i}`), value: utf8.encode("x") });
  const engine = begin();
  await rest(10);
  t.ok(confirmed(await engine.report(reportOf({ id: "m1", revision: 1 }))));
});

test("after the registry was listed anew, machines have to reach a later claim", async (t) => {
  const { kv, view, clock, begin, create, read } = bench(t);
  await create("a.service");
  const engine = begin();
  await rest(10);
  const first = (await read(registryKeys.engineLeader()))!.revision;
  t.ok(confirmed(await engine.report(reportOf({ id: "m1", revision: first }))));
  await clock.pass(600, 100);
  // While the watch is away, a unit is taken from m1 and the release settled; then history is compacted.
  const hold = kv.hold();
  kv.breakWatches();
  hold();
  const about = { unit: "a.service", machine: "m1", reason: "" };
  await kv.txn(writeDecisions([{ type: "unassign", ...about }], first));
  await kv.txn(writeDecisions([{ type: "assign", settles: true, ...about }], first));
  await kv.compact({ revision: kv.store.revision });
  const before = kv.store.revision;
  await clock.pass(5_000);
  t.ok(view.registry.resetRevision >= before, "listed anew");
  const claim = (await read(registryKeys.engineLeader()))!.revision;
  t.ok(claim > before, "claimed again, so that there is a revision which every machine will see");
  t.equal((await engine.report(reportOf({ id: "m1", revision: first }))).confirmed, false);
  t.ok(confirmed(await engine.report(reportOf({ id: "m1", revision: claim }))));
});

test("a new engine takes a machine that has not reported yet for busy, not for idle", async (t) => {
  const { clock, begin, create } = bench(t);
  const unit = "a.service";
  await create(unit);
  const former = begin();
  await rest(10);
  await former.report(reportOf({ id: "m1", revision: 1 }));
  await clock.pass(600, 100);
  former.close();
  t.equal(former.answers, null);
  const engine = begin("m2");
  await engine.report(reportOf({ id: "m2", revision: 1 }));
  const presumed = [{ name: unit, machineId: "m1", launched: true, load: "", active: "", sub: "" }];
  t.match(engine.answers!.factsOf([unit]).states, presumed);
  t.match(await engine.answers!.states(), presumed);
  await engine.report(reportOf({ id: "m1", revision: 1 }));
  t.strictSame(engine.answers!.factsOf([unit]).states, [], "it has said that it does not hold it");
  t.strictSame(await engine.answers!.states(), []);
  engine.close();
  const third = begin("m3");
  await rest(10);
  t.match(await third.answers!.states(), presumed);
  await clock.pass(ttlMs + 100, 100);
  t.strictSame(await third.answers!.states(), [], "until its TTL is over");
});

test("what is asked of a machine that has not reported to a new engine is not shown as done", async (t) => {
  const { kv, clock, begin, create } = bench(t);
  const unit = "a.service";
  await create(unit);
  const former = begin();
  await rest(10);
  await former.report(reportOf({ id: "m1", revision: 1 }));
  await clock.pass(600, 100);
  former.close();
  const engine = begin("m2");
  await rest(10);
  const store = new UnitStore({ kv });
  const shown = async (): Promise<(boolean | string)[]> => {
    await rest(10);
    const states = engine.answers!.factsOf([unit]).states;
    t.strictSame(await engine.answers!.states(), states);
    return states.flatMap(({ machineId, launched }) => [machineId, launched]);
  };
  await store.put(unit, [], "loaded");
  t.strictSame(await shown(), ["m1", true], "a stop: it may still run");
  await store.put(unit, [], "launched");
  t.strictSame(await shown(), ["m1", false], "a restart: the stop has to come first");
  await store.put(unit, [], "inactive");
  t.strictSame(await shown(), ["m1", true]);
  await store.delete(unit);
  t.strictSame(await shown(), ["m1", true], "nobody has heard that it let go");
  await engine.report(reportOf({ id: "m1", revision: 1 }));
  t.strictSame(await shown(), []);
});

test("what runs counts as launched, unless its machine has not heard of a later order", async (t) => {
  const { kv, begin, create } = bench(t);
  const unit = "a.service";
  const created = await create(unit);
  await kv.put({ key: utf8.encode(registryKeys.target(unit)), value: utf8.encode("m1") });
  const engine = begin();
  await rest(10);
  const launchedAt = async (revision: number): Promise<boolean | undefined> => {
    await engine.report(reportOf({ id: "m1", revision, units: [unit] }));
    return engine.answers!.factsOf([unit]).states[0]?.launched;
  };
  t.equal(await launchedAt(created), true);
  const store = new UnitStore({ kv });
  await store.put(unit, [], "loaded");
  const { revision } = await store.put(unit, [], "launched");
  await rest(10);
  t.equal(await launchedAt(revision - 1), false, "it runs by the former order");
  t.equal(await launchedAt(revision), true);
  t.equal(await launchedAt(0), true, "its agent has just started, and has found it running");
});

test("a second host with the same machine id is refused, and once logged as an error", async (t) => {
  const { begin, clock, errors } = bench(t);
  const engine = begin();
  await rest(10);
  await engine.report(reportOf({ id: "m1" }));
  const second = reportOf({ id: "m1", incarnation: "second" });
  for (let i = 0; i < 3; i++) t.match(await engine.report(second), { reason: "duplicate-id" });
  t.equal(errors.length, 1);
  t.match(errors[0], /machine-id/);
  await clock.pass(ttlMs, 1_000);
  t.ok(confirmed(await engine.report(second)), "the first is gone");
  t.match(await engine.report(reportOf({ id: "m1" })), { reason: "duplicate-id" }, "and now is the second");
});

test("in a full store a new engine confirms hosts, and decides when there is room", async (t) => {
  const { view, clock, begin, create, read, setFull } = bench(t);
  await create("a.service");
  const [former] = [begin("m1")];
  await clock.pass(600, 100);
  setFull(true);
  const report = (engine: EngineLoop) =>
    engine.report(reportOf({ id: "m1", revision: view.registry.revision }));
  t.ok(confirmed(await report(former!)));
  for (const engine of [begin("m2"), begin("m3")]) {
    await clock.pass(3_000, 100);
    t.ok(confirmed(await report(engine)));
    t.notOk(confirmed(await report(former!)), "its claim does not stand any more");
  }
  t.equal(await read(registryKeys.target("a.service")), null);
  setFull(false);
  await clock.pass(2_000, 100);
  t.match(await read(registryKeys.target("a.service")), { value: "m1" });
});

test("an engine whose store becomes full says so once, and tries again every second", async (t) => {
  const { kv, clock, begin, create, read, setFull, warnings } = bench(t);
  const units = Array.from({ length: 40 }, (_, i) => `u${i}.service`);
  for (const unit of units) await create(unit);
  const engine = begin();
  await clock.pass(600, 100);
  setFull(true);
  const txn = kv.txn.bind(kv);
  let tries = 0;
  kv.txn = (...call) => {
    tries++;
    return txn(...call);
  };
  await engine.report(reportOf({ id: "m1" }));
  await clock.pass(5_000, 100);
  t.match(warnings, [/store is full/]);
  t.equal(warnings.length, 1);
  t.ok(tries >= 4 && tries <= 6, `${tries} transactions`);
  setFull(false);
  await clock.pass(2_000, 100);
  for (const unit of units) t.match(await read(registryKeys.target(unit)), { value: "m1" });
});

test("a machine with another TTL is warned of once", async (t) => {
  const { begin, warnings } = bench(t);
  const engine = begin();
  const report = reportOf({ id: "m2", revision: 1 });
  await engine.report(report);
  t.strictSame(warnings, []);
  for (const session of [2, 3]) await engine.report({ ...report, session, ttlMs: 2 * ttlMs });
  t.strictSame(warnings, [otherTtlAdvice]);
});

test("an engine that was superseded claims nothing again", async (t) => {
  const { kv, begin, create, read } = bench(t);
  await create("a.service");
  const engine = begin();
  await rest(10);
  await kv.txn(claimEngine("m9"));
  await rest(10);
  t.ok(engine.superseded);
  t.match(await read(registryKeys.engineLeader()), { value: /m9/ });
  t.notOk(confirmed(await engine.report(reportOf({ id: "m1", revision: 1_000 }))));
});

test("a wait for a revision ends after five seconds and leaves nothing behind", async (t) => {
  const { view, clock } = bench(t);
  await rest(10);
  const wait = view.reached(1_000);
  t.equal(view.waiting, 1);
  const ended = t.rejects(wait, { code: "kv.timeout" });
  await clock.pass(5_000, 500);
  await ended;
  t.equal(view.waiting, 0);
});

test("a machine that returns while its units are being moved is confirmed only when it knows", async (t) => {
  const { kv, view, clock, begin, create, read } = bench(t);
  await create("a.service");
  const engine = begin();
  await rest(10);
  const report = (id: string) => engine.report(reportOf({ id, revision: view.registry.revision }));
  await report("m1");
  await clock.pass(600, 100);
  t.match(await read(registryKeys.target("a.service")), { value: "m1" });
  const txn = kv.txn.bind(kv);
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  kv.txn = (...call) => held.then(() => txn(...call));
  for (let i = 0; i <= 10; i++) {
    await report("m2");
    await clock.pass(ttlMs / 10, 1_000);
  }
  t.notOk(confirmed(await report("m1")), "it would start the unit once more");
  release();
  await rest(10);
  t.match(await read(registryKeys.target("a.service")), { value: "m2" });
  t.ok(confirmed(await report("m1")));
});

test("a decision that is refused holds up no other, and one that fails is made again", async (t) => {
  const { kv, clock, begin, create, read } = bench(t);
  for (const unit of ["a.service", "b.service"]) await create(unit);
  const engine = begin();
  await rest(10);
  await engine.report(reportOf({ id: "m1" }));
  const release = kv.hold();
  const foreign = kv.put({ key: utf8.encode(registryKeys.target("a.service")), value: utf8.encode("m9") });
  await clock.pass(600, 100);
  release();
  await foreign;
  await rest(20);
  const target = async (unit: string) => (await read(registryKeys.target(unit)))?.value;
  t.strictSame([await target("a.service"), await target("b.service")], ["m9", "m1"]);
  const text = textOf({});
  await kv.txn(writeUnit("c.service", { hash: hashOfUnitText(text), text }, "inactive", null));
  kv.fail({ code: "kv.timeout", method: "txn" });
  await kv.put({ key: utf8.encode(registryKeys.targetState("c.service")), value: utf8.encode("launched") });
  await rest(10);
  t.equal(await target("c.service"), undefined);
  await clock.pass(1_000, 100);
  t.equal(await target("c.service"), "m1");
});

test("a claim on a unit that the machine was never given does not block it", async (t) => {
  const { kv, clock, begin, create, read } = bench(t);
  const engine = begin();
  await rest(10);
  await engine.report(reportOf({ id: "m1", revision: 1 }));
  const claim = reportOf({ id: "m2", revision: 1, units: ["a.service"], draining: true });
  t.strictSame(
    await engine.report(claim),
    { confirmed: true, revision: 0, machines: 2 },
    "the next report must be a full one",
  );
  await create("a.service");
  clock.agenda.runUntil(clock.now() + 1000);
  await rest(20);
  t.equal((await read(registryKeys.target("a.service")))?.value, "m1");
  await engine.report({ ...claim, revision: kv.store.revision, sequence: claim.sequence + 1 });
  t.strictSame(engine.answers!.factsOf(["a.service"]).states, []);
});

test("a replica's address ends with the lease of its subnet", async (t) => {
  const { kv, begin, create } = bench(t);
  await create("a.service");
  await kv.put({ key: utf8.encode(registryKeys.target("a.service")), value: utf8.encode("m1") });
  const host = { name: "h1", address: "10.0.0.1", clientUrl: "", isServer: false, subnets: ["10.5.1.0/24"] };
  const engine = begin("m1", async () => host);
  await rest(10);
  const first = reportOf({ id: "m1", revision: kv.store.revision, units: ["a.service"] });
  const full = { ...first, units: [{ ...first.units[0]!, address: "10.5.1.2" }] };
  const address = () => engine.answers!.factsOf(["a.service"]).states[0]!.address;
  await engine.report(full);
  t.equal(address(), "10.5.1.2");
  host.subnets = ["10.5.2.0/24"];
  const sequence = full.sequence + 1;
  t.match(await engine.report({ ...full, sequence, since: full.sequence, units: [] }), { reason: "resync" });
  await engine.report({ ...full, sequence });
  t.equal(address(), undefined);
});
