/** Keeps what a repair is going to cut from a log, for people. */
import type { LogFiles } from "./log-files.ts";

const sliceBytes = 64 * 1024;
const zeros = Buffer.alloc(sliceBytes);

/**
 * Writes the bytes of `path` from `from` on into the new file `copy`, durably but for its name. A torn end is a few records in front of
 * megabytes of zeros: those are left out. Throws what the file system says.
 */
export async function copyEnd(files: LogFiles, path: string, from: number, copy: string): Promise<void> {
  const source = files.openToRead(path);
  try {
    const target = await files.openToFill(copy);
    try {
      for (let at = from; at < source.size; at += sliceBytes) {
        const slice = Buffer.alloc(Math.min(sliceBytes, source.size - at));
        for (let filled = 0, count = -1; filled < slice.length && count !== 0; filled += count)
          count = source.read(slice, filled, slice.length - filled, at + filled);
        if (slice.equals(zeros.subarray(0, slice.length))) continue;
        for (let written = 0; written < slice.length; )
          written += await target.write(slice.subarray(written), at - from + written);
      }
      await target.sync();
    } finally {
      await target.close();
    }
  } finally {
    source.close();
  }
}
