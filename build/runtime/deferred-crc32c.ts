/** Replaces the function of @node-rs/crc32 in the executable. The addon's allocator holds 3 MB, which an idle agent's few records do not justify. */
import { crc32c as portable } from "../../src/base/crc32c.ts";

type Crc32c = (bytes: Uint8Array, previous: number) => number;

const portableBytesMax = 1024 * 1024;

const withoutAddon: Crc32c = (bytes, previous) => portable(previous, bytes);

/** Calls `load` once, after the first MiB. It returns no function where the addon does not load. */
export function deferredCrc32c(load: () => { readonly crc32c?: Crc32c }): Crc32c {
  let totalBytes = 0;
  let chosen: Crc32c | undefined;
  return (bytes, previous) => {
    if (chosen === undefined) {
      totalBytes += bytes.length;
      if (totalBytes < portableBytesMax) return withoutAddon(bytes, previous);
      chosen = load().crc32c ?? withoutAddon;
    }
    return chosen(bytes, previous);
  };
}
