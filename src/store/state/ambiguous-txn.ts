/**
 * Applies a transaction that an old log holds with several members of a oneof, or a message twice (docs/internals/format-wal.md). Current
 * releases never propose one.
 *
 * Those releases kept every member, and each of their layers picked one in an order of its own. A member that has applied such an
 * entry keeps the result, so replay must reach the same state, even where the entry got past authorization. Each layer is therefore
 * given the transaction as it saw it then. The one difference: an entry that crashed those releases before they stored anything is
 * rejected. test/upgrade/stored-data.test.ts replays logs that they wrote.
 */
import { toLatin1 } from "../../base/bytes.ts";
import type { Steps } from "../../base/steps.ts";
import type { AlarmTable } from "./alarms.ts";
import { type CheckOptions, checkTxnOperations } from "./check.ts";
import { checkTxnKeys } from "./check-txn.ts";
import { txnCost } from "./cost.ts";
import { KvError } from "./errors.ts";
import { contains, type Interval, intervalOf } from "./interval.ts";
import { decideSteps, forEachOperation, type Plan, planSteps, type TxnModules } from "./mvcc/txn.ts";
import { RequestOp, TxnRequest } from "./wire/messages.ts";

/** One log entry as each layer saw it. */
export interface AmbiguousTxn {
  /** By authorization and by the validation of single operations. */
  readonly authorized: TxnRequest;
  /** By the duplicate-key rule. */
  readonly compared: TxnRequest;
  /** By the checks against the store. */
  readonly planned: TxnRequest;
  /** By the space alarm. */
  readonly charged: TxnRequest;
  /** Without ranges: they change nothing, may name a compacted revision, and only the proposer needs their results. */
  readonly executed: TxnRequest;
}

type Kind = NonNullable<RequestOp["kind"]>;
/** The members of an operation that a layer looked at, given those that are set. */
type Choice = (has: (kind: Kind) => boolean) => readonly Kind[];

const [range, put, remove, txn] = [
  "request_range",
  "request_put",
  "request_delete_range",
  "request_txn",
] as const;

function firstOf(...order: Kind[]): Choice {
  return (has) => order.filter(has).slice(0, 1);
}

/** Throws WireError. */
export function readAmbiguousTxn(body: Uint8Array): AmbiguousTxn {
  const request = TxnRequest.decode(body, "legacy");
  return {
    authorized: seenBy(firstOf(range, put, remove, txn), request),
    compared: seenBy(firstOf(put, remove, txn), request),
    planned: seenBy((has) => (has(txn) ? [txn] : [remove, put, range].filter(has)), request),
    charged: seenBy(firstOf(put, txn), request),
    executed: seenBy(
      (has) => firstOf(put, remove, range, txn)(has).filter((kind) => kind !== range),
      request,
    ),
  };
}

function seenBy(choice: Choice, { compare, success, failure }: TxnRequest): TxnRequest {
  const seen = (operation: RequestOp): RequestOp[] => {
    if (operation.kind === undefined) return [operation];
    return choice((kind) => operation[kind] !== undefined).map((kind) =>
      RequestOp.create({ [kind]: kind === txn ? seenBy(choice, operation[kind]!) : operation[kind] }),
    );
  };
  return { compare, success: success.flatMap(seen), failure: failure.flatMap(seen) };
}

/** The checks of those releases, in their order. Throws KvError; changes nothing. */
export function* planAmbiguousTxn(
  { authorized, compared, planned, charged, executed }: AmbiguousTxn,
  options: CheckOptions,
  modules: TxnModules & { readonly alarms: AlarmTable },
): Steps<Plan> {
  const { keyspace, alarms } = modules;
  alarms.checkWhole();
  checkTxnOperations(authorized, options);
  checkTxnKeys(compared);
  yield* planSteps(planned, modules);
  if (txnCost(charged) > 0) alarms.checkSpace();
  const plan = yield* decideSteps(executed, keyspace, keyspace.revision);
  checkKeptValues(plan, modules);
  return plan;
}

/** The crash: a put keeps the value of a key that does not exist when its turn comes. */
function checkKeptValues(plan: Plan, { keyspace }: TxnModules): void {
  const deleted: Interval[] = [];
  forEachOperation(plan, ({ request_put, request_delete_range }) => {
    if (request_delete_range)
      deleted.push(intervalOf(request_delete_range.key, request_delete_range.range_end));
    if (!request_put?.ignore_value) return;
    const name = toLatin1(request_put.key);
    if (keyspace.index.live(name) === null || deleted.some((interval) => contains(interval, name)))
      throw new KvError("kv.key-not-found");
  });
}
