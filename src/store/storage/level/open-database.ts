/** Opens level with keys and values that are bytes, and says in our words why it does not open. */
import { Level } from "level";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { isNoSpace } from "../no-space.ts";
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

/** leveldb writes files when it opens. Without room for them nothing is damaged. */
function noRoom(path: string, cause: unknown): LevelError | null {
  if (!isNoSpace(cause)) return null;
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
  return new LevelError(
    `cannot open ${path}: ${messageOf(cause)}. Check the disk; if the files are damaged, remove the member from the ` +
      "cluster, empty its data directory and add it again",
    { code: "level.open-failed", path },
    { cause },
  );
}

/** The methods that an implementation of abstract-level's chained batch provides (its README, "Private API for implementors"). */
interface NativeBatch {
  _put(key: Uint8Array, value: Uint8Array): void;
  _del(key: Uint8Array): void;
  _clear(): void;
  _write(options: { readonly sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

/** A native batch keeps its capacity, so one that grew beyond this is replaced. */
const reusedBytesMax = 8 * 1024 * 1024;

/**
 * One native batch for all writes. The public API creates one per write and frees it only when V8 collects its handle, but V8
 * does not know its size: under load they add up to more memory than the rest of the database.
 */
export class ReusedBatch {
  readonly #database: Database;
  #native: NativeBatch;
  #bytes = 0;

  constructor(database: Database) {
    this.#database = database;
    this.#native = database.batch() as unknown as NativeBatch;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#bytes += key.length + value.length;
    this.#native._put(key, value);
  }

  del(key: Uint8Array): void {
    this.#bytes += key.length;
    this.#native._del(key);
  }

  /** The database must be open, and no row may be added until this resolves. */
  async write(options: { readonly sync: boolean }): Promise<void> {
    await this.#native._write(options);
    this.#native._clear();
    if (this.#bytes > reusedBytesMax) {
      await this.#native.close();
      this.#native = this.#database.batch() as unknown as NativeBatch;
    }
    this.#bytes = 0;
  }
}
