/**
 * The conditions of a txn (etcd.md 4.5), as of one revision. Version and revisions come from the key index; a comparison of values
 * or leases reads the key's row.
 */
import { compareBytes, emptyBytes, toLatin1 } from "../../../base/bytes.ts";
import type { Steps } from "../../../base/steps.ts";
import { intervalOf } from "../interval.ts";
import { type Compare, CompareResult, CompareTarget } from "../wire/messages.ts";
import type { Live } from "./key-index.ts";
import type { Keyspace } from "./keyspace.ts";

/** Keys compared between two yields: each may cost a read of its row. */
const keysPerStep = 128;
const bytesPerStep = 1024 * 1024;

/** Whether the condition needs the row of each key, and not only the key index. */
export function readsRows({ target }: Compare): boolean {
  return target === CompareTarget.VALUE || target === CompareTarget.LEASE;
}

/** Whether the condition on one key held at `revision`. */
export function holdsForKey(compare: Compare, keyspace: Keyspace, revision: number): boolean {
  return holds(compare, keyspace.index.at(toLatin1(compare.key), revision), keyspace);
}

/** The same for every key of an interval; the revision is pinned. */
export function* holdsSteps(compare: Compare, keyspace: Keyspace, revision: number): Steps<boolean> {
  const interval = intervalOf(compare.key, compare.range_end);
  const checkState = keyspace.pins.sameState();
  let any = false;
  let all = true;
  let bytes = 0;
  const visit = (live: Live, _name: string, valueBytes: number): boolean => {
    any = true;
    all = holds(compare, live, keyspace);
    if (readsRows(compare)) bytes += valueBytes;
    return all && bytes < bytesPerStep;
  };
  for (let low: string | null = interval.low; ; bytes = 0) {
    low = keyspace.index.walkSome({ low, high: interval.high }, revision, keysPerStep, visit);
    if (low === null || !all) break;
    yield;
    checkState();
  }
  // An interval without keys is like a missing key.
  return any ? all : holds(compare, null, keyspace);
}

/** For one key; null if it does not exist. */
function holds(compare: Compare, live: Live | null, keyspace: Keyspace): boolean {
  switch (compare.target) {
    case CompareTarget.VERSION:
      return satisfies(compare.result, order(live?.version ?? 0, compare.version ?? 0));
    case CompareTarget.CREATE:
      return satisfies(compare.result, order(live?.created ?? 0, compare.create_revision ?? 0));
    case CompareTarget.MOD:
      return satisfies(compare.result, order(live?.main ?? 0, compare.mod_revision ?? 0));
    case CompareTarget.LEASE:
      return satisfies(
        compare.result,
        order(live === null ? 0n : keyspace.read(live.main, live.sub).kv.lease, compare.lease ?? 0n),
      );
    case CompareTarget.VALUE: {
      if (live === null) return false;
      const { value } = keyspace.read(live.main, live.sub).kv;
      return satisfies(compare.result, compareBytes(value, compare.value ?? emptyBytes));
    }
    default:
      // A target of a later protocol: comparing nothing with nothing, which is what etcd does.
      return satisfies(compare.result, 0);
  }
}

function order<Value extends number | bigint>(left: Value, right: Value): number {
  return left < right ? -1 : left > right ? 1 : 0;
}

function satisfies(result: number, order: number): boolean {
  switch (result) {
    case CompareResult.EQUAL:
      return order === 0;
    case CompareResult.GREATER:
      return order > 0;
    case CompareResult.LESS:
      return order < 0;
    case CompareResult.NOT_EQUAL:
      return order !== 0;
    default:
      return true;
  }
}
