/**
 * DATA/member/registered: the id under which a member has registered at a discovery service. A member that is stopped before its cluster is
 * complete has no other data, and goes on by this file; one that lost its data has lost this file, too.
 */
import { readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { makeDirectory, memberDirectory, unusable } from "./data-directory.ts";

export interface RegisteredFile {
  /** Whether it says this id. */
  says(id: string): Promise<boolean>;
  /** Durably. Makes the data directory if need be. Throws DataDirError. */
  write(id: string): Promise<void>;
}

export function registeredFile(dataDir: string): RegisteredFile {
  const directory = memberDirectory(dataDir);
  const path = join(directory, "registered");
  return {
    says: async (id) => (await readFile(path, "utf8").catch(() => "")).trim() === id,
    async write(id) {
      await makeDirectory(directory);
      await writeDurably(path, `${id}\n`).catch((error) => {
        throw unusable(directory, error);
      });
    },
  };
}

async function writeDurably(path: string, text: string): Promise<void> {
  await writeFile(path, text, { mode: 0o600, flush: true });
  await syncDirectory(dirname(path));
}
