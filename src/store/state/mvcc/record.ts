/**
 * What the revision table stores for one change: etcd's KeyValue with four fields more, numbered far above those that a
 * client knows. A client skips unknown fields, so stored bytes can later be spliced into answers as they are.
 *
 * A tombstone is marked in the value and not, as in etcd, in the row key: history is read by (main, 0), (main, 1) ... and
 * one lookup per change must be enough. `last` ends that walk.
 */
import { assert } from "../../../base/assert.ts";
import { asBuffer, copyBytes, emptyBytes, fromLatin1 } from "../../../base/bytes.ts";
import type { KeyValue } from "../wire/messages.ts";
import { bool, bytes, type Infer, id64, int64, message, uint32 } from "../wire/protobuf.ts";
import { Writer } from "../wire/protobuf-writer.ts";
import { RowScan } from "./row-scan.ts";

export const StoredKeyValue = message({
  key: bytes(1),
  create_revision: int64(2),
  mod_revision: int64(3),
  version: int64(4),
  value: bytes(5),
  lease: id64(6),
  /** True for a deletion: key and mod_revision only. */
  tombstone: bool(100),
  /** True for the last change of its revision. */
  last: bool(101),
  /** What v2 shows of it (V2Mark): 0 where a put or a deletion of v3 says the same. */
  v2_created_index: int64(102),
  /** 0: the main revision. */
  v2_modified_index: int64(103),
  v2_action: uint32(104),
  v2_expires_ms: int64(105),
});

const tag = Object.fromEntries(
  Object.entries(StoredKeyValue.fields).map(([name, { number, wire }]) => [name, (number << 3) | wire]),
) as Readonly<Record<keyof Infer<typeof StoredKeyValue>, number>>;

/** What v2 knows of a change that v2 made, or its clock; v3's puts are `set` and its deletions `delete`. */
export interface V2Mark {
  /** Number of the action (v2/actions.ts). */
  readonly action: number;
  /** 0: that of the change. */
  readonly createdIndex: number;
  /** Wall clock, milliseconds since 1970; 0: stays. */
  readonly expiresMs: number;
}

/** One change in memory. `name` is the key as a latin1 string; `kv` is shared with answers and never altered. */
export interface Change {
  readonly name: string;
  readonly kv: KeyValue;
  readonly deleted: boolean;
  /** v2's index of this change (v2/event-log.ts). Of a key that v2 does not see, and of what went with its directory, it says nothing. */
  readonly index: number;
  readonly mark: V2Mark | null;
}

/** A deletion. Its key-value is made anew for who looks at it: most are only written down and forgotten. */
export class Deletion implements Change {
  readonly name: string;
  readonly index: number;
  readonly mark: V2Mark | null;
  readonly main: number;

  constructor(name: string, main: number, index: number, mark: V2Mark | null) {
    this.name = name;
    this.index = index;
    this.mark = mark;
    this.main = main;
  }

  get deleted(): true {
    return true;
  }

  get kv(): KeyValue {
    return {
      key: fromLatin1(this.name),
      create_revision: 0,
      mod_revision: this.main,
      version: 0,
      value: emptyBytes,
      lease: 0n,
    };
  }
}

/** A put. Its value stays in the log entry until the row is written, and its key-value is made on demand, as a deletion's is. */
export class Put implements Change {
  readonly name: string;
  readonly index: number;
  readonly mark: V2Mark | null;
  readonly main: number;
  readonly sub: number;
  /** Set by the key index. */
  created = 0;
  version = 0;
  lease = 0n;
  /** The value is `valueBytes` long, from `valueStart` of `buffer`. */
  buffer: Buffer = noBytes;
  valueStart = 0;
  valueBytes = 0;

  constructor(name: string, main: number, sub: number, index: number, mark: V2Mark | null) {
    this.name = name;
    this.index = index;
    this.mark = mark;
    this.main = main;
    this.sub = sub;
  }

  get deleted(): false {
    return false;
  }

  get kv(): KeyValue {
    return {
      key: fromLatin1(this.name),
      create_revision: this.created,
      mod_revision: this.main,
      version: this.version,
      value: this.buffer.subarray(this.valueStart, this.valueStart + this.valueBytes),
      lease: this.lease,
    };
  }

  setValue(bytes: Uint8Array, start = 0, length: number = bytes.length): void {
    this.buffer = asBuffer(bytes);
    this.valueStart = start;
    this.valueBytes = length;
  }
}

/** A change of the revision that is being made. */
export type NewChange = Put | Deletion;

