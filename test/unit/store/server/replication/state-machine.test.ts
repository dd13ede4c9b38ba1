import assert from "node:assert/strict";
import fc from "fast-check";
import { test } from "tap";
import { Index, Instant, LeaseId, Term } from "../../../../../src/base/ids.ts";
import { finish } from "../../../../../src/base/steps.ts";
import { Histogram, HistogramFamily } from "../../../../../src/host/metrics/histogram.ts";
import { Entries } from "../../../../../src/store/raft/entries.ts";
import type { Entry } from "../../../../../src/store/raft/entry.ts";
import { ApplyMeter } from "../../../../../src/store/server/maintenance/apply-meter.ts";
import type { Outcome } from "../../../../../src/store/server/replication/pending.ts";
import { StateMachine } from "../../../../../src/store/server/replication/state-machine.ts";
import {
  type CommandKind,
  type CommandRequests,
  encodeCommand,
  encodeRequest,
} from "../../../../../src/store/state/command.ts";
import { txnSizeSteps } from "../../../../../src/store/state/mvcc/range-size.ts";
import type { StoreWrite } from "../../../../../src/store/state/storage.ts";
import { Store } from "../../../../../src/store/state/store.ts";
import * as wire from "../../../../../src/store/state/wire/messages.ts";
import { HandClock } from "../../../../support/hand-clock.ts";
import { MemoryRecords } from "../../../../support/memory-records.ts";

function machine(more = {}) {
  const records = new MemoryRecords();
  const batches: { applied: Index; writes: number }[] = [];
  const outcomes = new Map<bigint, Outcome>();
  const storage = {
    pendingBytes: 0,
    write(batch: readonly StoreWrite[], applied: Index) {
      batches.push({ applied, writes: batch.length });
      records.write(batch);
    },
  };
  const store = new Store({}, { records });
  store.loaded(Index(0));
  const clock = new HandClock();
  const settle = (requestId: bigint, outcome: Outcome): void => void outcomes.set(requestId, outcome);
  const subject = new StateMachine({ store, storage, clock, settle, ...more });
  return {
    store,
    storage,
    batches,
    outcomes,
    machine: { apply: (entries, deadline) => subject.apply(Entries.of(entries), deadline) },
  };
}

let index = 0;
function entry<Kind extends CommandKind>(term: number, kind: Kind, request: CommandRequests[Kind]): Entry {
  index++;
  const data = encodeCommand({ kind, requestId: BigInt(index), wallMs: 0 }, encodeRequest(kind, request));
  return { type: "normal", index: Index(index), term: Term(term), data };
}
const put = (name: string, lease = 0n): wire.PutRequest =>
  wire.PutRequest.create({ key: Buffer.from(name), value: Buffer.from("v"), lease });
const never = Instant(Number.POSITIVE_INFINITY);

test("entries of one call are one batch that names the last of them", async (t) => {
  index = 0;
  const { machine: subject, batches, outcomes } = machine();
  const empty: Entry = { type: "empty", index: Index(3), term: Term(1), data: new Uint8Array() };
  const entries = [entry(1, "put", put("a")), entry(1, "put", put("b")), empty];
  t.equal(subject.apply(entries, never), 3);
  t.same(
    batches.map(({ applied }) => applied),
    [3],
  );
  t.match(outcomes.get(1n), { response: { header: { revision: 2 } } });
  t.match(outcomes.get(2n), { response: { header: { revision: 3 } } });
});

test("while level is behind nothing is taken; at the deadline it stops early", async (t) => {
  index = 0;
  const { machine: subject, storage, store } = machine();
  const entries = Array.from({ length: 200 }, (_, i) => entry(1, "put", put(`k${i}`)));
  storage.pendingBytes = 1 << 30;
  t.equal(subject.apply(entries, never), 0);
  storage.pendingBytes = 0;
  const taken = subject.apply(entries, Instant(-1));
  t.ok(taken > 0 && taken < 200, `${taken} of 200`);
  t.equal(store.appliedIndex, taken);
  t.equal(subject.apply(entries.slice(taken), never), 200 - taken);
});

