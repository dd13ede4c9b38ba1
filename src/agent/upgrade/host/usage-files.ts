/** Applies agent/migrations/004-usage-files.ts to a host's files. An old file goes only when the new one is on disk. */
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../../base/errors.ts";
import { replaceFile } from "../../../host/replace-file.ts";
import { mergedHistory, migratedName } from "../../migrations/004-usage-files.ts";

/** The file `host` goes last, because the next start takes it as the sign that work is left. */
export async function migrateUsageFiles(directory: string): Promise<void> {
  const others = (await readdir(directory)).filter((name) => name !== "host");
  for (const name of [...others, "host"]) {
    const next = migratedName(name);
    if (next === null) continue;
    const old = await readFile(join(directory, name));
    const current = (await unlessMissing(readFile(join(directory, next)))) ?? Buffer.alloc(0);
    await replaceFile(join(directory, next), mergedHistory(old, current), { mode: 0o600 });
    await rm(join(directory, name));
  }
}
