/** Input for the bbolt reader. */
import type { FileBytes } from "../../src/store/storage/bbolt/read.ts";

/** A file that is wholly in memory. */
export function bytesOf(file: Buffer): FileBytes {
  return (offset, length) => file.subarray(offset, offset + length);
}
