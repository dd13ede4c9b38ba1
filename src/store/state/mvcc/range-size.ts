/**
 * The memory that the response to a request will take, estimated from the key index without reading a value. The estimate is not
 * pinned to a revision: writes between its steps make it inexact, which is harmless.
 */
import { toLatin1 } from "../../../base/bytes.ts";
import type { Steps } from "../../../base/steps.ts";
import { contains, type Interval, intervalOf } from "../interval.ts";
import { below } from "../v2/paths.ts";
import { RangeRequest, SortTarget, type TxnRequest } from "../wire/messages.ts";
import { type KeyIndex, latest } from "./key-index.ts";
import { isNatural, isWanted } from "./range-order.ts";
import { revisionOf } from "./range-walk.ts";

/** How many times a response holds each byte, and what it spends on each key besides. */
export interface ResponseForm {
  readonly copies: number;
  readonly keyBytes: number;
}

export const encodedForm: ResponseForm = { copies: 1, keyBytes: 32 };
/** Decoded key-values, and then their encoding. */
export const decodedForm: ResponseForm = { copies: 2, keyBytes: 400 };

const keysPerStep = 4096;
/** A key that waits to be sorted. */
const candidateBytes = 80;

/** Of a single key. */
export function keySize(index: KeyIndex, key: Uint8Array, revision: number = latest): number {
  return key.length + index.valueBytes(toLatin1(key), revision);
}

export function* rangeSizeSteps(index: KeyIndex, request: RangeRequest, form: ResponseForm): Steps<number> {
  if (request.count_only) return 0;
  const revision = revisionOf(request, latest);
  if (request.range_end.length === 0) return form.copies * keySize(index, request.key, revision);
  const limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
  const isSorted = !isNatural(request);
  let [keys, sum, largest, sorting] = [0, 0, 0, 0];
  let rest: Interval | null = intervalOf(request.key, request.range_end);
  for (;;) {
    const low: string | null = index.walkSome(rest, revision, keysPerStep, (at, name, valueBytes) => {
      if (isSorted && !isWanted(request, at.main, at.created)) return true;
      const bytes = form.keyBytes + form.copies * (name.length + (request.keys_only ? 0 : valueBytes));
      sum += bytes;
      largest = Math.max(largest, bytes);
      if (isSorted) sorting += candidateBytes + (request.sort_target === SortTarget.VALUE ? valueBytes : 0);
      return ++keys < limit || isSorted;
    });
    if (low === null || (keys >= limit && !isSorted))
      return sorting + Math.min(sum, largest * Math.min(keys, limit));
    rest = { low, high: rest.high };
    yield;
  }
}

/** Of the previous key-values that a write returns. */
export function previousSizeSteps(index: KeyIndex, key: Uint8Array, range_end?: Uint8Array): Steps<number> {
  return rangeSizeSteps(index, RangeRequest.create(range_end ? { key, range_end } : { key }), decodedForm);
}

/** False if the response has no key-values in it, whichever branch is taken. */
export function returnsKeys({ success, failure }: TxnRequest): boolean {
  return success.some(returnsAny) || failure.some(returnsAny);
}

function returnsAny(operation: TxnRequest["success"][number]): boolean {
  const { request_range, request_put, request_delete_range, request_txn } = operation;
  if (request_txn) return returnsKeys(request_txn);
  return request_range !== undefined || (request_put ?? request_delete_range)?.prev_kv === true;
}

/** Of the larger branch. */
export function txnSizeSteps(index: KeyIndex, request: TxnRequest): Steps<number> {
  return branchSizeSteps(index, request, putsOf(request));
}

/** What a range in the same txn may return, although the index does not have it yet. */
type Puts = readonly { readonly name: string; readonly bytes: number }[];

function putsOf({ success, failure }: TxnRequest): Puts {
  return [...success, ...failure].flatMap(({ request_put: put, request_txn: nested }) => {
    if (!put) return nested ? putsOf(nested) : [];
    const bytes = decodedForm.keyBytes + decodedForm.copies * (put.key.length + put.value.length);
    return [{ name: toLatin1(put.key), bytes }];
  });
}

function sizeWithin(puts: Puts, { key, range_end, count_only }: RangeRequest): number {
  if (count_only || puts.length === 0) return 0;
  const interval = intervalOf(key, range_end);
  return puts.reduce((sum, { name, bytes }) => (contains(interval, name) ? sum + bytes : sum), 0);
}

function* branchSizeSteps(index: KeyIndex, { success, failure }: TxnRequest, puts: Puts): Steps<number> {
  let larger = 0;
  for (const branch of [success, failure]) {
    let sum = 0;
    for (const {
      request_range: range,
      request_put: put,
      request_delete_range: remove,
      request_txn,
    } of branch) {
      if (range) sum += sizeWithin(puts, range) + (yield* rangeSizeSteps(index, range, decodedForm));
      else if (put?.prev_kv) sum += decodedForm.copies * keySize(index, put.key);
      else if (remove?.prev_kv) sum += yield* previousSizeSteps(index, remove.key, remove.range_end);
      else if (request_txn) sum += yield* branchSizeSteps(index, request_txn, puts);
      if ((range ?? remove)?.range_end.length) yield;
    }
    larger = Math.max(larger, sum);
  }
  return larger;
}

/** Of a v2 directory. Its nodes are encoded while they are sent, so values are held once. */
export function* directorySizeSteps(index: KeyIndex, directory: string, recursive: boolean): Steps<number> {
  const { low: prefix, high } = below(directory);
  let sum = 0;
  for (let [low, visited]: [string | null, number] = [prefix, 0]; low !== null; ) {
    let behindChild: string | null = null;
    const resume: string | null = index.walkSome(
      { low, high },
      latest,
      keysPerStep,
      (_at, name, valueBytes) => {
        const end = recursive ? -1 : name.indexOf("/", prefix.length);
        if (end >= 0) behindChild = below(name.slice(0, end)).high;
        sum += decodedForm.keyBytes + name.length + (end < 0 ? valueBytes : 0);
        visited++;
        return end < 0;
      },
    );
    low = behindChild ?? resume;
    if (behindChild !== null && visited < keysPerStep / 8) continue;
    visited = 0;
    if (low !== null) yield;
  }
  return sum;
}
