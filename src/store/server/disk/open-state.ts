/**
 * The log and the state of a member, opened so that they belong together. Whole files: the log behind its own snapshot, and level.
 * Damaged or lost rows are rebuilt from what the member still has: its newest snapshot file, or nothing, and the log from there on.
 *
 *     level whole, not behind the log's snapshot  -> as it is
 *     level whole, but behind it                  -> the log from an older snapshot file on; level catches up by replay
 *     level damaged, or behind the file, too      -> level anew from the file, the log from there on; the damaged files stay as N.damaged
 *     the log does not reach back that far        -> refused, nothing changed
 */
import { readdir } from "node:fs/promises";
import { AgentError } from "../../../base/errors.ts";
import { Index } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import type { DataDirectory } from "../../storage/data-dir/data-directory.ts";
import { LevelError } from "../../storage/level/errors.ts";
import type { LevelModules } from "../../storage/level/level-storage.ts";
import { StreamEncoder } from "../../storage/level/stream-format.ts";
import { SnapshotFileError } from "../../storage/snapshot/errors.ts";
import type { SnapshotFile } from "../../storage/snapshot/snapshot-file.ts";
import type { SnapshotFiles } from "../../storage/snapshot/snapshot-files.ts";
import { WalError } from "../../storage/wal/errors.ts";
import { emptySnapshot } from "../../storage/wal/replay.ts";
import { Wal, type WalModules } from "../../storage/wal/wal.ts";
import type { ClusterIdentity } from "../identity.ts";
import type { RecoveredLog, StateDatabase } from "../server-parts.ts";
import { isDamage, LevelDatabases } from "./level-databases.ts";

/** The rows cannot be rebuilt from what is here. Nothing was changed. */
export class StateError extends AgentError<{ readonly code: "server.state-damaged"; readonly path: string }> {
  override readonly name = "StateError";
}

export interface OpenedState {
  readonly log: Wal;
  readonly recovered: RecoveredLog;
  readonly databases: LevelDatabases;
  readonly database: StateDatabase;
}

export interface OpenStateModules {
  readonly files: SnapshotFiles;
  readonly level: LevelModules;
  readonly wal: WalModules;
  readonly logger: Logger;
}

type OpenedLog = Awaited<ReturnType<typeof Wal.open>>;

/** Throws WalError, LevelError, SnapshotFileError or StateError; everything is closed then. */
export async function openState(
  data: DataDirectory,
  identity: ClusterIdentity,
  modules: OpenStateModules,
): Promise<OpenedState> {
  return new Opening(data, identity, modules).open();
}

class Opening {
  readonly #data: DataDirectory;
  readonly #identity: ClusterIdentity;
  readonly #modules: OpenStateModules;
  /** Opened during the audit, behind its own snapshot. */
  #log: Promise<OpenedLog> | null = null;

  constructor(data: DataDirectory, identity: ClusterIdentity, modules: OpenStateModules) {
    this.#data = data;
    this.#identity = identity;
    this.#modules = modules;
  }

