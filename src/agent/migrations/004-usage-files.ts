/**
 * Moves the usage history of releases 0.3.0 and 0.4.0 into the files of version 2 (docs/internals/format-usage.md). The files are local,
 * so each host does this when it starts, and the store does not change.
 */
import { crc32c } from "../../base/crc32c.ts";

interface Layout {
  readonly minutes: number;
  readonly recordBytes: number;
}

const version1: Layout = { minutes: 1500, recordBytes: 44 };
const version2: Layout = { minutes: 10_200, recordBytes: 52 };
const checksumBytes = 4;

/** The name of the file that replaces this one. Null unless it has version 1. */
export function migratedName(name: string): string | null {
  return name === "host" || name.startsWith("service-") ? `v2-${name}` : null;
}

/** Returns `current`, which may be empty, with the records of `old`. Where both have one in the same place, the later minute stays. */
export function mergedHistory(old: Buffer, current: Buffer): Buffer {
  const merged = Buffer.alloc(version2.minutes * version2.recordBytes);
  let length = current.copy(merged);
  for (let index = 0; index < version1.minutes; index++) {
    const minute = minuteAt(old, index, version1);
    if (minute === null) continue;
    const place = minute % version2.minutes;
    if ((minuteAt(merged, place, version2) ?? -1) >= minute) continue;
    const record = recordAt(merged, place, version2);
    // The fields that version 1 lacks are unknown.
    for (let at = 0; at < record.length; at += 4) record.writeFloatLE(Number.NaN, at);
    recordAt(old, index, version1).subarray(0, -checksumBytes).copy(record);
    record.writeUInt32LE(checksumOf(record), record.length - checksumBytes);
    length = Math.max(length, (place + 1) * version2.recordBytes);
  }
  return merged.subarray(0, length);
}

function recordAt(ring: Buffer, index: number, { recordBytes }: Layout): Buffer {
  return ring.subarray(index * recordBytes, (index + 1) * recordBytes);
}

/** Null for a gap. */
function minuteAt(ring: Buffer, index: number, layout: Layout): number | null {
  const record = recordAt(ring, index, layout);
  if (record.length < layout.recordBytes) return null;
  const minute = record.readUInt32LE(0);
  const isWhole = record.readUInt32LE(record.length - checksumBytes) === checksumOf(record);
  return isWhole && minute % layout.minutes === index ? minute : null;
}

function checksumOf(record: Buffer): number {
  return crc32c(0, record.subarray(0, -checksumBytes));
}
