/** Reads the small files of /proc and /sys. They never wait for a disk, and a synchronous read costs a fifth of one through the thread pool. */
import { closeSync, openSync, readdirSync, readSync } from "node:fs";

const chunkBytes = 64 * 1024;

export class KernelFiles {
  readonly #root: string;
  readonly #buffer = Buffer.allocUnsafeSlow(chunkBytes);

  /** `root` is put before every path. */
  constructor(root = "") {
    this.#root = root;
  }

  /** Null if the file is missing, as it is when a process or cgroup has just ended. */
  text(path: string): string | null {
    let fd: number | undefined;
    try {
      fd = openSync(this.#root + path, "r");
      let text = "";
      for (let length = readSync(fd, this.#buffer); length > 0; length = readSync(fd, this.#buffer))
        text += this.#buffer.toString("latin1", 0, length);
      return text;
    } catch {
      return null;
    } finally {
      if (fd !== undefined) closeSync(fd);
    }
  }

  /** Empty if the directory is missing. */
  directories(path: string): string[] {
    try {
      const entries = readdirSync(this.#root + path, { withFileTypes: true });
      return entries.filter((entry) => !entry.isFile()).map(({ name }) => name);
    } catch {
      return [];
    }
  }
}

/** The sum of the numbers that the pattern's first group matches; null without a text. The pattern needs the flag g. */
export function total(text: string | null, pattern: RegExp): number | null {
  if (text === null) return null;
  let sum = 0;
  for (const [, digits] of text.matchAll(pattern)) sum += Number(digits);
  return sum;
}
