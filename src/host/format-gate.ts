/**
 * The gate for new formats (docs/internals/format-upgrade.md). While an upgrade is unfinished, this host may have to return to its
 * previous executable, so it uses only the formats that executable listed. The list is a file, because a migration must ask before
 * the store is open.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** False while the format must be neither written nor announced to other hosts. Reading it is always allowed. */
export type FormatGate = (format: string) => boolean;

export function heldFormatsPath(dataDir: string): string {
  return join(dataDir, "upgrade", "held-formats");
}

/** The gate as it is now. Call this again for each decision, because the gate opens without a restart. */
export function formatGate(dataDir: string): FormatGate {
  const path = heldFormatsPath(dataDir);
  try {
    const held = new Set(readFileSync(path, "utf8").split("\n"));
    return (format) => held.has(format);
  } catch {
    // A list that exists but cannot be read keeps the gate closed.
    const isOpen = !existsSync(path);
    return () => isOpen;
  }
}
