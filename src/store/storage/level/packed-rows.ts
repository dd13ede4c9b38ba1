/**
 * Rows as the audit finds them in the files of a database, many in few arrays, so that a thread can hand them over and a start need not
 * read all of it again through level. Of a change of a key, the value's bytes are left out: a start does not look at them, and
 * they are nearly all there is (store/state/mvcc/row-scan.ts reads such brief rows).
 *
 *     bytes  key row key row ...      ends  end of key, end of row, end of key ...      marks  2 * sequence, and 1 more for a put
 */
import { RowScan } from "../../state/mvcc/row-scan.ts";
import { Table } from "../../state/tables.ts";
import { isPointer, pointerBytes } from "./values/format.ts";
import { VarintReader } from "./varint-reader.ts";

/** Of one table, or of all write logs: by key, each key once, with what it was last there. */
export interface PackedRows {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly ends: Uint32Array<ArrayBuffer>;
  readonly marks: Float64Array<ArrayBuffer>;
}

/** Behind each key in a table: its sequence and, in the lowest byte, whether it is a put. */
const trailerBytes = 8;

/** Packs the rows of one table after the other. */
export class RowPacker {
  private readonly scan = new RowScan();
  private bytes = Buffer.allocUnsafeSlow(256 * 1024);
  private ends = new Uint32Array(4096);
  private marks = new Float64Array(2048);
  private length = 0;
  private rows = 0;
  /** The last entry's key, with its trailer: what follows says only how it differs. */
  private key = Buffer.allocUnsafeSlow(256);
  private keyBytes = 0;
  private failed = false;

  /** Something is not what this release writes: only level can read the table. */
  fail(): void {
    this.failed = true;
  }

  /** The rows of a block of the table, which has passed its checksum. */
  addBlock(block: Buffer): void {
    const end = block.length - 4 - 4 * block.readUInt32LE(block.length - 4);
    const reader = new VarintReader(block);
    while (reader.at < end && !this.failed) {
      const shared = reader.number();
      const own = reader.number();
      const valueBytes = reader.number();
      if (!(reader.at + own + valueBytes <= end && shared <= this.keyBytes)) {
        this.fail();
        return;
      }
      const isNew = this.nextKey(block, reader.at, { shared, own });
      const from = reader.at + own;
      reader.at = from + valueBytes;
      // Of several rows of one key the newest comes first.
      if (!isNew) continue;
      const at = this.keyBytes - trailerBytes;
      const sequence = this.key.readUInt32LE(at + 1) + this.key.readUIntLE(at + 5, 3) * 2 ** 32;
      const isPut = this.key[at] === 1;
      this.add(this.key.subarray(0, at), sequence, isPut ? block.subarray(from, reader.at) : null);
    }
  }

  /** One row; null if it was deleted. */
  add(key: Uint8Array, sequence: number, row: Uint8Array | null): void {
    this.reserve(key.length + (row?.length ?? 0));
    this.put(key);
    this.ends[2 * this.rows] = this.length;
    if (row !== null && isPointer(key, row)) this.putPointed(row);
    else if (row !== null && key[0] === Table.revision) this.putBrief(row);
    else if (row !== null) this.put(row);
    this.ends[2 * this.rows + 1] = this.length;
    this.marks[this.rows] = 2 * sequence + (row === null ? 0 : 1);
    this.rows += 1;
  }

  /** What was added since the last call, or null if it is not whole. */
  take(): PackedRows | null {
    const rows = this.failed
      ? null
      : {
          bytes: new Uint8Array(this.bytes.subarray(0, this.length)),
          ends: this.ends.slice(0, 2 * this.rows),
          marks: this.marks.slice(0, this.rows),
        };
    this.length = this.rows = this.keyBytes = 0;
    this.failed = false;
    return rows;
  }

  /** False if it is the former key once more. */
  private nextKey(block: Buffer, from: number, { shared, own }: { shared: number; own: number }): boolean {
    const length = shared + own;
    if (length > this.key.length) this.key = grown(this.key, length);
    const key = this.key;
    const end = length - trailerBytes;
    let isNew = length !== this.keyBytes;
    for (let at = shared, i = from; at < length; at++, i++) {
      if (at < end && key[at] !== block[i]) isNew = true;
      key[at] = block[i]!;
    }
    this.keyBytes = length;
    return isNew;
  }

  /** A pointer carries the brief row, unless the value is not a change. */
  private putPointed(pointer: Uint8Array): void {
    if (pointer.length > pointerBytes) this.put(pointer, pointerBytes);
    else this.fail();
  }

  private putBrief(row: Uint8Array): void {
    const scan = this.scan;
    try {
      scan.scan(row);
    } catch {
      // Level gives it to the store, which says what is wrong with it.
      this.fail();
      return;
    }
    this.put(row, 0, scan.valueFrom);
    this.put(row, scan.valueTo);
  }

  /** Byte by byte: nearly always a few. */
  private put(bytes: Uint8Array, from = 0, to = bytes.length): void {
    const into = this.bytes;
    let end = this.length;
    for (let at = from; at < to; at++) into[end++] = bytes[at]!;
    this.length = end;
  }

  private reserve(bytes: number): void {
    if (this.length + bytes > this.bytes.length) this.bytes = grown(this.bytes, this.length + bytes);
    if (this.rows < this.marks.length) return;
    const [ends, marks] = [this.ends, this.marks];
    this.ends = new Uint32Array(2 * ends.length);
    this.ends.set(ends);
    this.marks = new Float64Array(2 * marks.length);
    this.marks.set(marks);
  }
}

function grown(buffer: Buffer, length: number): Buffer<ArrayBuffer> {
  const larger = Buffer.allocUnsafeSlow(Math.max(length, 2 * buffer.length));
  larger.set(buffer);
  return larger;
}
