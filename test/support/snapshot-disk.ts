/** Snapshot files on a simulated disk. */
import type { SnapshotDisk } from "../../src/store/storage/snapshot/disk.ts";
import type { LogFiles } from "../../src/store/storage/wal/log-files.ts";

/** A snapshot disk on any implementation of the log's port; of its room nothing is known unless given. */
export function snapshotDiskOn(
  files: LogFiles,
  bytesFree: () => number = () => Number.MAX_SAFE_INTEGER,
): SnapshotDisk {
  return {
    makeDirectory: (path) => files.makeDirectory(path),
    list: (directory) => files.list(directory),
    openToFill: (path) => files.openToFill(path),
    rename: (from, to) => files.rename(from, to),
    unlink: (path) => files.unlink(path),
    syncDirectory: (directory) => files.syncDirectory(directory),
    async openToStream(path) {
      const file = files.openToRead(path);
      return {
        size: file.size,
        async read(position, length) {
          const bytes = Buffer.alloc(Math.max(0, Math.min(length, file.size - position)));
          let filled = 0;
          while (filled < bytes.length) {
            const count = file.read(bytes, filled, bytes.length - filled, position + filled);
            if (count === 0) break;
            filled += count;
          }
          return bytes.subarray(0, filled);
        },
        close: async () => file.close(),
      };
    },
    bytesFree: async () => bytesFree(),
  };
}
