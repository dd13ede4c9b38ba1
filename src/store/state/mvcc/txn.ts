/**
 * Txn (etcd.md 4.5) in three steps: decide all branches on the state before the txn, check everything that can still refuse,
 * then run. Only the third step changes anything, so a refused txn leaves no trace.
 */
import { toLatin1 } from "../../../base/bytes.ts";
import type { LeaseId } from "../../../base/ids.ts";
import { finish, type Steps } from "../../../base/steps.ts";
import { KvError } from "../errors.ts";
import { headerOf } from "../header.ts";
import { intervalOf } from "../interval.ts";
import type { LeaseTable } from "../lease/lease-table.ts";
import type * as wire from "../wire/messages.ts";
import { holdsForKey, holdsSteps, readsRows } from "./compare.ts";
import type { Keyspace } from "./keyspace.ts";
import { checkRevision, isSmall, range, rangeSteps } from "./range.ts";
import type { Revision } from "./revision.ts";

/** What a command works on. */
export interface TxnModules {
  readonly keyspace: Keyspace;
  readonly leases: LeaseTable;
}

/** A txn whose branches are chosen. `nested` runs parallel to `operations`, or is empty if none of them is a txn. */
export interface Plan {
  readonly succeeded: boolean;
  readonly operations: readonly wire.RequestOp[];
  readonly nested: readonly (Plan | null)[];
}

/** Decides and checks a txn without intervals. Throws KvError; changes nothing. */
export function plan(request: wire.TxnRequest, modules: TxnModules): Plan {
  const { revision } = modules.keyspace;
  const decided = decide(request, modules.keyspace, revision);
  checkPlan(decided, modules, revision);
  return decided;
}

const noPlans: Plan["nested"] = [];

function decide(request: wire.TxnRequest, keyspace: Keyspace, revision: number): Plan {
  const { compare } = request;
  let succeeded = true;
  for (let at = 0; succeeded && at < compare.length; at++)
    succeeded = holdsForKey(compare[at]!, keyspace, revision);
  const operations = succeeded ? request.success : request.failure;
  const nested = operations.some(isTxn) ? decideNested(operations, keyspace, revision) : noPlans;
  return { succeeded, operations, nested };
}

function decideNested(operations: Plan["operations"], keyspace: Keyspace, revision: number): Plan["nested"] {
  return operations.map(({ request_txn: txn }) => (txn ? decide(txn, keyspace, revision) : null));
}

function isTxn(operation: wire.RequestOp): boolean {
  return operation.request_txn !== undefined;
}

/** The same for any txn, in steps. */
export function* planSteps(request: wire.TxnRequest, modules: TxnModules): Steps<Plan> {
  const { revision } = modules.keyspace;
  const plan = yield* decideSteps(request, modules.keyspace, revision);
  checkPlan(plan, modules, revision);
  return plan;
}

export function* decideSteps(request: wire.TxnRequest, keyspace: Keyspace, revision: number): Steps<Plan> {
  let succeeded = true;
  for (const [at, compare] of request.compare.entries()) {
    if (at > 0 && (readsRows(compare) || compare.range_end.length > 0)) {
      const checkState = keyspace.pins.sameState();
      yield;
      checkState();
    }
    succeeded =
      compare.range_end.length === 0
        ? holdsForKey(compare, keyspace, revision)
        : yield* holdsSteps(compare, keyspace, revision);
    if (!succeeded) break;
  }
  const operations = succeeded ? request.success : request.failure;
  const nested: (Plan | null)[] = [];
  for (const { request_txn: txn } of operations) {
    nested.push(txn ? yield* decideSteps(txn, keyspace, revision) : null);
  }
  return { succeeded, operations, nested };
}

/** All puts before all ranges: who refuses first is etcd's order. */
function checkPlan(plan: Plan, modules: TxnModules, present: number): void {
  checkPuts(plan, modules, null);
  checkRanges(plan, modules.keyspace, present);
}

