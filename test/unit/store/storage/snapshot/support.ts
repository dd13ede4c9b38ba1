/** Snapshot files of made-up rows, on the real disk or a simulated one. */
import { ClusterId, Index, MemberId, Term } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import type { SnapshotMeta } from "../../../../../src/store/raft/entry.ts";
import {
  decodeStream,
  type Row,
  StreamEncoder,
} from "../../../../../src/store/storage/level/stream-format.ts";
import { realSnapshotDisk, type SnapshotDisk } from "../../../../../src/store/storage/snapshot/disk.ts";
import type { SnapshotFile } from "../../../../../src/store/storage/snapshot/snapshot-file.ts";
import { SnapshotFiles } from "../../../../../src/store/storage/snapshot/snapshot-files.ts";

export const clusterId = ClusterId(0xc1n);

export function metaAt(index: number, term = 2): SnapshotMeta {
  return {
    index: Index(index),
    term: Term(term),
    configuration: { voters: [MemberId(1n), MemberId(2n)], votersOutgoing: [], learners: [MemberId(3n)] },
  };
}

export function openFiles(
  directory: string,
  disk: SnapshotDisk = realSnapshotDisk,
  cluster: ClusterId = clusterId,
): Promise<SnapshotFiles> {
  const options = { directory, clusterId: cluster, self: MemberId(1n) };
  return SnapshotFiles.open(options, { disk, clock: systemClock, logger: silent });
}

/** The stream of `count` rows as of `index`, in frames of `perFrame`. */
export async function* streamOf(index: number, count: number, perFrame = 10): AsyncGenerator<Buffer> {
  const encoder = new StreamEncoder();
  yield encoder.head(Index(index));
  for (let at = 0; at < count; at += perFrame) {
    const rows = Array.from({ length: Math.min(perFrame, count - at) }, (_, i): Row => rowAt(index, at + i));
    yield encoder.rows(rows);
  }
  yield encoder.end();
}

export function rowAt(index: number, i: number): Row {
  return [Buffer.from(`\x10${String(i).padStart(8, "0")}`), Buffer.alloc(100, `${index} ${i} `)];
}

/** The number of rows of a file; throws unless they are those of `streamOf`. */
export async function rowsIn(file: SnapshotFile): Promise<number> {
  let count = 0;
  for await (const part of decodeStream(file.stream())) {
    if (part.type !== "rows") continue;
    for (const [key, value] of part.rows) {
      const [wantedKey, wantedValue] = rowAt(file.meta.index, count++);
      if (Buffer.compare(key, wantedKey) !== 0 || Buffer.compare(value, wantedValue) !== 0) {
        throw new Error(`row ${count - 1} is another`);
      }
    }
  }
  return count;
}

export async function bytesOf(file: SnapshotFile, offset = 0): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const part of file.read(offset)) parts.push(part);
  return Buffer.concat(parts);
}
