/** Preparing the files of the log. */
import type { LogFiles } from "./log-files.ts";

/**
 * The page cache keeps what one write brought as one piece (a folio), and ext4 walks through all blocks of it at every later write there.
 * Measured: a durable write of 13 kB takes 267 us into pieces of 1 MiB, and 235 into these.
 */
const slice = Buffer.alloc(128 * 1024);
const dirtyBytesMax = 4 * 1024 * 1024;

/**
 * Fills [from, to) with zeros, really written: a write into blocks that were only reserved needs a journal commit for
 * each sync (measured: 290 us against 150). Synced every 4 MiB so that no large amount of dirty data piles up in front of
 * the live segment's writes. Stops early when `stop` says so. Throws what the file system says.
 */
export async function writeZeros(
  files: LogFiles,
  path: string,
  range: { readonly from: number; readonly to: number },
  stop: () => boolean,
): Promise<void> {
  const file = await files.openToFill(path);
  try {
    for (let at = range.from, dirty = 0; at < range.to && !stop(); ) {
      const written = await file.write(slice.subarray(0, Math.min(slice.length, range.to - at)), at);
      at += written;
      dirty += written;
      if (dirty < dirtyBytesMax) continue;
      await file.sync();
      dirty = 0;
    }
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Reserves [from, to) of a new file without writing it, or writes zeros where that fails. Throws what the file system says. */
export async function reserve(
  files: LogFiles,
  path: string,
  range: { readonly from: number; readonly to: number },
  stop: () => boolean,
): Promise<void> {
  const file = await files.openToFill(path);
  try {
    if (await file.allocate(range.from, range.to - range.from)) return await file.sync();
  } finally {
    await file.close();
  }
  await writeZeros(files, path, range, stop);
}
