/** A synced write to the file system of a directory. It leaves no file behind. */
import { constants } from "node:fs";
import { access, type FileHandle, open, statfs } from "node:fs/promises";
import { errnoOf } from "../../../../base/errors.ts";
import type { DiskFault } from "../../../../units/core/host-checks.ts";

const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;
const block = Buffer.alloc(4096, 1);
/** PostgreSQL stops without room for a log segment of 16 MiB. */
const freeMin = { bytes: 32 * 2 ** 20, share: 0.02 } as const;
/** Other errors say nothing about the disk: the directory may be missing, or its file system may lack O_TMPFILE. */
const faults: Readonly<Record<string, DiskFault>> = {
  ENOSPC: "full",
  EDQUOT: "full",
  EROFS: "read-only",
  EIO: "failing",
};

export class DiskProbe {
  readonly #path: string;
  #file: FileHandle | null = null;

  constructor(path: string) {
    this.#path = path;
  }

  /** Settles only when the disk responds. Until `close`, it overwrites one block, which needs no journal commit but prevents an unmount. */
  async run(): Promise<DiskFault | null> {
    try {
      const { bavail, blocks, bsize, files, ffree } = await statfs(this.#path);
      const hasNoBlocks = bavail < Math.min(freeMin.bytes / bsize, blocks * freeMin.share);
      this.#file ??= await open(this.#path, O_TMPFILE | constants.O_WRONLY | constants.O_DSYNC, 0o600);
      await this.#file.write(block, 0, block.length, 0);
      return hasNoBlocks || (files > 0 && ffree === 0) ? "full" : null;
    } catch (error) {
      await this.close();
      return faults[errnoOf(error) ?? ""] ?? null;
    }
  }

  /** Finds a file system that an error has made read-only. */
  runWithoutWriting(): Promise<DiskFault | null> {
    return access(this.#path, constants.W_OK).then(
      () => null,
      (error: unknown) => faults[errnoOf(error) ?? ""] ?? null,
    );
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    await file?.close().catch(() => {});
  }
}
