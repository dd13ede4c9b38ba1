/**
 * Random requests of the key-value service against Debian's etcd and against our store: the same answers, one by one, and the
 * same refusals. Few keys and short intervals, so that everything meets everything. What is left out on purpose: sorting by a
 * target without an order together with a limit (etcd cuts first, etcd.md 4.3), what 3.4 does not have, and what it panics at: a
 * put that keeps something of a key which the same txn has deleted.
 */
import fc from "fast-check";
import { test } from "tap";
import { silent } from "../../src/base/ports.ts";
import { RemoteKv } from "../../src/store/client/remote-kv.ts";
import { type Init, type KvClient, KvError } from "../../src/store/state/kv.ts";
import type * as wire from "../../src/store/state/wire/messages.ts";
import { MemoryKv } from "../support/memory-kv.ts";
import { systemClock } from "./clock.ts";
import { etcdMissing, startEtcd } from "./etcd.ts";

/** Requests in all: a few seconds. */
const runs = 40;
const requestsPerRun = 60;
const leases = [101n, 102n];
const unknownLease = 999n;

const key = fc.constantFrom("a", "b", "c", "d", "e").map((name) => Buffer.from(name));
const rangeEnd = fc.constantFrom("", "", "b", "c", "d", "f", "\0").map((name) => Buffer.from(name));
const value = fc.constantFrom("", "x", "y", "z").map((text) => Buffer.from(text));
/** Where in history, as a part of it: below 0 it is long past, above 1 the future. */
const part = fc.constantFrom(undefined, undefined, undefined, undefined, -1, 0, 0.3, 0.7, 1, 1.5);
const seldom = fc.constantFrom(false, false, false, true);
const amount = fc.constantFrom(0, 1, 2, 3, 5);
const bound = fc.constantFrom(0, 0, 0, 0, 0.3, 0.6, 0.9);

const put = fc.record({
  key,
  value,
  lease: fc.constantFrom(0n, 0n, 0n, ...leases, unknownLease),
  prev_kv: seldom,
  ignore_value: seldom,
  ignore_lease: seldom,
});
const remove = fc.record({ key, range_end: rangeEnd, prev_kv: fc.boolean() });
const range = fc.record({
  key,
  range_end: rangeEnd,
  limit: amount,
  part,
  order: fc.constantFrom([0, 0], [0, 0], [1, 0], [2, 0], [1, 1], [2, 1], [1, 2], [2, 3], [1, 4], [2, 4]),
  serializable: fc.boolean(),
  keys_only: seldom,
  count_only: seldom,
  bounds: fc.tuple(bound, bound, bound, bound),
});
const compare = fc.record({
  key,
  range_end: fc.constantFrom("", "", "", "d", "\0").map((name) => Buffer.from(name)),
  result: fc.nat(3),
  target: fc.nat(4),
  value,
  amount,
  part: fc.constantFrom(0, 0.5, 0.9, 1),
  lease: fc.constantFrom(0n, ...leases),
});
const { txn } = fc.letrec<{ txn: Txn; operation: Operation }>((tie) => ({
  operation: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    { weight: 5, arbitrary: put.map((request): Operation => ({ type: "put", request })) },
    { weight: 2, arbitrary: remove.map((request): Operation => ({ type: "delete", request })) },
    { weight: 4, arbitrary: range.map((request): Operation => ({ type: "range", request })) },
    { weight: 2, arbitrary: tie("txn").map((request): Operation => ({ type: "txn", request })) },
  ),
  txn: fc.record({
    compares: fc.array(compare, { maxLength: 2 }),
    success: fc.array(tie("operation"), { maxLength: 3 }),
    failure: fc.array(tie("operation"), { maxLength: 2 }),
  }) as fc.Arbitrary<Txn>,
}));
const compaction = fc.record({ part: fc.constantFrom(-1, 0, 0.2, 0.5, 1, 1.5) });

type Given<A> = A extends fc.Arbitrary<infer Value> ? Value : never;
type Operation =
  | { readonly type: "put"; readonly request: Given<typeof put> }
  | { readonly type: "delete"; readonly request: Given<typeof remove> }
  | { readonly type: "range"; readonly request: Given<typeof range> }
  | { readonly type: "txn"; readonly request: Txn };
interface Txn {
  readonly compares: readonly Given<typeof compare>[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
}
type Step = Operation | { readonly type: "compact"; readonly request: Given<typeof compaction> };

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: put.map((request): Step => ({ type: "put", request })) },
  { weight: 4, arbitrary: remove.map((request): Step => ({ type: "delete", request })) },
  { weight: 8, arbitrary: range.map((request): Step => ({ type: "range", request })) },
  { weight: 12, arbitrary: txn.map((request): Step => ({ type: "txn", request })) },
  { weight: 1, arbitrary: compaction.map((request): Step => ({ type: "compact", request })) },
);

/** Revisions of one run: they go on where the run before it ended. */
interface Span {
  readonly first: number;
  readonly present: number;
}

function at(part: number, { first, present }: Span): number {
  return part < 0
    ? Math.max(1, first - 5)
    : Math.floor(first + part * (present - first)) + (part > 1 ? 2 : 0);
}

