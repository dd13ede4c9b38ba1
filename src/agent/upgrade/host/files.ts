/** Where an upgrade keeps its files on a host (docs/internals/format-upgrade.md). */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { heldFormatsFile } from "../../../base/previous-release/records.ts";
import { DiskReserveError, guardSpace } from "../../../host/disk-reserve.ts";
import { syncPath } from "../../../host/sync-directory.ts";
import { UpgradeError } from "../core/errors.ts";
import { watchdogUnit } from "../core/watchdog.ts";
import { run } from "./programs.ts";

export const watchdogUnitPath: string = `/etc/systemd/system/${watchdogUnit}`;

export type UpgradeFiles = Readonly<
  Record<"data" | "id" | "trial" | "uploads" | "snapshot" | "executables" | "staged" | "original", string>
>;

export function upgradeFiles(dataDir: string, executable: string = process.execPath): UpgradeFiles {
  const data = join(dataDir, "upgrade");
  // Beside the executable, because a rename and a hard link cannot leave its file system.
  const executables = join(dirname(executable), ".argosy-upgrade");
  return {
    data,
    id: join(data, "id"),
    trial: join(data, "trial"),
    uploads: join(data, "uploads"),
    snapshot: join(data, "snapshot.db"),
    executables,
    staged: join(executables, "staged"),
    original: join(executables, "original"),
  };
}

/** Null unless `executable` is a staged one. */
export function originalBeside(executable: string): string | null {
  const { staged, original } = upgradeFiles("", dirname(executable));
  return executable === staged ? original : null;
}

/** Removes all but the uploads and the snapshot. The ID goes last, so that an agent repeats this if it is interrupted. */
export async function removeUpgradeFiles(files: UpgradeFiles): Promise<void> {
  if (!existsSync(files.id)) return;
  if (existsSync(watchdogUnitPath)) {
    await run("systemctl", "disable", "--now", "--no-reload", watchdogUnit);
    await rm(watchdogUnitPath);
    await syncPath(join(dirname(watchdogUnitPath), "multi-user.target.wants"));
  }
  for (const path of [files.trial, files.executables, join(files.data, heldFormatsFile), files.id])
    await rm(path, { recursive: true, force: true });
  for (const path of [files.executables, files.data]) await syncPath(path);
}

/** Has `save` write the chunks while `directory` has space for them. Throws UpgradeError, and what `save` throws. */
export async function saveGuarded<Chunk>(
  { directory, bytes }: { readonly directory: string; readonly bytes: number },
  chunks: AsyncIterable<Chunk>,
  save: (chunks: AsyncIterable<Chunk>) => Promise<void>,
): Promise<void> {
  async function* until(signal: AbortSignal): AsyncGenerator<Chunk> {
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      yield chunk;
    }
  }
  await guardSpace({ directory, bytes }, (signal) => save(until(signal))).catch((error: unknown) => {
    if (!(error instanceof DiskReserveError)) throw error;
    throw new UpgradeError("upgrade.conflict", `cannot write to ${directory}: ${error.message}`);
  });
}