/**
 * Everything from the key `deletedFrom` on is deleted before the plan runs. Returns the same for after it. The duplicate rule lets no
 * other delete come before a put of its keys.
 */
function checkPuts(
  { operations, nested }: Plan,
  modules: TxnModules,
  deletedFrom: string | null,
): string | null {
  for (let at = 0; at < operations.length; at++) {
    const { request_put: put, request_delete_range: remove } = operations[at]!;
    const child = nested.at(at);
    if (child) deletedFrom = checkPuts(child, modules, deletedFrom);
    else if (remove) {
      const { low, high } = intervalOf(remove.key, remove.range_end);
      if (high === null && (deletedFrom === null || low < deletedFrom)) deletedFrom = low;
    }
    if (child || !put) continue;
    // The other way round than for a put by itself, in etcd.
    checkPutKey(put, modules);
    // Here etcd panics: it finds out when it is too late to refuse.
    if (keepsSomething(put) && deletedFrom !== null && toLatin1(put.key) >= deletedFrom) {
      throw new KvError("kv.key-not-found");
    }
    checkPutLease(put, modules);
  }
  return deletedFrom;
}

function checkRanges({ operations, nested }: Plan, keyspace: Keyspace, present: number): void {
  for (let at = 0; at < operations.length; at++) {
    const { request_range: ranged } = operations[at]!;
    const child = nested.at(at);
    if (child) checkRanges(child, keyspace, present);
    else if (ranged) checkRevision(keyspace, ranged.revision, present);
  }
}

export function forEachOperation(plan: Plan, visit: (operation: wire.RequestOp) => void): void {
  plan.operations.forEach((operation, at) => {
    const nested = plan.nested[at];
    if (nested) forEachOperation(nested, visit);
    else visit(operation);
  });
}

/** A put may name a lease: it must exist. */
export function checkPutLease(request: wire.PutRequest, { leases }: TxnModules): void {
  if (request.lease !== 0n && leases.get(request.lease as LeaseId) === undefined)
    throw new KvError("kv.lease-not-found");
}

/** A put may keep something of its key: it must exist. */
export function checkPutKey(request: wire.PutRequest, { keyspace }: TxnModules): void {
  if (!keepsSomething(request)) return;
  if (keyspace.index.live(toLatin1(request.key)) === null) throw new KvError("kv.key-not-found");
}

function keepsSomething({ ignore_value, ignore_lease }: wire.PutRequest): boolean {
  return ignore_value || ignore_lease;
}

/** `rangeSteps` or `encodedRangeSteps`. */
export type ReadRange = typeof rangeSteps;

/** Answers a txn that only reads as of now, whatever is applied between its steps. Throws KvError. */
export function* readTxnSteps(
  request: wire.TxnRequest,
  modules: TxnModules,
  read: ReadRange,
): Steps<wire.TxnResponse> {
  const { keyspace } = modules;
  const present = keyspace.revision;
  const pin = keyspace.pin(present);
  try {
    const plan = yield* planSteps(request, modules);
    pin.check();
    return yield* readPlanSteps(plan, keyspace, present, read);
  } finally {
    pin.end();
  }
}

function* readPlanSteps(
  plan: Plan,
  keyspace: Keyspace,
  present: number,
  read: ReadRange,
): Steps<wire.TxnResponse> {
  const responses: wire.ResponseOp[] = [];
  // Ranges pin what they read one after the other, so the whole txn pins it for all of them.
  const pin = keyspace.pin(Math.max(keyspace.compactRevision, lowestRevision(plan, present)));
  try {
    for (const [at, { request_range: ranged }] of plan.operations.entries()) {
      // The range before it may have ended with a pause, while it sorted.
      pin.check();
      const response = emptyResponse();
      if (!ranged)
        response.response_txn = inner(yield* readPlanSteps(plan.nested[at]!, keyspace, present, read));
      else if (isSmall(ranged)) response.response_range = range(keyspace, ranged, present);
      else response.response_range = yield* read(keyspace, ranged, present);
      responses.push(response);
    }
  } finally {
    pin.end();
  }
  return { header: headerOf(present), succeeded: plan.succeeded, responses };
}