function rangeOf(request: Given<typeof range>, span: Span): Init<wire.RangeRequest> {
  const { part, order, bounds, ...rest } = request;
  const [min_mod, max_mod, min_create, max_create] = bounds.map((each) => (each === 0 ? 0 : at(each, span)));
  return {
    ...rest,
    revision: part === undefined ? 0 : at(part, span),
    sort_order: order[0],
    sort_target: order[1],
    min_mod_revision: min_mod,
    max_mod_revision: max_mod,
    min_create_revision: min_create,
    max_create_revision: max_create,
  };
}

function compareOf(given: Given<typeof compare>, span: Span): Init<wire.Compare> {
  const { key, range_end, result, target } = given;
  const values = [
    { version: given.amount },
    { create_revision: at(given.part, span) },
    { mod_revision: at(given.part, span) },
    { value: given.value },
    { lease: given.lease },
  ];
  return { key, range_end, result, target, ...values[target] };
}

function operationOf(operation: Operation, span: Span): Init<wire.RequestOp> {
  switch (operation.type) {
    case "put":
      return { request_put: operation.request };
    case "delete":
      return { request_delete_range: operation.request };
    case "range":
      return { request_range: rangeOf(operation.request, span) };
    case "txn":
      return { request_txn: txnOf(operation.request, span) };
  }
}

function txnOf({ compares, success, failure }: Txn, span: Span): Init<wire.TxnRequest> {
  return {
    compare: compares.map((each) => compareOf(each, span)),
    success: success.map((each) => operationOf(each, span)),
    failure: failure.map((each) => operationOf(each, span)),
  };
}

/** Whether anything in it deletes an interval without an end. */
function deletesToTheEnd({ success, failure }: Txn): boolean {
  return [...success, ...failure].some(({ type, request }) => {
    if (type === "txn") return deletesToTheEnd(request);
    return type === "delete" && request.range_end.equals(Buffer.from([0]));
  });
}

function withoutKeeping(txn: Txn): Txn {
  const each = (operation: Operation): Operation => {
    const { type, request } = operation;
    if (type === "txn") return { type, request: withoutKeeping(request) };
    if (type === "put") return { type, request: { ...request, ignore_value: false, ignore_lease: false } };
    return operation;
  };
  return { ...txn, success: txn.success.map(each), failure: txn.failure.map(each) };
}

function call(kv: KvClient, { type, request }: Step, span: Span): Promise<object> {
  switch (type) {
    case "put":
      return kv.put(request);
    case "delete":
      return kv.deleteRange(request);
    case "range":
      return kv.range(rangeOf(request, span));
    case "txn":
      return kv.txn(txnOf(deletesToTheEnd(request) ? withoutKeeping(request) : request, span));
    case "compact":
      return kv.compact({ revision: at(request.part, span), physical: true });
  }
}

/** The answer as text, without what names the server. */
async function answer(kv: KvClient, step: Step, span: Span): Promise<string> {
  try {
    return JSON.stringify(await call(kv, step, span), (name, value: unknown) => {
      if (name === "header") return value && (value as wire.ResponseHeader).revision;
      if (typeof value === "bigint") return String(value);
      const bytes = value as { type?: string; data?: number[] };
      if (bytes?.type === "Buffer") return Buffer.from(bytes.data!).toString("latin1");
      return value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : value;
    });
  } catch (error) {
    if (error instanceof KvError) return error.detail.code;
    throw error;
  }
}

test("random requests are answered as etcd does", { skip: etcdMissing }, async (t) => {
  const etcd = await startEtcd();
  const theirs = new RemoteKv(
    { endpoints: [etcd.endpoint], requestTimeoutMs: 60_000 },
    { clock: systemClock, logger: silent },
  );
  const ours = new MemoryKv();
  t.teardown(async () => {
    await theirs.close();
    await etcd.stop();
  });
  for (const ID of leases) for (const kv of [theirs, ours]) await kv.leaseGrant({ ID, TTL: 100_000 });
  const seen = new Map<string, number>();
  const seed = 20261122;
  let first = 1;
  for (const steps of fc.sample(fc.array(step, { minLength: requestsPerRun, maxLength: requestsPerRun }), {
    numRuns: runs,
    seed,
  })) {
    for (const one of steps) {
      const span = { first, present: ours.store.revision };
      const [expected, got] = [await answer(theirs, one, span), await answer(ours, one, span)];
      const kind = `${one.type} ${/^[a-z.-]+$/.test(expected) ? expected : "done"}`;
      seen.set(kind, (seen.get(kind) ?? 0) + 1);
      if (got === expected) continue;
      t.fail(`${JSON.stringify(one, (_, value) => (typeof value === "bigint" ? Number(value) : value))}`);
      t.equal(got, expected);
      return;
    }
    first = ours.store.revision;
  }
  t.comment([...seen].map(([kind, count]) => `${kind}: ${count}`).join(", "));
  for (const kind of ["put done", "delete done", "range done", "txn done", "compact done"])
    t.ok((seen.get(kind) ?? 0) > 10, kind);
});
