/**
 * What snapshot files need of a disk: the log's own port (store/storage/wal/log-files.ts), so that one simulated disk serves both,
 * and reads that do not hold the loop. A snapshot is read while the member serves, the log only before.
 */
import { open, statfs } from "node:fs/promises";
import type { LogFiles } from "../wal/log-files.ts";
import { realFiles } from "../wal/real-files.ts";

/** A file that is read in pieces. Errors are those of Node. */
export interface ReadFile {
  /** Bytes of the file when it was opened. */
  readonly size: number;
  /** The bytes at `position`: `length` of them, fewer only at the end. The caller may keep them. */
  read(position: number, length: number): Promise<Buffer>;
  close(): Promise<void>;
}

export interface SnapshotDisk
  extends Pick<LogFiles, "makeDirectory" | "list" | "openToFill" | "rename" | "unlink" | "syncDirectory"> {
  openToStream(path: string): Promise<ReadFile>;
  /** Room for this process in the file system of `path`. */
  bytesFree(path: string): Promise<number>;
}

export const realSnapshotDisk: SnapshotDisk = {
  ...realFiles,
  openToStream,
  async bytesFree(path) {
    const { bavail, bsize } = await statfs(path);
    return bavail * bsize;
  },
};

async function openToStream(path: string): Promise<ReadFile> {
  const handle = await open(path, "r");
  try {
    const { size } = await handle.stat();
    return {
      size,
      async read(position, length) {
        const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, size - position)));
        let filled = 0;
        while (filled < bytes.length) {
          const { bytesRead } = await handle.read(bytes, filled, bytes.length - filled, position + filled);
          if (bytesRead === 0) break;
          filled += bytesRead;
        }
        return bytes.subarray(0, filled);
      },
      close: () => handle.close(),
    };
  } catch (error) {
    await handle.close();
    throw error;
  }
}
