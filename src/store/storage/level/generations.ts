/**
 * Which database counts. DB/<number>/ are databases, DB/CURRENT names the one in use; it changes by rename, so after a
 * crash at any moment it names the old one or the new one, each whole. What CURRENT does not name is removed on open, except for
 * N.damaged, the files of a database that had to be rebuilt.
 *
 *     DB/1, CURRENT=1 -> receive into DB/2 -> sync -> CURRENT.tmp=2 -> sync -> rename -> sync DB -> remove DB/1
 */
import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errnoOf, unlessMissing } from "../../../base/errors.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { LevelError } from "./errors.ts";

const numbered = /^[1-9]\d{0,14}$/;
/** A damaged database, kept for whoever wants to know how it came about. */
const asideName = /^[1-9]\d{0,14}\.damaged$/;

const correctIt = "write the name of the database directory next to it into the file";

export class Generations {
  readonly #directory: string;
  #current: number;

  /** Opens DB, making it if it does not exist, and removes what a crash left behind. Throws LevelError. */
  static async open(directory: string): Promise<Generations> {
    await makeDirectory(directory);
    const current = await readCurrent(directory);
    const generations = new Generations(directory, current ?? 1);
    if (current !== null) await assertNamed(directory, current);
    if (current === null) await generations.#point(1);
    await generations.#removeOthers();
    return generations;
  }

  /** The database in use in DB, or null in a directory that has none yet. Changes nothing. Throws LevelError. */
  static async pathIn(directory: string): Promise<string | null> {
    try {
      const current = await readCurrent(directory);
      if (current === null) return null;
      await assertNamed(directory, current);
      return join(directory, String(current));
    } catch (error) {
      if (errnoOf(error) === "ENOENT") return null;
      throw error;
    }
  }

  /**
   * Opens DB although what it holds is damaged, CURRENT itself perhaps: only to receive a new database and install it. Nothing is
   * changed by this call.
   */
  static async openDamaged(directory: string): Promise<Generations> {
    await makeDirectory(directory);
    const current = await readCurrent(directory).catch((error) => {
      if (error instanceof LevelError) return null;
      throw error;
    });
    const numbers = await databasesIn(directory);
    const isThere = current !== null && (numbers.length === 0 || numbers.includes(current));
    return new Generations(directory, isThere ? current : Math.max(1, ...numbers));
  }

  private constructor(directory: string, current: number) {
    this.#directory = directory;
    this.#current = current;
  }

  /** The database in use. It may not exist yet: a new member. */
  get path(): string {
    return this.#pathOf(this.#current);
  }

  /** An unused place beside it for one that is being received; whatever was there is removed. */
  async incoming(): Promise<string> {
    const path = this.#pathOf(this.#current + 1);
    await rm(path, { recursive: true, force: true });
    return path;
  }

  /**
   * Makes the database at `incoming()` the one in use; it must be durable and closed. The former one must be closed too,
   * and is removed; a damaged one is kept beside it as `N.damaged`, in place of any that was. `withSpace` may repeat a write.
   */
  async install(
    former: "whole" | "damaged" = "whole",
    withSpace: (write: () => Promise<void>) => Promise<void> = (write) => write(),
  ): Promise<void> {
    await syncDirectory(this.#directory);
    await withSpace(() => this.#point(this.#current + 1));
    if (former === "damaged") await this.#setAside();
    this.#current += 1;
    await this.#removeOthers();
  }

  #pathOf(generation: number): string {
    return join(this.#directory, String(generation));
  }

  async #point(generation: number): Promise<void> {
    const temporary = join(this.#directory, "CURRENT.tmp");
    await writeFile(temporary, `${generation}\n`, { mode: 0o600, flush: true });
    await rename(temporary, join(this.#directory, "CURRENT"));
    await syncDirectory(this.#directory);
  }

  /** A crash before this is done leaves a directory that CURRENT does not name: the next start removes it. */
  async #setAside(): Promise<void> {
    for (const name of await readdir(this.#directory)) {
      if (asideName.test(name)) await rm(join(this.#directory, name), { recursive: true, force: true });
    }
    const path = this.#pathOf(this.#current);
    await unlessMissing(rename(path, `${path}.damaged`));
    await syncDirectory(this.#directory);
  }

  async #removeOthers(): Promise<void> {
    for (const name of await readdir(this.#directory)) {
      if (name === "CURRENT" || name === String(this.#current) || asideName.test(name)) continue;
      await rm(join(this.#directory, name), { recursive: true, force: true });
    }
  }
}

async function databasesIn(directory: string): Promise<number[]> {
  return (await readdir(directory)).filter((name) => numbered.test(name)).map(Number);
}

/** A CURRENT that names nothing beside databases is damaged: believed, it would have them removed. Throws LevelError. */
async function assertNamed(directory: string, current: number): Promise<void> {
  const numbers = await databasesIn(directory);
  if (numbers.length === 0 || numbers.includes(current)) return;
  const path = join(directory, "CURRENT");
  throw badCurrent(path, `refers to ${current}, which does not exist; ${correctIt}`);
}

async function makeDirectory(directory: string): Promise<void> {
  try {
    await mkdir(directory, { mode: 0o700 });
    await syncDirectory(dirname(directory));
  } catch (error) {
    if (errnoOf(error) !== "EEXIST") throw error;
  }
}

/** Null in a directory that has no database yet. Never guesses: a directory with databases but no CURRENT is refused. */
async function readCurrent(directory: string): Promise<number | null> {
  const path = join(directory, "CURRENT");
  let text: string;
  try {
    text = await readFile(path, "latin1");
  } catch (error) {
    if (errnoOf(error) !== "ENOENT") throw error;
    const others = (await readdir(directory)).filter((name) => name !== "CURRENT.tmp");
    if (others.length === 0) return null;
    throw badCurrent(path, "is missing; recreate it with the name of the database directory next to it");
  }
  const generation = /^[1-9]\d{0,14}\n$/.test(text) ? Number(text) : null;
  if (generation !== null) return generation;
  throw badCurrent(path, `does not contain a number; ${correctIt}`);
}

function badCurrent(path: string, problem: string): LevelError {
  return new LevelError(`${path} ${problem}`, { code: "level.open-failed", path });
}
