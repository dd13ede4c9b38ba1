/** The memory files that the executable's entry point creates (build/entry-point.ts). They can be mapped as code on any mount options. */
import { readdirSync, readlinkSync, statSync, writeFileSync } from "node:fs";

/** At most 15 bytes. */
export const memoryFileName = "argosy-addon";

/**
 * Fills the memory file at position `index` and returns its path. Every thread calls this for the addons that it loads; a full file is left
 * alone, since it may be mapped already.
 */
export function memoryFile(index: number, content: Uint8Array): string {
  const descriptors = readdirSync("/proc/self/fd")
    .map(Number)
    .sort((a, b) => a - b);
  const path = descriptors.map((fd) => `/proc/self/fd/${fd}`).filter(isMemoryFile)[index];
  if (path === undefined) throw new Error("memfd_create failed or is not permitted");
  if (statSync(path).size < content.length) writeFileSync(path, content, { flag: "r+" });
  return path;
}

function isMemoryFile(path: string): boolean {
  try {
    return readlinkSync(path) === `/memfd:${memoryFileName} (deleted)`;
  } catch {
    // Closed since it was listed, like the descriptor of the listing itself.
    return false;
  }
}
