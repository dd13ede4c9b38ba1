/**
 * What a start reads from the log need not be on the disk yet. A process that was killed, or that stopped because a write
 * failed, leaves bytes in the kernel's cache which a power cut takes away again, and after a failed write-back the kernel
 * counts them as clean, so that a sync would not write them either. Believed now, they could be promised to the leader and
 * be gone after the next crash. So the last write, the only one that can be in doubt, is written again, and the directory
 * is synced for a rename that was not. Rewriting bytes with themselves cannot lose what is there.
 */
import { join } from "node:path";
import type { LogFiles } from "./log-files.ts";
import { type SegmentName, segmentFile } from "./segment-name.ts";
import { writeFailed } from "./segment-writer.ts";

/** Bytes [from, to) of a segment: the last write that recovery found there. */
export interface LastWrite {
  readonly segment: SegmentName;
  readonly from: number;
  readonly to: number;
}

/** Makes `writes` durable, whatever the cache says of them. Throws StorageError. */
export async function confirm(
  files: LogFiles,
  directory: string,
  writes: readonly LastWrite[],
): Promise<void> {
  for (const write of writes) {
    const path = join(directory, segmentFile(write.segment));
    try {
      await rewrite(files, path, write);
    } catch (cause) {
      throw writeFailed(path, cause);
    }
  }
  await files.syncDirectory(directory);
}

async function rewrite(files: LogFiles, path: string, { from, to }: LastWrite): Promise<void> {
  const bytes = Buffer.alloc(to - from);
  const source = files.openToRead(path);
  try {
    for (let at = 0; at < bytes.length; ) {
      const count = source.read(bytes, at, bytes.length - at, from + at);
      if (count === 0) throw new Error("the file was truncated while being read");
      at += count;
    }
  } finally {
    source.close();
  }
  const target = files.openDurable(path);
  try {
    const written = await target.write(bytes, from);
    if (written !== bytes.length) throw new Error("short write");
  } finally {
    target.close();
  }
}
