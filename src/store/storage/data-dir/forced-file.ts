/**
 * DATA/member/forced: says that `--force-new-cluster` was carried out on this directory, so that a flag that was left in a unit file does
 * not throw out the members that were added since. Empty; its presence counts.
 */
import { open, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncDirectory } from "../../../host/sync-directory.ts";

export interface ForcedFile {
  readonly path: string;
  exists(): Promise<boolean>;
  /** Durably. */
  make(): Promise<void>;
}

export function forcedFile(directory: string): ForcedFile {
  const path = join(directory, "forced");
  return {
    path,
    exists: async () => (await stat(path).catch(() => null)) !== null,
    async make() {
      await (await open(path, "a", 0o600)).close();
      await syncDirectory(dirname(path));
    },
  };
}
