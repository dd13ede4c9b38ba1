/**
 * The last stream that a standby has acknowledged before applying it. The file is overwritten in place, so a write costs one flush:
 *
 *     bytes 0-31     the SHA-256 hash of the rest, up to the end of the stream
 *     bytes 32-35    the length of the stream, big-endian
 *     bytes 36-67    the snapshot's name, padded with spaces
 *     from byte 68   the btrfs send stream
 */
import { createHash } from "node:crypto";
import { constants } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { dirname } from "node:path";
import { unlessMissing } from "../../../../../base/errors.ts";
import { syncDirectory } from "../../../../../host/sync-directory.ts";
import { isSnapshotName } from "../../../../replicas/driver/core/pool-layout.ts";

export interface JournalEntry {
  readonly snapshot: string;
  readonly stream: Buffer;
}

const offsets = { length: 32, name: 36, stream: 68 } as const;

/** Resolves when the entry is durable. `isFirst`: the file's name may not be durable yet. */
export async function writeJournal(
  path: string,
  { snapshot, stream }: JournalEntry,
  isFirst: boolean,
): Promise<void> {
  const bytes = Buffer.concat([Buffer.alloc(offsets.stream, " "), stream]);
  bytes.writeUInt32BE(stream.length, offsets.length);
  bytes.write(snapshot, offsets.name);
  hashOf(bytes).copy(bytes);
  await using file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  await file.writeFile(bytes);
  await file.datasync();
  if (isFirst) await syncDirectory(dirname(path));
}

/** Null if the file is missing, or its last write was interrupted. */
export async function readJournal(path: string): Promise<JournalEntry | null> {
  const file = await unlessMissing(readFile(path));
  if (!file || file.length < offsets.stream) return null;
  const bytes = file.subarray(0, offsets.stream + file.readUInt32BE(offsets.length));
  const snapshot = bytes.toString("latin1", offsets.name, offsets.stream).trimEnd();
  const isIntact = isSnapshotName(snapshot) && hashOf(bytes).equals(bytes.subarray(0, offsets.length));
  return isIntact ? { snapshot, stream: bytes.subarray(offsets.stream) } : null;
}

function hashOf(bytes: Buffer): Buffer {
  return createHash("sha256").update(bytes.subarray(offsets.length)).digest();
}
