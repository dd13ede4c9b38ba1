/**
 * Reads a log directory and says what was durable. A torn last write, which nobody was told about, is cut and a copy of
 * the file kept; every other damage refuses to start and changes nothing, because a member that forgets what it had
 * acknowledged can lose a cluster's data.
 */
import { join } from "node:path";
import { errnoOf, unlessMissing } from "../../../base/errors.ts";
import { hex } from "../../../base/ids.ts";
import type { Entries } from "../../raft/entries.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import type { LastWrite } from "./confirm.ts";
import { copyEnd } from "./copy-end.ts";
import { StorageError, WalError } from "./errors.ts";
import { writeZeros } from "./fill.ts";
import type { LogFiles } from "./log-files.ts";
import { formatVersion, type WalMetadata } from "./record-body.ts";
import { Replay, type WalState } from "./replay.ts";
import { parseSegmentFile, type SegmentName, segmentFile } from "./segment-name.ts";
import { type PlacedRecord, type SegmentEnd, SegmentReader } from "./segment-reader.ts";

/** What was cut off: everything from `offset` on. `copy` is a file that holds it. */
export interface Repair {
  readonly path: string;
  readonly offset: number;
  readonly reason: string;
  readonly copy: string;
}

/** The state, and where the next record goes. `segments` is empty for a directory without a log. */
export interface Recovered {
  readonly state: WalState;
  readonly segments: SegmentName[];
  readonly offset: number;
  readonly checksum: number;
  readonly repaired: Repair | null;
  /** What the disk may not have yet although it was read. */
  readonly lastWrites: readonly LastWrite[];
}

/** Every segment begins with that many (begin.ts), durable before the file gets its name. */
export const headRecords = 3;

const noSegment: SegmentEnd = {
  offset: 0,
  lastWrite: 0,
  size: 0,
  checksum: 0,
  damage: null,
  durableAfter: null,
};

/**
 * Throws WalError. Files it may change: leftovers of a rotation that did not finish, and a torn last segment. With a `base` everything
 * behind that snapshot is verified; without, only the segments behind the snapshot that the log records. Either way the state holds
 * only the entries after the newer of the two snapshots. `readBacklog` reads those in between.
 */
export async function recover(
  files: LogFiles,
  directory: string,
  metadata: WalMetadata,
  base: SnapshotMeta | null = null,
): Promise<Recovered> {
  const segments = await listSegments(files, directory);
  const replay = new Replay(base);
  const start = base === null ? firstNeeded(files, directory, segments) : 0;
  // The very first record continues nothing; in front of a later segment others have been released.
  let previous = start === 0 && segments[0]?.sequence === 0 ? 0 : null;
  let end: SegmentEnd = noSegment;
  const lastWrites: LastWrite[] = [];
  for (let i = start; i < segments.length; i++) {
    const path = join(directory, segmentFile(segments[i]!));
    if (i > start) checkSequence(segments, i, path);
    const scan = readSegment(files, path, segments[i]!, { previous, metadata, replay });
    end = scan.end;
    // The last two segments' only: a rotation may have been interrupted between them.
    if (i >= segments.length - 2) {
      lastWrites.push({ segment: segments[i]!, from: end.lastWrite, to: end.offset });
    }
    const last = i === segments.length - 1;
    if (scan.sealed) {
      if (end.damage !== null) throw corrupt(path, end.offset, end.damage);
      if (last) throw corrupt(path, end.offset, "the next segment is missing");
    } else {
      if (!last && !(i === segments.length - 2 && headOnly(files, directory, segments[i + 1]!, metadata))) {
        throw corrupt(path, end.offset, end.damage ?? "the end of the segment is missing");
      }
      if (end.durableAfter !== null) throw corrupt(path, end.offset, end.damage ?? "damage");
      // The rotation made the next file but died before it sealed this one: nothing was ever written to the next.
      segments.length = i + 1;
    }
    previous = end.checksum;
  }
  const gap = replay.gap();
  if (gap !== null) throw corrupt(join(directory, segmentFile(segments[0]!)), 0, gap);
  // Also where there is no entry whose index could tell: a lone head promises what went before it.
  const first = segments[start]?.firstIndex ?? 1;
  const { index } = base ?? replay.state().snapshot;
  if (first - 1 > index) {
    const lost = `entries ${index + 1} to ${first - 1} are missing`;
    throw corrupt(join(directory, segmentFile(segments[start]!)), 0, lost);
  }
  await removeLeftovers(files, directory, segments);
  const repaired = end.damage === null ? null : await repair(files, directory, segments.at(-1)!, end);
  return {
    state: replay.state(),
    segments,
    offset: end.offset,
    checksum: end.checksum,
    repaired,
    lastWrites,
  };
}