  async open(): Promise<OpenedState> {
    // A large database is read by another thread while this one reads the log.
    const meanwhile = async (): Promise<void> => {
      this.#log = this.#openLog(null);
      await this.#log.catch(() => {});
    };
    const { damage, rows } = await LevelDatabases.audit(this.#data.db, { withRows: true, meanwhile });
    if (damage !== null) {
      const log = await this.#log?.catch(() => null);
      await log?.wal.close();
      return this.#rebuild(damage.message);
    }
    // The log first: one that is damaged, or missing beside a state, is refused before level changes anything.
    const { wal, recovered } = await (this.#log ?? this.#openLog(null));
    let database: StateDatabase;
    let databases: LevelDatabases;
    try {
      databases = await LevelDatabases.open(this.#data.db, this.#modules.level);
      database = await databases.openCurrent(rows);
    } catch (error) {
      await wal.close();
      if (error instanceof LevelError && isDamage(error)) return this.#rebuild(error.message);
      throw error;
    }
    const applied = database.appliedIndex;
    if (applied >= recovered.snapshot.index) return { log: wal, recovered, databases, database };
    await wal.close();
    const problem = `${this.#data.db} is at index ${applied}, but the log starts after index ${recovered.snapshot.index}: the entries in between are missing`;
    const older = await this.#replayFrom(applied);
    if (older !== null) {
      this.#modules.logger.warn(
        { problem, from: older.recovered.snapshot.index },
        "replaying the log from an older snapshot",
      );
      return { ...older, databases, database };
    }
    await database.close();
    return this.#rebuild(problem);
  }

  /** The log from the newest snapshot on that is not ahead of `applied`, or null if it does not reach back there. */
  async #replayFrom(applied: Index): Promise<{ log: Wal; recovered: RecoveredLog } | null> {
    const meta = this.#modules.files.newest?.meta ?? emptySnapshot;
    if (meta.index > applied) return null;
    const opened = await this.#openLog(meta).catch((error) => {
      if (error instanceof WalError) return null;
      throw error;
    });
    return opened && { log: opened.wal, recovered: opened.recovered };
  }

  async #rebuild(problem: string): Promise<OpenedState> {
    const { logger, level } = this.#modules;
    logger.error({ problem }, "database is damaged; rebuilding");
    const file = await this.#provenFile();
    const meta = file?.meta ?? emptySnapshot;
    const { wal, recovered } = await this.#openLog(meta).catch((error) => {
      throw error instanceof WalError ? this.#refused(problem, file, error) : error;
    });
    try {
      // A log that was lost behind the file goes on from the file.
      if (file !== null && recovered.entries.length === 0) await wal.recordSnapshot(meta, Index(0));
      const databases = await LevelDatabases.openDamaged(this.#data.db, level);
      const { rows, bytes } = await databases.receive(meta, file?.stream() ?? emptyStream());
      const database = await databases.install();
      const fields = { index: meta.index, rows, bytes, entries: recovered.entries.length };
      logger.warn(fields, "rebuilt the database; kept the damaged files next to it");
      return { log: wal, recovered, databases, database };
    } catch (error) {
      await wal.close();
      throw error;
    }
  }

  /** The newest file, read and found good; one that is not is of no use to anybody. */
  async #provenFile(): Promise<SnapshotFile | null> {
    const { files, logger } = this.#modules;
    const file = files.newest;
    try {
      await file?.prove();
      return file;
    } catch (error) {
      if (!(error instanceof SnapshotFileError) || error.code !== "snapshot-file.damaged") throw error;
      logger.error({ path: file!.path, error: error.message }, "snapshot file damaged");
      return null;
    }
  }

  #refused(problem: string, file: SnapshotFile | null, cause: WalError): StateError {
    const from = file === null ? "there is no snapshot file" : `${file.path} is at index ${file.meta.index}`;
    return new StateError(
      `${problem}. Cannot rebuild the database: ${from}, and the log lacks the remaining entries (${cause.message.split(". ")[0]}). ` +
        "Remove the member from the cluster, empty its data directory and add it again; restore a single-member cluster " +
        "from a snapshot (docs/guide/disaster-recovery.md)",
      { code: "server.state-damaged", path: this.#data.db },
      { cause },
    );
  }

  async #openLog(base: SnapshotMeta | null): Promise<OpenedLog> {
    return Wal.open(
      {
        directory: this.#data.wal,
        metadata: this.#identity,
        existing: await holdsAnything(this.#data.db),
        base,
      },
      this.#modules.wal,
    );
  }
}

/** A member that has, or had, a state has had a log. */
async function holdsAnything(directory: string): Promise<boolean> {
  return (await readdir(directory).catch(() => [])).some((name) => name !== "CURRENT.tmp");
}

async function* emptyStream(): AsyncGenerator<Uint8Array> {
  const encoder = new StreamEncoder();
  yield encoder.head(Index(0));
  yield encoder.end();
}