test("the rows of a wide delete count when it is time to look at the clock", async (t) => {
  index = 0;
  const { machine: subject } = machine();
  const puts = Array.from({ length: 100 }, (_, i) => entry(1, "put", put(`k${i}`)));
  subject.apply(puts, never);
  const all = wire.DeleteRangeRequest.create({ key: Buffer.from("k"), range_end: Buffer.from("l") });
  const entries = [entry(1, "put", put("a")), entry(1, "delete-range", all), entry(1, "put", put("b"))];
  t.equal(subject.apply(entries, Instant(-1)), 2);
});

test("a wide delete goes on where the turn before has ended, and counts when it is through", async (t) => {
  index = 0;
  const { machine: subject, store, batches, outcomes } = machine();
  subject.apply(
    Array.from({ length: 3000 }, (_, i) => entry(1, "put", put(`k${i}`))),
    never,
  );
  const all = wire.DeleteRangeRequest.create({ key: Buffer.from("k"), range_end: Buffer.from("l") });
  const entries = [entry(1, "put", put("a")), entry(1, "delete-range", all), entry(1, "put", put("b"))];
  const present = (): number => store.range(wire.RangeRequest.create({ ...all, count_only: true })).count;
  const over = Instant(-1);
  t.equal(subject.apply(entries, over), 1, "what came before it is handed over");
  t.equal(batches.at(-1)!.applied, 3001);
  let turns = 0;
  for (; subject.apply(entries.slice(1), over) === 0; turns++) {
    t.same(
      [present(), store.appliedIndex, batches.at(-1)!.applied, outcomes.has(3002n)],
      [3000, 3001, 3001, false],
    );
  }
  t.ok(turns > 2, `${turns} turns`);
  t.same([present(), store.appliedIndex, batches.at(-1)!.applied], [0, 3002, 3002]);
  t.match(outcomes.get(3002n), { response: { deleted: 3000 } });
  t.equal(subject.apply(entries.slice(2), never), 1);
});

test("leases expire only by the term of the leader that found them expired", async (t) => {
  index = 0;
  const { machine: subject, store, outcomes } = machine();
  const late = wire.LeaseExpire.create({ IDs: [7n], term: 1 });
  const entries = [
    entry(1, "lease-grant", wire.LeaseGrantRequest.create({ ID: 7n, TTL: 60 })),
    entry(1, "put", put("held", 7n)),
    entry(2, "lease-expire", late),
  ];
  subject.apply(entries, never);
  const held = (): number => store.range(wire.RangeRequest.create({ key: Buffer.from("held") })).count;
  t.equal(held(), 1, "an expiry that came into the log in the next term is nothing");
  t.equal(outcomes.get(3n)?.error?.code, "kv.leader-changed");
  const remaining = (): number | undefined => store.leases.table.get(LeaseId(7n))?.remainingMs;
  const checkpoint = { checkpoints: [{ ID: 7n, remaining_ms: 5000 }], term: 1 };
  subject.apply([entry(2, "lease-checkpoint", checkpoint)], never);
  t.equal(remaining(), 0, "nor is a checkpoint");
  subject.apply([entry(2, "lease-checkpoint", { ...checkpoint, term: 2 })], never);
  t.equal(remaining(), 5000);
  subject.apply([entry(2, "lease-expire", { ...late, term: 2 })], never);
  t.equal(held(), 0);
});

