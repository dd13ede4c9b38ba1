/** Stops a transfer onto this host before it takes the disk space that the store and the running replicas need. */
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout } from "node:timers/promises";
import { errnoOf } from "../base/errors.ts";
import { binarySizeText } from "../base/size-text.ts";

export interface Space {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

export interface GuardedTransfer {
  /** It need not exist yet. */
  readonly directory: string;
  /** The size, if it is known. */
  readonly bytes?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** It has the code of a full disk, so callers handle both alike. The message quotes no path. */
export class DiskReserveError extends Error {
  override readonly name = "DiskReserveError";
  readonly code = "ENOSPC";
  readonly sizes: string;

  constructor(space: Space, bytes: number) {
    const needed = bytes > 0 ? `${binarySizeText(bytes)} needed, ` : "";
    const sizes = `${needed}${binarySizeText(space.freeBytes)} free, ${binarySizeText(reserveOf(space))} must stay free`;
    super(`the disk is full (${sizes}); free some space and try again`);
    this.sizes = sizes;
  }
}

/** The next check is due before a writer of this speed could reach the reserve. */
const bytesPerMs = 4 * 2 ** 20;
const pollMs = { min: 4, max: 1000 } as const;

/** Twice the free space at which a server raises NOSPACE (store/server/disk/disk-space.ts). */
function reserveOf({ totalBytes }: Space): number {
  return Math.min(Math.floor(totalBytes / 8), 512 * 2 ** 20);
}

export async function spaceOf(path: string): Promise<Space> {
  const { bavail, blocks, bsize } = await statfs(path);
  return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
}

/** Returns how much more than `bytes` would fit. Throws DiskReserveError, and errors of the file system. */
export async function assertSpace(directory: string, bytes = 0): Promise<number> {
  const space = await spaceOf(directory).catch((error: unknown) =>
    errnoOf(error) === "ENOENT" && dirname(directory) !== directory ? null : Promise.reject(error),
  );
  if (space === null) return assertSpace(dirname(directory), bytes);
  // Some file systems, such as ramfs and many on FUSE, report no size.
  if (space.totalBytes === 0) return Number.POSITIVE_INFINITY;
  const spare = space.freeBytes - reserveOf(space) - bytes;
  if (spare < 0) throw new DiskReserveError(space, bytes);
  return spare;
}

/**
 * Checks the space before, during and after `work`, which must stop writing when its signal aborts. It measures the disk, because
 * compression, small files and other writers make a count of bytes useless. Throws DiskReserveError once `work` has ended, so the caller
 * can delete the files.
 */
export async function guardSpace<Result>(
  { directory, bytes = 0, signal }: GuardedTransfer,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const [full, ended] = [new AbortController(), new AbortController()];
  async function watch(spare: number): Promise<never> {
    for (;;) {
      const ms = Math.min(Math.max(spare / bytesPerMs, pollMs.min), pollMs.max);
      await setTimeout(ms, null, { signal: ended.signal });
      spare = await assertSpace(directory);
    }
  }
  watch(bytes + (await assertSpace(directory, bytes))).catch((error: unknown) => {
    if (!ended.signal.aborted) full.abort(error);
  });
  try {
    const result = await work(signal ? AbortSignal.any([signal, full.signal]) : full.signal);
    full.signal.throwIfAborted();
    await assertSpace(directory);
    return result;
  } catch (error) {
    throw full.signal.reason ?? error;
  } finally {
    ended.abort();
  }
}