const noBytes = asBuffer(emptyBytes);
/** Rows are written one after the other. */
const writer = new Writer();

export function encodeChange(change: Change, last: boolean): Buffer {
  const own = asNewChange(change);
  const valueAt = writeFields(own, last);
  const row = Buffer.allocUnsafe(writer.length + valueBytesOf(own));
  takeRow(own, valueAt, row, 0);
  return row;
}

/** Writes the row into `target`, and returns its end there. */
export function encodeChangeInto(change: NewChange, last: boolean, target: Buffer, at: number): number {
  return takeRow(change, writeFields(change, last), target, at);
}

/** The value's length. Unlike `change.kv`, this allocates nothing. */
export function valueBytesOf(change: Change): number {
  if (change.deleted) return 0;
  return change instanceof Put ? change.valueBytes : change.kv.value.length;
}

function asNewChange(change: Change): NewChange {
  if (change instanceof Put || change instanceof Deletion) return change;
  const { name, kv, index, mark } = change;
  if (change.deleted) return new Deletion(name, kv.mod_revision, index, mark);
  const put = new Put(name, kv.mod_revision, 0, index, mark);
  put.setValue(kv.value);
  return Object.assign(put, { created: kv.create_revision, version: kv.version, lease: kv.lease });
}

/** Copies the written fields into `target`, and the value straight from its buffer. Returns the end in `target`. */
function takeRow(change: NewChange, valueAt: number, target: Buffer, at: number): number {
  const valueBytes = valueBytesOf(change);
  const end = at + writer.length + valueBytes;
  assert(end <= target.length, "the target must have room for the row");
  copyBytes(writer.buffer, 0, valueAt, target, at);
  if (!change.deleted)
    copyBytes(change.buffer, change.valueStart, change.valueStart + valueBytes, target, at + valueAt);
  copyBytes(writer.buffer, valueAt, writer.length, target, at + valueAt + valueBytes);
  writer.reset();
  return end;
}

/** Writes all but the value's bytes, and returns their position. By hand, which needs no object for the row's fields. */
function writeFields(change: NewChange, last: boolean): number {
  const { name, main, deleted, index, mark } = change;
  writer.uint32(tag.key);
  writer.latin1(name);
  if (!deleted) counter(tag.create_revision, change.created);
  counter(tag.mod_revision, main);
  if (!deleted) counter(tag.version, change.version);
  counter(tag.value, valueBytesOf(change));
  const valueAt = writer.length;
  if (!deleted && change.lease !== 0n) {
    writer.uint32(tag.lease);
    writer.uint64(change.lease);
  }
  counter(tag.tombstone, deleted ? 1 : 0);
  counter(tag.last, last ? 1 : 0);
  if (!deleted && mark !== null) counter(tag.v2_created_index, mark.createdIndex);
  if (index !== main) counter(tag.v2_modified_index, index);
  if (mark !== null) counter(tag.v2_action, mark.action);
  if (!deleted && mark !== null) counter(tag.v2_expires_ms, mark.expiresMs);
  return valueAt;
}

/** Nothing for 0, as for every absent field. */
function counter(tag: number, value: number): void {
  if (value === 0) return;
  writer.uint32(tag);
  writer.int64(value);
}

/** What a range with `keys_only` gives: everything but the value. The key is copied, because a view would keep the whole row in memory. */
export function withoutValue(kv: KeyValue): KeyValue {
  return { ...kv, key: asBuffer(new Uint8Array(kv.key)), value: emptyBytes };
}

/** Each row is done with before the next one is looked at. */
const scan = new RowScan();

/**
 * Throws WireError if the row is damaged.
 */
export function decodeChange(row: Uint8Array, knownName?: string): { change: Change; last: boolean } {
  scan.scan(row);
  const { keyFrom, keyTo, valueFrom, valueTo, deleted } = scan;
  const kv: KeyValue = {
    key: row.subarray(keyFrom, keyTo),
    create_revision: scan.created,
    mod_revision: scan.modified,
    version: scan.version,
    value: valueFrom === valueTo ? emptyBytes : row.subarray(valueFrom, valueTo),
    lease: scan.lease,
  };
  const { isLast, createdIndex, index, action, expiresMs } = scan.own(row);
  const mark = action === 0 ? null : { action, createdIndex, expiresMs };
  const name = knownName ?? asBuffer(row).toString("latin1", keyFrom, keyTo);
  return { change: { name, kv, deleted, index: index || kv.mod_revision, mark }, last: isLast };
}