function lowestRevision(plan: Plan, present: number): number {
  return plan.operations.reduce((lowest, { request_range: ranged }, at) => {
    if (!ranged) return Math.min(lowest, lowestRevision(plan.nested[at]!, present));
    return ranged.revision > 0 ? Math.min(lowest, ranged.revision) : lowest;
  }, present);
}

/** The answer of a nested txn: of all inner headers only this one says nothing, in etcd. */
function inner(response: wire.TxnResponse): wire.TxnResponse {
  return { ...response, header: headerOf(0) };
}

function emptyResponse(): wire.ResponseOp {
  return {
    response_range: undefined,
    response_put: undefined,
    response_delete_range: undefined,
    response_txn: undefined,
  };
}

/** Runs only the writes of a plan, for a txn whose response no client waits for. Cannot fail. */
export function runWrites(plan: Plan, revision: Revision): void {
  for (let at = 0; at < plan.operations.length; at++) {
    const { kind, request_put: put, request_delete_range: remove } = plan.operations[at]!;
    if (kind === "request_put") revision.put(put);
    else if (kind === "request_delete_range") finish(revision.deleteSteps(remove));
    else if (kind === "request_txn") runWrites(plan.nested[at]!, revision);
  }
}

/** The same in steps. */
export function* runWriteSteps(plan: Plan, revision: Revision): Steps<void> {
  for (const [at, { kind, request_put: put, request_delete_range: remove }] of plan.operations.entries()) {
    if (kind === "request_put") revision.put(put);
    else if (kind === "request_delete_range") yield* revision.deleteSteps(remove);
    else if (kind === "request_txn") yield* runWriteSteps(plan.nested[at]!, revision);
  }
}

/** A placeholder for the response of such a txn. It records only which branches ran, for the metrics. */
export function branchesOf({ succeeded, nested }: Plan): wire.TxnResponse {
  return { header: undefined, succeeded, responses: nested.map(nestedBranches) };
}

function nestedBranches(plan: Plan | null): wire.ResponseOp {
  return { ...emptyResponse(), response_txn: plan ? branchesOf(plan) : undefined };
}

/** Runs a plan inside `revision`, at once. Cannot fail. */
export function run(plan: Plan, keyspace: Keyspace, revision: Revision): wire.TxnResponse {
  const responses = plan.operations.map((operation, at) => {
    const response = emptyResponse();
    const { kind, request_range: ranged, request_put: put, request_delete_range: remove } = operation;
    if (kind === "request_put") response.response_put = revision.put(put);
    else if (kind === "request_delete_range")
      response.response_delete_range = finish(revision.deleteSteps(remove));
    else if (kind === "request_range") response.response_range = range(keyspace, ranged, revision.revision);
    else response.response_txn = inner(run(plan.nested[at]!, keyspace, revision));
    return response;
  });
  return { header: headerOf(revision.revision), succeeded: plan.succeeded, responses };
}

/** The same in steps. */
export function* runSteps(plan: Plan, keyspace: Keyspace, revision: Revision): Steps<wire.TxnResponse> {
  const responses: wire.ResponseOp[] = [];
  for (const [at, operation] of plan.operations.entries()) {
    const response = emptyResponse();
    const { kind, request_range: ranged, request_put: put, request_delete_range: remove } = operation;
    if (kind === "request_put") response.response_put = revision.put(put);
    else if (kind === "request_delete_range")
      response.response_delete_range = yield* revision.deleteSteps(remove);
    else if (kind === "request_range")
      response.response_range = yield* rangeSteps(keyspace, ranged, revision.revision);
    else response.response_txn = inner(yield* runSteps(plan.nested[at]!, keyspace, revision));
    responses.push(response);
  }
  return { header: headerOf(revision.revision), succeeded: plan.succeeded, responses };
}
