/** Files that the build embeds in the executable. The npm client has its own version of this module (build/client.ts). */
import { getRawAsset, isSea } from "node:sea";

/** Null when the program runs from source. */
export function readAsset(name: string): Buffer | null {
  return isSea() ? Buffer.from(getRawAsset(name) as ArrayBuffer) : null;
}
