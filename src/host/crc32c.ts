/** CRC-32C with the CPU's instruction, for data on its way to or from the disk. Cores use base/crc32c.ts, which gives the same results. */
import { crc32c as native } from "@node-rs/crc32";
import { crc32c as portable } from "../base/crc32c.ts";

/** Shorter inputs use the portable code, because the native call needs a view of the range, which is an allocation. */
const nativeBytesMin = 512;

/** The checksum of `bytes` from `from` to `to`, continued from `previous`. */
export function crc32c(previous: number, bytes: Uint8Array, from = 0, to: number = bytes.length): number {
  if (to - from < nativeBytesMin) return portable(previous, bytes, from, to);
  return native(to - from === bytes.length ? bytes : bytes.subarray(from, to), previous);
}