for (const [name, range_end] of [
  ["keys", undefined],
  ["intervals", Buffer.from("z")],
]) {
  test(`a txn's ranges of ${name} are checked on every member, and read only for a waiting client`, async (t) => {
    const key = Buffer.from("a");
    const txn = (revision) => {
      const read = { request_range: { key, range_end, revision } };
      const success = [
        { request_put: { key, value: Buffer.alloc(1000) } },
        read,
        { request_txn: { success: [read] } },
      ];
      return wire.TxnRequest.decode(wire.TxnRequest.encode({ success }));
    };
    for (const isAwaited of [true, false]) {
      index = 0;
      const outcomes = new Map();
      const applied = ({ requestId }, outcome) => outcomes.set(requestId, outcome);
      const observer = { applied, batch() {} };
      const { machine: subject, store } = machine({ isAwaited: () => isAwaited, observer });
      t.ok(
        finish(txnSizeSteps(store.keyspace.index, txn(0))) > 4000,
        "the estimate counts the txn's own put",
      );
      subject.apply([entry(1, "txn", txn(0)), entry(1, "txn", txn(99))], never);
      const [, outer, { response_txn: inner }] = outcomes.get(1n).response.responses;
      const counts = [outer, inner.responses[0]].map((response) => response?.response_range?.kvs.length);
      t.strictSame(counts, isAwaited ? [1, 1] : [undefined, undefined]);
      t.equal(outcomes.get(2n).error.code, "kv.future-revision");
      t.equal(store.revision, 2);
    }
  });
}

test("a txn leaves the same rows and metrics whether or not a client waits", async (t) => {
  const key = fc.constantFrom("a", "b", "c", "/d").map((name) => Buffer.from(name));
  const flag = fc.boolean();
  const range_end = fc.constantFrom(undefined, undefined, undefined, Buffer.from("c"));
  const { txn } = fc.letrec((tie) => ({
    operation: fc.oneof(
      { maxDepth: 2 },
      fc.record({ request_put: fc.record({ key, value: key, prev_kv: flag }) }),
      fc.record({ request_put: fc.record({ key, ignore_value: flag }) }),
      fc.record({ request_delete_range: fc.record({ key, range_end, prev_kv: flag }) }),
      fc.record({ request_range: fc.record({ key, range_end }) }),
      fc.record({ request_txn: tie("txn") }),
    ),
    txn: fc.record({
      compare: fc.array(fc.record({ key, version: fc.nat(1) }), { maxLength: 1 }),
      success: fc.array(tie("operation"), { maxLength: 3 }),
      failure: fc.array(tie("operation"), { maxLength: 2 }),
    }),
  }));
  const outcome = (txns, isAwaited) => {
    index = 0;
    const applySeconds = new HistogramFamily(["version", "op", "success"], [1]);
    const observer = new ApplyMeter({ applySeconds, leaseTtlSeconds: new Histogram([1]) });
    const { machine: subject, store } = machine({ isAwaited: () => isAwaited, observer });
    subject.apply(
      txns.map((each) => entry(1, "txn", each)),
      never,
    );
    const history = Array.from({ length: store.revision - 1 }, (_, i) => store.keyspace.remembered(i + 2));
    const [ok, failed] = ["true", "false"].map((success) => applySeconds.with("v3", "Txn", success).count);
    assert.equal(ok + failed, txns.length);
    return { history, ok, ...observer };
  };
  let changes = 0;
  fc.assert(
    fc.property(fc.array(txn, { maxLength: 12 }), (txns) => {
      const awaited = outcome(txns, true);
      changes += awaited.history.flat().length;
      assert.deepEqual(outcome(txns, false), awaited);
    }),
  );
  t.ok(changes > 0, `${changes} changes`);
});

test("a member without a waiting client makes the same changes, and reads no previous values", async (t) => {
  const key = Buffer.from("a");
  for (const isAwaited of [true, false]) {
    index = 0;
    const responses = [];
    const observer = { applied: (_, { response }) => responses.push(response), batch() {} };
    const { machine: subject, store, outcomes } = machine({ isAwaited: () => isAwaited, observer });
    const keep = wire.PutRequest.create({ key, prev_kv: true, ignore_value: true });
    subject.apply([entry(1, "put", put("a")), entry(1, "put", keep)], never);
    t.match(store.range(wire.RangeRequest.create({ key })).kvs, [{ value: Buffer.from("v"), version: 2 }]);
    subject.apply([entry(1, "delete-range", wire.DeleteRangeRequest.create({ key, prev_kv: true }))], never);
    t.equal(store.revision, 4);
    t.equal(responses[1].prev_kv !== undefined, isAwaited);
    t.equal(responses[2].prev_kvs.length, isAwaited ? 1 : 0);
    t.equal(outcomes.size, isAwaited ? 3 : 0);
  }
});
