/**
 * Reads a row of the revision table (record.ts) without making objects of it: where its parts are, and the numbers that the
 * key index wants. A range of a hundred thousand keys copies bytes from rows into its answer, and a start reads every row
 * there is; both would spend most of their time on messages that nobody looks at.
 *
 * The fields of a client's KeyValue are numbered below 16 and come first, in ascending order, so the row up to the first of
 * our own fields is, byte for byte, the KeyValue as etcd encodes it.
 */
import { WireError } from "../wire/protobuf-reader.ts";

/** Fields with numbers from 16 on have tags of two bytes: the first of those has this bit. */
const longTag = 0x80;
/** Tags of KeyValue's fields, and of the tombstone mark (field 100), of which the second byte is 6. */
const tag = { key: 0x0a, created: 0x10, mod: 0x18, version: 0x20, value: 0x2a, lease: 0x30 } as const;
/** All of our own fields are varints. */
const field = { last: 101, createdIndex: 102, modifiedIndex: 103, action: 104, expiresMs: 105 } as const;
const tombstoneTag = [0xa0, 0x06] as const;

export interface OwnFields {
  readonly isLast: boolean;
  readonly createdIndex: number;
  /** v2's index of the change; 0: the main revision. */
  readonly index: number;
  readonly action: number;
  readonly expiresMs: number;
}

/** Use: `scan` a row, then read the fields; they stand until the next scan. */
export class RowScan {
  row: Uint8Array = new Uint8Array(0);
  keyFrom = 0;
  keyTo = 0;
  /** Where the value's field begins, with its tag, and where its bytes begin and end. Equal where there is no value. */
  valueField = 0;
  valueFrom = 0;
  valueTo = 0;
  created = 0;
  /** The main revision. */
  modified = 0;
  version = 0;
  /** Whether the row names a lease. */
  hasLease = false;
  private leaseAt = 0;
  /** End of what belongs to a client's KeyValue. */
  kvEnd = 0;
  deleted = false;
  private at = 0;

  get valueBytes(): number {
    return this.valueTo - this.valueFrom;
  }

  /** The lease that the row names, or 0. */
  get lease(): bigint {
    let lease = 0n;
    if (!this.hasLease) return lease;
    for (let at = this.leaseAt, shift = 0n; ; at++, shift += 7n) {
      const byte = this.row[at]!;
      lease |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asIntN(64, lease);
    }
  }

  /**
   * Throws WireError if the row is not one. A brief row is one from which the value's bytes were cut, but not their number: of what
   * stands here, only `valueFrom` and `valueTo` are then no places in it.
   */
  scan(row: Uint8Array, isBrief = false): void {
    this.row = row;
    this.at = 0;
    this.keyFrom = this.keyTo = 0;
    this.valueField = this.valueFrom = this.valueTo = 0;
    this.created = this.modified = this.version = 0;
    this.hasLease = false;
    while (this.at < row.length && row[this.at]! < longTag) this.field(row, isBrief);
    this.kvEnd = this.at;
    if (this.valueTo === 0) this.valueField = this.valueFrom = this.valueTo = this.kvEnd;
    this.deleted = row[this.at] === tombstoneTag[0] && row[this.at + 1] === tombstoneTag[1];
  }

  /** Our own fields of the scanned row (record.ts); 0 where it has none. */
  own(row: Uint8Array): OwnFields {
    let [last, createdIndex, index, action, expiresMs] = [0, 0, 0, 0, 0];
    for (this.at = this.kvEnd; this.at < row.length; ) {
      const number = this.varint() >>> 3;
      const value = this.varint();
      if (number === field.last) last = value;
      else if (number === field.createdIndex) createdIndex = value;
      else if (number === field.modifiedIndex) index = value;
      else if (number === field.action) action = value;
      else if (number === field.expiresMs) expiresMs = value;
    }
    return { isLast: last !== 0, createdIndex, index, action, expiresMs };
  }

  private field(row: Uint8Array, isBrief: boolean): void {
    const start = this.at++;
    switch (row[start]) {
      case tag.key:
        this.keyTo = this.bytesEnd();
        this.keyFrom = this.from;
        break;
      case tag.created:
        this.created = this.varint();
        break;
      case tag.mod:
        this.modified = this.varint();
        break;
      case tag.version:
        this.version = this.varint();
        break;
      case tag.value:
        this.valueField = start;
        this.valueTo = this.bytesEnd(isBrief);
        this.valueFrom = this.from;
        if (isBrief) this.at = this.from;
        break;
      case tag.lease:
        this.hasLease = true;
        this.leaseAt = this.at;
        this.skipVarint();
        break;
      default:
        throw new WireError(`unexpected tag ${row[start]} in a stored change`, start);
    }
  }

  private from = 0;

  /** Steps over a length and its bytes; `#from` is where they begin. */
  private bytesEnd(isCut = false): number {
    const length = this.varint();
    this.from = this.at;
    this.at += length;
    if (this.at > this.row.length && !isCut) throw new WireError("length exceeds the row", this.from);
    return this.at;
  }

  /** A counter or a length: far below 2^53. */
  private varint(): number {
    let result = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.row[this.at++];
      if (byte === undefined || scale > 2 ** 49) throw new WireError("truncated or overlong varint", this.at);
      result += (byte & 0x7f) * scale;
      if (byte < 0x80) return result;
    }
  }

  private skipVarint(): void {
    while ((this.row[this.at++] ?? 0) >= 0x80);
    if (this.at > this.row.length) throw new WireError("truncated varint", this.at);
  }
}
