/**
 * leveldb's log files read for damage: its write log and its MANIFEST have one format. leveldb itself, opened as the `level`
 * package opens it, skips a damaged record of its write log and goes on with the next; a hole like that, in front of newer
 * rows and their applied index, nothing would ever fill again.
 *
 *     blocks of 32 KiB; in them records: u32 masked CRC-32C of type and data | u16 length | u8 type | data
 *     types: 1 whole, 2 first, 3 middle, 4 last part; a block's last bytes, fewer than 7, are zero
 */
import { crc32c } from "../../../host/crc32c.ts";

const blockBytes = 32 * 1024;
const headBytes = 7;

/** What a log file holds: its records up to `end`, and whether something intact stands behind that. */
export interface LogAudit {
  readonly records: Buffer[];
  /** Where the first record begins that is not whole, or the end of the file. */
  readonly end: number;
  /** True if what stands at `end` is a record that the file's end cuts, or nothing but zeros: how a crash leaves a file. */
  readonly torn: boolean;
  /** True if the bytes at `end` are no record although a record follows: they were whole once. */
  readonly hole: boolean;
}

export function auditLog(bytes: Buffer): LogAudit {
  const records: Buffer[] = [];
  let parts: Buffer[] = [];
  let end = 0;
  for (let at = 0; ; ) {
    const left = blockBytes - (at % blockBytes);
    if (left < headBytes) {
      at += left;
      continue;
    }
    const part = partAt(bytes, at);
    const fits = part !== null && (part.type === 1 || part.type === 2) === (parts.length === 0);
    if (!fits) {
      const torn = parts.length > 0 ? isTorn(bytes, at) : isTorn(bytes, end);
      return { records, end, torn, hole: at < bytes.length && intactBehind(bytes, at) };
    }
    parts.push(part.data);
    at += headBytes + part.data.length;
    if (part.type === 2 || part.type === 3) continue;
    records.push(parts.length === 1 ? parts[0]! : Buffer.concat(parts));
    parts = [];
    end = at;
  }
}

interface Part {
  readonly type: number;
  readonly data: Buffer;
}

function partAt(bytes: Buffer, at: number): Part | null {
  if (at + headBytes > bytes.length) return null;
  const length = bytes.readUInt16LE(at + 4);
  const type = bytes[at + 6]!;
  const room = blockBytes - (at % blockBytes) - headBytes;
  const end = at + headBytes + length;
  if (type < 1 || type > 4 || length > room || end > bytes.length) return null;
  if (unmasked(bytes.readUInt32LE(at)) !== crc32c(0, bytes.subarray(at + 6, end))) return null;
  return { type, data: bytes.subarray(at + headBytes, end) };
}

function isTorn(bytes: Buffer, at: number): boolean {
  if (at + headBytes > bytes.length) return true;
  if (at + headBytes + bytes.readUInt16LE(at + 4) > bytes.length) return true;
  return bytes.subarray(at).every((byte) => byte === 0);
}

/** Whether any record begins, whole, behind `from`: a write that was later than the damage, and synced after it. */
function intactBehind(bytes: Buffer, from: number): boolean {
  for (let at = from + 1; at + headBytes <= bytes.length; at++) {
    // A whole or a first part: the rest of a torn record proves nothing.
    const type = bytes[at + 6]!;
    if ((type === 1 || type === 2) && partAt(bytes, at) !== null) return true;
  }
  return false;
}

/** leveldb does not store a CRC as it is, so that the CRC of data that holds CRCs is still a good one. */
export function unmasked(masked: number): number {
  const rotated = (masked - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}
