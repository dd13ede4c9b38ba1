/** Reads small files that belong to somebody we do not trust: a pipe would hold us, and a large file fill our memory. */
import { closeSync, constants, openSync, readSync } from "node:fs";

const bytesMax = 64;

/** Empty if there is nothing to be read. */
export function readBeginning(path: string): string {
  try {
    const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
    try {
      const bytes = Buffer.alloc(bytesMax);
      return bytes.toString("latin1", 0, readSync(file, bytes, 0, bytesMax, null));
    } finally {
      closeSync(file);
    }
  } catch {
    return "";
  }
}
