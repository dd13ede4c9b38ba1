/**
 * The free space of a data directory, and two files in it: `reserve`, which is released when the disk is full, and an empty file whose
 * name, `disk-ok` or `disk-low`, gives the next process the state of the disk. Unlike a new file, a rename needs no free inode.
 */
import { randomFill } from "node:crypto";
import { mkdir, open, rename, rm, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { type Space, spaceOf } from "../../host/disk-reserve.ts";
import { syncDirectory } from "../../host/sync-directory.ts";

const chunkBytes = 1024 * 1024;

export class DiskRoom {
  readonly #directory: string;
  readonly #reserve: string;
  readonly #low: string;

  constructor(options: { readonly directory: string }) {
    this.#directory = options.directory;
    this.#reserve = join(options.directory, "reserve");
    this.#low = join(options.directory, "disk-low");
  }

  /** Bytes that this process may still write, and of the whole file system. Throws what the file system says. */
  space(): Promise<Space> {
    return spaceOf(this.#directory);
  }

  /** Whether the reserve is there, whole. Removes one of zeros, as earlier releases wrote it, so that it is made again. */
  async hasReserve(): Promise<boolean> {
    if (!(await exists(this.#reserve))) return false;
    await using file = await open(this.#reserve, "r");
    const { buffer } = await file.read(Buffer.alloc(64), 0, 64, 0);
    if (buffer.some((byte) => byte !== 0)) return true;
    await rm(this.#reserve);
    return false;
  }

  /** Makes the reserve: random bytes, which take their full size on a file system that compresses or deduplicates. */
  async makeReserve(bytes: number): Promise<void> {
    const temporary = `${this.#reserve}.tmp`;
    await writeRandom(temporary, bytes);
    await rename(temporary, this.#reserve);
  }

  /** Writes `bytes` in several files, as LevelDB does when it opens, and removes them. Throws what the file system says. */
  async probe(bytes: number): Promise<void> {
    const directory = join(this.#directory, "probe.tmp");
    try {
      await mkdir(directory, { recursive: true });
      for (let n = 0; n < bytes / chunkBytes; n++) await writeRandom(join(directory, String(n)), chunkBytes);
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }

  /** Gives the reserve back to the file system. A rest has the temporary name, so that it does not count as a whole reserve. */
  async dropReserve(part?: "half"): Promise<void> {
    const rest = `${this.#reserve}.tmp`;
    await rename(this.#reserve, rest).catch(() => rm(this.#reserve, { force: true }));
    const found = part && (await stat(rest).catch(() => null));
    await (found ? truncate(rest, Math.floor(found.size / 2)) : rm(rest, { force: true }));
    // Some file systems free the blocks with the next commit of their journal.
    await syncDirectory(this.#directory);
  }

  /** Whether this or the last process has found the disk too full to take writes. */
  async wasLow(): Promise<boolean> {
    return exists(this.#low);
  }

  async setLow(low: boolean): Promise<void> {
    const ok = join(this.#directory, "disk-ok");
    const [from, to] = low ? [ok, this.#low] : [this.#low, ok];
    await rename(from, to).catch(() => writeFile(to, "", { mode: 0o600 }));
  }
}

async function writeRandom(path: string, bytes: number): Promise<void> {
  await using file = await open(path, "w", 0o600);
  const chunk = Buffer.allocUnsafeSlow(chunkBytes);
  for (let at = 0; at < bytes; ) {
    await promisify(randomFill)(chunk);
    const { bytesWritten } = await file.write(chunk, 0, Math.min(chunkBytes, bytes - at), at);
    at += bytesWritten;
  }
  await file.sync();
}

async function exists(path: string): Promise<boolean> {
  return (await stat(path).catch(() => null)) !== null;
}
