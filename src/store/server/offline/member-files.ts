/**
 * The data directory of a member while no agent runs on it, for what is done to it from outside: the lock that keeps an agent out is held
 * meanwhile. What the log has and the state has not is not looked at; after a stop in good order that is nothing.
 */
import { AgentError } from "../../../base/errors.ts";
import { silent } from "../../../base/ports.ts";
import { inspect, openDataDirectory } from "../../storage/data-dir/data-directory.ts";
import { LevelError } from "../../storage/level/errors.ts";
import { Generations } from "../../storage/level/generations.ts";
import { LevelStorage } from "../../storage/level/level-storage.ts";
import { LevelDatabases } from "../disk/level-databases.ts";

/** Nothing was changed. */
export class OfflineError extends AgentError<
  | { readonly code: "offline.no-member"; readonly path: string }
  /** The member's next start mends it. */
  | { readonly code: "offline.damaged"; readonly path: string }
> {
  override readonly name = "OfflineError";
}

/** Does `work` with the state of the member in `path`. Throws OfflineError, DataDirError (`data-dir.locked`: it runs) and LevelError. */
export async function withMemberFiles<Result>(
  path: string,
  work: (storage: LevelStorage) => Promise<Result>,
): Promise<Result> {
  const member = await inspect(path);
  if (member === null)
    throw new OfflineError(`${path} contains no member data; specify a member's data directory`, {
      code: "offline.no-member",
      path,
    });
  const data = await openDataDirectory(path, { name: member.name });
  try {
    const { damage } = await LevelDatabases.audit(data.db);
    const database = damage === null ? await Generations.pathIn(data.db) : null;
    if (database === null) throw damaged(path, damage?.message ?? `${data.db} has no database yet`, damage);
    const storage = await LevelStorage.open({ path: database }, { logger: silent }).catch((error) => {
      const isDamaged = error instanceof LevelError && error.code === "level.damaged";
      throw isDamaged ? damaged(path, error.message, error) : error;
    });
    try {
      return await work(storage);
    } finally {
      await storage.close();
    }
  } finally {
    await data.close();
  }
}

function damaged(path: string, problem: string, cause: unknown): OfflineError {
  return new OfflineError(
    `${problem}. Start the member once to rebuild the database, then stop it and retry`,
    { code: "offline.damaged", path },
    { cause },
  );
}
