/** The state databases of a server on this machine: level, in generations (store/storage/level/generations.ts). */

import type { SnapshotMeta } from "../../raft/entry.ts";
import { auditDatabase } from "../../storage/level/audit.ts";
import type { AuditOptions } from "../../storage/level/audit-thread.ts";
import { LevelError } from "../../storage/level/errors.ts";
import { Generations } from "../../storage/level/generations.ts";
import { type LevelModules, LevelStorage } from "../../storage/level/level-storage.ts";
import type { PackedRows } from "../../storage/level/packed-rows.ts";
import { retryOnFullDisk } from "../../storage/no-space.ts";
import { pendingBytesMax } from "../replication/state-machine.ts";
import type { StateDatabases } from "../server-parts.ts";

export interface Audit {
  /** Why the database cannot be used. */
  readonly damage: LevelError | null;
  /** For `openCurrent`. */
  readonly rows: readonly PackedRows[] | null;
}

export class LevelDatabases implements StateDatabases {
  readonly #generations: Generations;
  readonly #modules: LevelModules;
  /** Whether the database in use is one that has to be rebuilt. */
  #damaged = false;
  /** What the received database holds. */
  #received: Audit["rows"] = null;

  /** Reads the files of the database in use and compares them with their checksums. Changes nothing. */
  static async audit(directory: string, options: AuditOptions = {}): Promise<Audit> {
    try {
      const path = await Generations.pathIn(directory);
      const rows = path === null ? null : (await auditDatabase(path, options)).rows;
      return { damage: null, rows };
    } catch (error) {
      if (error instanceof LevelError && isDamage(error)) return { damage: error, rows: null };
      throw error;
    }
  }

  /** For a database that is damaged: it can only be received anew, and installed. The damaged files are kept as `N.damaged`. */
  static async openDamaged(directory: string, modules: LevelModules): Promise<LevelDatabases> {
    const databases = new LevelDatabases(await Generations.openDamaged(directory), modules);
    databases.#damaged = true;
    return databases;
  }

  /** Throws LevelError. */
  static async open(directory: string, modules: LevelModules): Promise<LevelDatabases> {
    return new LevelDatabases(await Generations.open(directory), modules);
  }

  private constructor(generations: Generations, modules: LevelModules) {
    this.#generations = generations;
    this.#modules = modules;
  }

  /** The database in use; `audited` is what its audit has just found. Verifies its value files by default. Throws LevelError. */
  openCurrent(audited: Audit["rows"] = null, { auditsValues = true } = {}): Promise<LevelStorage> {
    const { path } = this.#generations;
    return LevelStorage.open({ path, pendingBytesMax, audited, auditsValues }, this.#modules);
  }

  async receive(
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<{ readonly rows: number; readonly bytes: number }> {
    this.#received = null;
    const path = await this.#generations.incoming();
    try {
      const { packed, ...filled } = await LevelStorage.receive({ path, meta }, chunks);
      this.#received = packed;
      return filled;
    } catch (error) {
      // Half a store would take its room until the next one comes.
      await this.discard();
      throw error;
    }
  }

  async discard(): Promise<void> {
    this.#received = null;
    await this.#generations.incoming();
  }

  async install(): Promise<LevelStorage> {
    const wasDamaged = this.#damaged;
    await this.#generations.install(wasDamaged ? "damaged" : "whole", (write) => this.#withSpace(write));
    this.#damaged = false;
    const received = this.#received;
    this.#received = null;
    // A disk that has damaged one database is not trusted with the next before it was read back.
    const { rows } = wasDamaged
      ? await auditDatabase(this.#generations.path, { withRows: true })
      : { rows: received };
    return this.#withSpace(() => this.openCurrent(rows, { auditsValues: wasDamaged }));
  }

  #withSpace<Result>(write: () => Promise<Result>): Promise<Result> {
    const { full } = this.#modules;
    return full ? retryOnFullDisk(write, () => full(pendingBytesMax)) : write();
  }
}

/** What a rebuild mends; a database in use by another process, or of a newer release, is not damaged. */
export function isDamage(error: LevelError): boolean {
  return error.code === "level.damaged" || error.code === "level.open-failed";
}
