/** Opens level with keys and values that are bytes, and says in our words why it does not open. */
import { Level } from "level";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { LevelError } from "./errors.ts";

export type Database = Level<Uint8Array, Uint8Array>;

/**
 * Makes the database if there is none. Throws LevelError.
 *
 * Blocks are not compressed: leveldb then reads rows from its mapped files where they lie, and a random read costs 4.5
 * microseconds instead of 8 (256-byte values, test machine). Blocks of older databases are read as they are.
 */
export async function openDatabase(path: string): Promise<Database> {
  const database: Database = new Level(path, {
    keyEncoding: "view",
    valueEncoding: "view",
    compression: false,
  });
  try {
    await database.open();
  } catch (error) {
    const cause = error instanceof Error ? error.cause : undefined;
    if (errnoOf(cause) === "LEVEL_LOCKED") {
      throw new LevelError(
        `${path} is in use by another process; stop that process, or use a different --data-dir`,
        { code: "level.locked", path },
        { cause: error },
      );
    }
    throw noRoom(path, cause) ?? openFailed(path, cause ?? error);
  }
  return database;
}

/** leveldb writes files when it opens. Without room for them nothing is damaged, and it says so in words only. */
function noRoom(path: string, cause: unknown): LevelError | null {
  if (!/No space left on device|Disk quota exceeded/.test(messageOf(cause))) return null;
  return new LevelError(
    `not enough disk space to open ${path}; free some space and restart the member`,
    { code: "level.no-room", path },
    { cause },
  );
}

/** Makes a table of the rows that are in memory, then merges the files with keys from `first` to `last`. */
export async function compactRange(database: Database, first: Uint8Array, last: Uint8Array): Promise<void> {
  // `level` does not declare what it passes on of classic-level.
  const { compactRange: compact } = database as unknown as {
    compactRange(start: Uint8Array, end: Uint8Array): Promise<void>;
  };
  await compact.call(database, first, last);
}

export function openFailed(path: string, cause: unknown): LevelError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new LevelError(
    `cannot open ${path}: ${reason}. Check the disk; if the files are damaged, remove the member from the ` +
      "cluster, empty its data directory and add it again",
    { code: "level.open-failed", path },
    { cause },
  );
}