/**
 * The entries after `base` up to the snapshot `end`, of a log that `recover` accepted with that base. Each batch holds the entries
 * between two compactions, so memory does not grow with the length of the log. Throws WalError.
 */
export function* readBacklog(
  files: LogFiles,
  directory: string,
  segments: readonly SegmentName[],
  { base, end }: { readonly base: SnapshotMeta; readonly end: SnapshotMeta },
): Generator<Entries, void> {
  const replay = new Replay(base);
  for (const name of segments) {
    const path = join(directory, segmentFile(name));
    const reader = new SegmentReader(files, path, name.sequence);
    try {
      for (const { record, offset } of reader.records(null)) {
        const problem = replay.add(record);
        if (problem !== null) throw corrupt(path, offset, problem);
        if (record.type !== "snapshot") continue;
        const entries = replay.takeCommitted();
        if (entries.length > 0) yield entries;
        if (entries.at(-1)?.index === end.index) return;
      }
    } finally {
      reader.close();
    }
  }
  throw corrupt(directory, 0, `entries up to ${end.index} are missing`);
}

/** Whether there is a log to recover. Changes nothing; the directory need not exist. */
export async function holdsLog(files: LogFiles, directory: string): Promise<boolean> {
  const segments = await unlessMissing(listSegments(files, directory));
  return segments !== null && segments.length > 0;
}

/** The segments by sequence. */
export async function listSegments(files: LogFiles, directory: string): Promise<SegmentName[]> {
  const names = (await files.list(directory)).map(parseSegmentFile).filter((name) => name !== null);
  return names.sort((left, right) => left.sequence - right.sequence);
}

/**
 * The first segment that a start has to read. Those before it are covered by the snapshot in the head of the last one; they are kept
 * for a member that has to begin at an older snapshot file. Never the last one alone: its rotation may have been interrupted.
 */
function firstNeeded(files: LogFiles, directory: string, segments: readonly SegmentName[]): number {
  if (segments.length < 3) return 0;
  const last = segments.at(-1)!;
  const reader = new SegmentReader(files, join(directory, segmentFile(last)), last.sequence);
  try {
    const records = reader.records(null);
    for (
      let step = records.next(), seen = 0;
      !step.done && seen < headRecords;
      step = records.next(), seen++
    ) {
      const { record } = step.value;
      if (record.type !== "snapshot") continue;
      let first = segments.length - 2;
      while (first > 0 && segments[first]!.firstIndex - 1 > record.meta.index) first--;
      return first;
    }
    return 0;
  } finally {
    reader.close();
  }
}

function checkSequence(segments: readonly SegmentName[], i: number, path: string): void {
  if (i > 0 && segments[i]!.sequence !== segments[i - 1]!.sequence + 1) {
    throw corrupt(path, 0, `preceding segment ${segments[i - 1]!.sequence + 1} is missing`);
  }
}

interface Reading {
  readonly previous: number | null;
  readonly metadata: WalMetadata;
  readonly replay: Replay;
}

