/**
 * Limits what the comparisons of a writing txn read. Every member evaluates them, and applies nothing else meanwhile. The check precedes
 * the proposal, so members with and without it apply the same entries.
 */
import type { Steps } from "../../../base/steps.ts";
import { KvError } from "../errors.ts";
import { intervalOf } from "../interval.ts";
import type { Compare, TxnRequest } from "../wire/messages.ts";
import { readsRows } from "./compare.ts";
import { type KeyIndex, latest } from "./key-index.ts";

/** Besides the largest comparison, so that one comparison may always cover the whole store. */
const bytesMax = 256 * 1024 * 1024;
const keyBytes = 64;
const keysPerStep = 4096;
/** This many comparisons of single values stay within the limit at the default request size. */
const fewMax = 128;

/** Null if the txn cannot exceed the limit. The steps throw KvError `kv.too-many-operations`. */
export function compareCostSteps(index: KeyIndex, request: TxnRequest): Steps<void> | null {
  const compares = costlyCompares(request, []);
  if (compares.length <= 1) return null;
  if (compares.length <= fewMax && compares.every(({ range_end }) => range_end.length === 0)) return null;
  return checkSteps(index, compares);
}

function costlyCompares({ compare, success, failure }: TxnRequest, found: Compare[]): Compare[] {
  for (let at = 0; at < compare.length; at++) {
    if (compare[at]!.range_end.length > 0 || readsRows(compare[at]!)) found.push(compare[at]!);
  }
  addNested(success, found);
  addNested(failure, found);
  return found;
}

function addNested(branch: TxnRequest["success"], found: Compare[]): void {
  for (let at = 0; at < branch.length; at++) {
    const { request_txn } = branch[at]!;
    if (request_txn) costlyCompares(request_txn, found);
  }
}

function* checkSteps(index: KeyIndex, compares: readonly Compare[]): Steps<void> {
  let [total, largest] = [0, 0];
  for (const compare of compares) {
    const interval = intervalOf(compare.key, compare.range_end);
    let bytes = 0;
    for (let low: string | null = interval.low; low !== null; yield) {
      low = index.walkSome({ low, high: interval.high }, latest, keysPerStep, (_at, _name, valueBytes) => {
        bytes += keyBytes + (readsRows(compare) ? valueBytes : 0);
        return true;
      });
    }
    total += bytes;
    largest = Math.max(largest, bytes);
    if (total - largest > bytesMax) throw new KvError("kv.too-many-operations");
  }
}
