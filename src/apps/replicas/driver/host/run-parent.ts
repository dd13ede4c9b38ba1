import { chmodSync, mkdirSync, statSync } from "node:fs";
import { dirname } from "node:path";

/** Lets other users reach a run directory. Its parent is shared, and a backup or a strict umask may have created it for root alone. */
export function makeReachable(runDirectory: string): void {
  if (process.geteuid?.() !== 0) return;
  const parent = dirname(runDirectory);
  mkdirSync(parent, { recursive: true, mode: 0o711 });
  chmodSync(parent, statSync(parent).mode | 0o011);
}
