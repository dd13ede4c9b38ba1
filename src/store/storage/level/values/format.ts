/**
 * Value files and the rows that refer to them (docs/internals/format-database.md).
 *
 *     record in a value file   u32 CRC-32C of the rest | u32 value length | u8 key length | key | value
 *     pointer in LevelDB       u8 0 | u32 file | u32 offset | u32 record length | brief row
 *     file row in LevelDB      key: u8 0 | u32 file, big-endian      value: u32 length | u32 live bytes
 */
import { asBuffer } from "../../../../base/bytes.ts";
import { crc32c } from "../../../../host/crc32c.ts";
import type { RowScan } from "../../../state/mvcc/row-scan.ts";
import { Table } from "../../../state/tables.ts";

/** Shorter rows stay in LevelDB: their pointer and the extra read would cost more than they save. */
const largeRowBytesMin = 1024;
const recordHeadBytes = 9;
const keyBytesMax = 255;
/** Bytes of a pointer in front of its brief row. */
export const pointerBytes = 13;

/** The position of a record. */
export interface Pointer {
  readonly file: number;
  readonly offset: number;
  readonly length: number;
}

/** A value file as of the last batch. */
export interface ValueFile {
  readonly number: number;
  /** Bytes beyond this were left by a crash and are never read. */
  length: number;
  /** Bytes of the records that a row points to. */
  live: number;
}

/** Only rows of the revision table are stored in value files. */
export function canPoint(key: Uint8Array): boolean {
  return key[0] === Table.revision && key.length <= keyBytesMax;
}

/** A stored change is a protobuf message, and none of those begins with a zero byte. */
export function isPointer(key: Uint8Array, row: Uint8Array): boolean {
  return row[0] === 0 && canPoint(key);
}

/** A pointer with its brief row (packed-rows.ts) and without a position yet, or null if the row stays in LevelDB. */
export function pointerFor(row: Uint8Array, scan: RowScan): Buffer | null {
  if (row.length < largeRowBytesMin && row[0] !== 0) return null;
  try {
    scan.scan(row);
  } catch {
    // Not a change: it has no brief row, and the store reports it when it loads.
    return Buffer.alloc(pointerBytes);
  }
  const { valueFrom, valueTo, valueBytes } = scan;
  if (2 * valueBytes < row.length) return null;
  const pointer = Buffer.allocUnsafe(pointerBytes + row.length - valueBytes);
  let end = pointerBytes;
  for (let at = 0; at < valueFrom; at++) pointer[end++] = row[at]!;
  for (let at = valueTo; at < row.length; at++) pointer[end++] = row[at]!;
  return pointer;
}

export function writePointer(into: Buffer, { file, offset, length }: Pointer): void {
  into[0] = 0;
  into.writeUInt32LE(file, 1);
  into.writeUInt32LE(offset, 5);
  into.writeUInt32LE(length, 9);
}

export function readPointer(row: Uint8Array): Pointer {
  const bytes = asBuffer(row);
  return { file: bytes.readUInt32LE(1), offset: bytes.readUInt32LE(5), length: bytes.readUInt32LE(9) };
}

/** The bytes of a record in front of its value. */
export function recordHead(key: Uint8Array, value: Uint8Array): Buffer {
  const head = Buffer.allocUnsafe(recordHeadBytes + key.length);
  head.writeUInt32LE(value.length, 4);
  head[8] = key.length;
  head.set(key, recordHeadBytes);
  head.writeUInt32LE(crc32c(crc32c(0, head, 4), value), 0);
  return head;
}

/** The length of the record at `at`, or of its fixed fields if `bytes` ends within them. */
export function recordLength(bytes: Buffer, at: number): number {
  if (at + recordHeadBytes > bytes.length) return recordHeadBytes;
  return recordHeadBytes + bytes[at + 8]! + bytes.readUInt32LE(at + 4);
}

export function isIntact(record: Buffer): boolean {
  return recordLength(record, 0) === record.length && record.readUInt32LE(0) === crc32c(0, record, 4);
}

export function recordKey(record: Buffer): Buffer {
  return record.subarray(recordHeadBytes, recordHeadBytes + record[8]!);
}

/** The value of a record, or null if it is damaged or belongs to another key. */
export function recordValue(record: Buffer, key: Uint8Array): Buffer | null {
  if (!isIntact(record) || record[8] !== key.length) return null;
  for (let at = 0; at < key.length; at++) if (record[recordHeadBytes + at] !== key[at]) return null;
  return record.subarray(recordHeadBytes + key.length);
}

/** File rows follow the meta row and precede the rows of the store. */
export const fileRowRange = { gt: Buffer.from([0]), lt: Buffer.from([1]) };

export function fileRowKey(number: number): Buffer {
  const key = Buffer.alloc(5);
  key.writeUInt32BE(number, 1);
  return key;
}

export function encodeFileRow({ length, live }: ValueFile): Buffer {
  const row = Buffer.alloc(8);
  row.writeUInt32LE(length, 0);
  row.writeUInt32LE(live, 4);
  return row;
}

export function decodeFileRow(key: Uint8Array, row: Uint8Array): ValueFile {
  const bytes = asBuffer(row);
  return {
    number: asBuffer(key).readUInt32BE(1),
    length: bytes.readUInt32LE(0),
    live: bytes.readUInt32LE(4),
  };
}

export function fileName(number: number): string {
  return `${String(number).padStart(6, "0")}.values`;
}

/** Null for the name of any other file. */
export function fileNumber(name: string): number | null {
  return /^\d{6,10}\.values$/.test(name) ? Number.parseInt(name, 10) : null;
}
