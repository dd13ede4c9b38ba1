/**
 * The way back from an etcd database file: its buckets as rows of ours (buckets.ts is the way out). Keys with their history,
 * leases, users and roles stay; members, removed members and alarms are of the cluster that was, and the log's counters start
 * anew (etcd.md 17.7).
 */

import { emptyBytes, utf8 } from "../../../base/bytes.ts";
import { AuthRow } from "../auth/auth-table.ts";
import { RowError } from "../errors.ts";
import { LeaseRecord } from "../lease/lease-table.ts";
import { CompactionRecord } from "../mvcc/compaction.ts";
import { StoredKeyValue } from "../mvcc/record.ts";
import { RowScan } from "../mvcc/row-scan.ts";
import { idKey, metaKey, revisionKey, rowKey, Table } from "../tables.ts";
import type { EtcdEntry } from "./buckets.ts";
import { EtcdLease } from "./buckets.ts";

export type RestoredRow = [key: Uint8Array, value: Uint8Array];

/** The entries of a bucket in key order; none if the file has no such bucket. */
export type ReadBucket = (name: string) => Iterable<EtcdEntry>;

export interface RestoreBump {
  /** Added to the newest revision; everything older counts as compacted, so that nobody's cache is taken for fresh. 0: nothing. */
  readonly revisions: number;
}

const revisionBytes = 17;
const tombstoneMark = 0x74;
const lastMark = StoredKeyValue.encode({ last: true });

/** All rows but those of members, in no order. Throws RowError or WireError for what is no database of etcd's. */
export function* restoredRows(read: ReadBucket, bump: RestoreBump): Generator<RestoredRow, void, undefined> {
  const compacted = { scheduled: 0, finished: 0 };
  for (const [key, value] of read("meta")) {
    const name = utf8.decode(key);
    if (name === "scheduledCompactRev") compacted.scheduled = revisionIn(value).main;
    if (name === "finishedCompactRev") compacted.finished = revisionIn(value).main;
  }
  compacted.scheduled = Math.max(compacted.scheduled, compacted.finished);
  let newest = Math.max(1, compacted.scheduled);
  for (const { main, row } of changes(read("key"), compacted.scheduled)) {
    newest = Math.max(newest, main);
    yield row;
  }
  if (bump.revisions > 0) compacted.scheduled = newest + bump.revisions;
  if (compacted.scheduled > 0) yield [metaKey("compaction"), CompactionRecord.encode(compacted)];
  for (const [, value] of read("lease")) yield leaseRow(value);
  yield* authRows(read);
}

/** Revision of an etcd key of the bucket `key`, or of a value in `meta`. Throws RowError. */
export function revisionIn(key: Uint8Array): { readonly main: number; readonly sub: number } {
  const view = new DataView(key.buffer, key.byteOffset, key.byteLength);
  if (key.length < revisionBytes) throw new RowError(Buffer.from(key).toString("hex"), "invalid revision");
  const [main, sub] = [Number(view.getBigUint64(0)), Number(view.getBigUint64(9))];
  if (Number.isSafeInteger(main) && Number.isSafeInteger(sub)) return { main, sub };
  throw new RowError(Buffer.from(key).toString("hex"), "invalid revision");
}

interface RestoredChange {
  readonly main: number;
  readonly row: RestoredRow;
}

/**
 * History, each change knowing whether it is the last of its revision. Where a compaction stopped, etcd drops the deletions of that
 * very revision and we read it without a gap: there the changes that are left are counted anew.
 *
 *     compacted at 7    7_0 put a, 7_1 (deletion, dropped), 7_2 put c    ->    7/0 a, 7/1 c last
 */
function* changes(entries: Iterable<EtcdEntry>, compacted: number): Generator<RestoredChange> {
  const scan = new RowScan();
  let held: { main: number; sub: number; key: Uint8Array; value: Uint8Array } | null = null;
  for (const [key, value] of entries) {
    const { main, sub } = revisionIn(key);
    if (held !== null) yield changeOf(held, main !== held.main, scan);
    const again: number = held !== null && held.main === main ? held.sub + 1 : 0;
    held = { main, sub: main === compacted ? again : sub, key, value };
  }
  if (held !== null) yield changeOf(held, true, scan);
}

/** Ours of a change are etcd's bytes with fields behind them (mvcc/record.ts), so those are looked over and not made anew. */
function changeOf(
  { main, sub, key, value }: { main: number; sub: number; key: Uint8Array; value: Uint8Array },
  last: boolean,
  scan: RowScan,
): RestoredChange {
  scan.scan(value);
  if (scan.kvEnd !== value.length)
    throw new RowError(Buffer.from(key).toString("hex"), "invalid key-value record");
  const isDeletion = key.length > revisionBytes && key[revisionBytes] === tombstoneMark;
  if (!isDeletion)
    return { main, row: [revisionKey(main, sub), last ? Buffer.concat([value, lastMark]) : value] };
  const name = value.subarray(scan.keyFrom, scan.keyTo);
  const stored = StoredKeyValue.encode({ key: name, mod_revision: main, tombstone: true, last });
  return { main, row: [revisionKey(main, sub), stored] };
}

function leaseRow(value: Uint8Array): RestoredRow {
  const { ID, TTL, RemainingTTL } = EtcdLease.decode(value);
  return [idKey(Table.lease, ID), LeaseRecord.encode({ ID, TTL, remaining_ms: RemainingTTL * 1000 })];
}

function* authRows(read: ReadBucket): Generator<RestoredRow> {
  let enabled = false;
  let revision = 0;
  for (const [key, value] of read("auth")) {
    const name = utf8.decode(key);
    if (name === "authEnabled") enabled = value[0] === 1;
    if (name === "authRevision") revision = counterIn(value);
  }
  if (revision > 0) yield [rowKey(Table.auth, emptyBytes), AuthRow.encode({ enabled, revision })];
  for (const [key, value] of read("authUsers")) yield [rowKey(Table.authUser, key), value];
  for (const [key, value] of read("authRoles")) yield [rowKey(Table.authRole, key), value];
}

function counterIn(value: Uint8Array): number {
  const view = new DataView(value.buffer, value.byteOffset, value.byteLength);
  const number = value.length === 8 ? Number(view.getBigUint64(0)) : Number.NaN;
  if (Number.isSafeInteger(number)) return number;
  throw new RowError(Buffer.from(value).toString("hex"), "invalid counter");
}