function readSegment(
  files: LogFiles,
  path: string,
  name: SegmentName,
  reading: Reading,
): { end: SegmentEnd; sealed: boolean } {
  const reader = new SegmentReader(files, path, name.sequence);
  try {
    const records = reader.records(reading.previous);
    let sealed = false;
    let count = 0;
    for (let step = records.next(); ; step = records.next()) {
      if (step.done) {
        // The head of a file is durable before the file gets its name, so it is never torn.
        if (count < headRecords)
          throw corrupt(path, step.value.offset, step.value.damage ?? "the segment header is missing");
        return { end: step.value, sealed };
      }
      if (sealed) throw corrupt(path, step.value.offset, "unexpected records after the end of the segment");
      if (count === 0) checkHead(path, name, step.value, reading.metadata);
      const problem = reading.replay.add(step.value.record);
      if (problem !== null) throw corrupt(path, step.value.offset, problem);
      if (step.value.record.type === "snapshot") reading.replay.takeCommitted();
      sealed = step.value.record.type === "seal";
      count++;
    }
  } finally {
    reader.close();
  }
}

function checkHead(path: string, name: SegmentName, first: PlacedRecord, metadata: WalMetadata): void {
  const { record } = first;
  if (record.type !== "metadata") throw corrupt(path, 0, "the first record is not a metadata record");
  if (record.version > formatVersion) {
    throw new WalError(
      `${path} has format version ${record.version}, but this release supports up to version ${formatVersion}; use a newer release`,
      { code: "wal.version", path, version: record.version },
    );
  }
  if (record.of.clusterId !== metadata.clusterId || record.of.memberId !== metadata.memberId) {
    throw new WalError(
      `${path} belongs to member ${hex(record.of.memberId)} of cluster ${hex(record.of.clusterId)}, not to ` +
        `member ${hex(metadata.memberId)} of cluster ${hex(metadata.clusterId)}; start each member with its own data directory`,
      { code: "wal.foreign", path },
    );
  }
  if (record.sequence !== name.sequence) {
    throw corrupt(path, 0, `unexpected segment number ${record.sequence} in the header`);
  }
}

/** Whether a segment holds its head and nothing else. */
function headOnly(files: LogFiles, directory: string, name: SegmentName, metadata: WalMetadata): boolean {
  const path = join(directory, segmentFile(name));
  const reader = new SegmentReader(files, path, name.sequence);
  try {
    const records = reader.records(null);
    let count = 0;
    for (let step = records.next(); ; step = records.next()) {
      if (step.done) return count === headRecords && step.value.damage === null;
      if (count++ === 0) checkHead(path, name, step.value, metadata);
    }
  } finally {
    reader.close();
  }
}

/** Removes prepared files that never got a name, and a last segment that the rotation did not finish. */
async function removeLeftovers(
  files: LogFiles,
  directory: string,
  keep: readonly SegmentName[],
): Promise<void> {
  const kept = new Set(keep.map(segmentFile));
  let removed = false;
  for (const file of await files.list(directory)) {
    if (file.endsWith(".tmp") || (parseSegmentFile(file) !== null && !kept.has(file))) {
      await files.unlink(join(directory, file));
      removed = true;
    }
  }
  if (removed) await files.syncDirectory(directory);
}

async function repair(
  files: LogFiles,
  directory: string,
  name: SegmentName,
  end: SegmentEnd,
): Promise<Repair> {
  const path = join(directory, segmentFile(name));
  const copy = `${path}.${end.offset}.broken`;
  try {
    await copyEnd(files, path, end.offset, copy);
  } catch (error) {
    if (errnoOf(error) !== "ENOSPC") throw error;
    await files.unlink(copy).catch(() => {});
    throw new StorageError(
      `${path} ends in a torn write, and there is not enough disk space to back it up in ${directory}; free some space and restart the member`,
      { code: "storage.write-failed", path: copy },
      { cause: error },
    );
  }
  await files.syncDirectory(directory);
  await writeZeros(files, path, { from: end.offset, to: end.size }, () => false);
  return { path, offset: end.offset, reason: end.damage ?? "", copy };
}

function corrupt(path: string, offset: number, problem: string): WalError {
  return new WalError(
    `${path} is damaged at byte ${offset}: ${problem}. Restore this file, or remove the member from the cluster, ` +
      "empty its data directory and add it again (in a cluster created by agent init: agent reset, then agent join)",
    { code: "wal.corrupt", path, offset },
  );
}
