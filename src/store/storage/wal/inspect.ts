/**
 * Reads a log for people: every record of every segment, with what is damaged, and changes nothing; so it may look at the log
 * of a running member, and at one that a start refuses. Where recovery stops at the first problem, this goes on with the next
 * segment.
 */
import { basename, join } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import type { LogFiles } from "./log-files.ts";
import { headRecords, listSegments } from "./recovery.ts";
import { Replay, type WalState } from "./replay.ts";
import { segmentFile } from "./segment-name.ts";
import { type PlacedRecord, SegmentReader } from "./segment-reader.ts";

export type LogFinding =
  | { readonly type: "segment"; readonly file: string; readonly sequence: number; readonly bytes: number }
  | ({ readonly type: "record"; readonly file: string } & PlacedRecord)
  | {
      /** The last segment ends in the middle of a write: torn by a crash, or being written now. A start cuts it. */
      readonly type: "torn";
      readonly file: string;
      readonly offset: number;
      readonly problem: string;
    }
  /** A start refuses the log for this. */
  | { readonly type: "damage"; readonly file: string; readonly offset: number; readonly problem: string }
  /** At the end: what the records add up to. */
  | { readonly type: "state"; readonly state: WalState };

/** Throws what the file system says of the directory or a file; a segment that is released meanwhile is left out. */
export async function* inspectLog(files: LogFiles, directory: string): AsyncGenerator<LogFinding, void> {
  const segments = await listSegments(files, directory);
  const replay = new Replay();
  let previous = segments[0]?.sequence === 0 ? 0 : null;
  let sealed = false;
  let read = 0;
  for (const [i, name] of segments.entries()) {
    const path = join(directory, segmentFile(name));
    const file = basename(path);
    const before = segments[i - 1];
    if (before && name.sequence !== before.sequence + 1) {
      const problem = `preceding segment ${before.sequence + 1} is missing`;
      yield { type: "damage", file, offset: 0, problem };
      previous = null;
    }
    let reader: SegmentReader;
    try {
      reader = new SegmentReader(files, path, name.sequence);
    } catch (error) {
      // The running member has released it; it was the oldest then, and one of several perhaps.
      if (errnoOf(error) === "ENOENT" && read === 0) {
        previous = null;
        continue;
      }
      throw error;
    }
    const last = i === segments.length - 1;
    read++;
    let records = 0;
    try {
      yield { type: "segment", file, sequence: name.sequence, bytes: reader.size };
      const steps = reader.records(previous);
      sealed = false;
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done) {
          const { offset, damage, durableAfter, checksum } = step.value;
          previous = damage === null || last ? checksum : null;
          if (records < headRecords) {
            yield { type: "damage", file, offset, problem: damage ?? "the segment header is missing" };
          } else if (damage !== null && (durableAfter !== null || !last)) {
            const proof =
              durableAfter === null ? "" : `; an intact later write exists at byte ${durableAfter}`;
            yield { type: "damage", file, offset, problem: `${damage}${proof}` };
          } else if (damage !== null) yield { type: "torn", file, offset, problem: damage };
          break;
        }
        records++;
        yield { ...step.value, type: "record", file };
        sealed = step.value.record.type === "seal";
        const problem = replay.add(step.value.record);
        if (problem !== null) yield { type: "damage", file, offset: step.value.offset, problem };
      }
    } finally {
      reader.close();
    }
    // One without a seal in front of the last may be a rotation that goes on just now.
    if (!sealed && i < segments.length - 2)
      yield { type: "damage", file, offset: 0, problem: "the end of the segment is missing" };
  }
  const gap = replay.gap();
  if (gap !== null) yield { type: "damage", file: segmentFile(segments[0]!), offset: 0, problem: gap };
  yield { type: "state", state: replay.state() };
}
