/** What the backup operations of one leadership share. Those that write to the repository run one at a time. */
import type { Clock, Logger } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import type { AdminClient } from "../../../store/admin.ts";
import type { Registry } from "../../../units/core/registry.ts";
import type { VolumeLeader } from "../../volumes/shell/leader.ts";
import { backupKeys, type State, stateIn } from "../core/records.ts";
import { type Job, Jobs } from "./jobs.ts";
import { openRepository, type Repository, type RepositoryModules } from "./repository.ts";

export interface BackupModules extends RepositoryModules {
  /** The images of restic that hosts may fetch although the settings do not name them yet. */
  readonly imagesInSetup?: Set<string>;
  /** The store's cluster ID. */
  readonly storeId: string;
  readonly admin: Pick<AdminClient, "snapshot">;
  /** Calls `save` with a directory whose subdirectory `images` has these pushed images, if there are any. */
  readonly withImages?: (
    wanted: readonly string[],
    save: (directory: string, digests: readonly string[], bytes: number) => Promise<void>,
  ) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class BackupLeader {
  readonly volumes: VolumeLeader;
  readonly modules: BackupModules;
  readonly jobs: Jobs;
  readonly #queue = new SerialQueue();
  #readers = 0;
  #pruning: { readonly abort: AbortController; readonly ended: Promise<unknown> } | null = null;

  constructor(volumes: VolumeLeader, modules: BackupModules) {
    this.volumes = volumes;
    this.modules = modules;
    this.jobs = new Jobs(volumes.signal, modules.logger);
  }

  get registry(): Registry {
    return this.volumes.cluster.catalog.registry;
  }

  open(): Promise<Repository> {
    return openRepository(this.registry, this.modules);
  }

  exclusively<Result>(job: Job, work: () => Promise<Result>): Promise<Result> {
    job.begin("waiting for another backup");
    return this.#queue.run(() => {
      this.volumes.signal.throwIfAborted();
      return work();
    });
  }

  /** For restores, which take no lock in the repository. They interrupt a prune, which restic allows at any time. */
  async reading<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#readers++;
    try {
      this.#pruning?.abort.abort();
      await this.#pruning?.ended;
      return await work();
    } finally {
      this.#readers--;
    }
  }

  /** Skips or interrupts `work` for a restore. */
  async pruning(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (this.#readers > 0) return;
    const abort = new AbortController();
    const result = work(AbortSignal.any([abort.signal, this.volumes.signal]));
    this.#pruning = { abort, ended: result.catch(() => {}) };
    try {
      await result;
    } catch (error) {
      if (!abort.signal.aborted) throw error;
    } finally {
      this.#pruning = null;
    }
  }

  async updateState(change: (state: State) => Partial<State>): Promise<void> {
    await this.volumes.controller.change(({ catalog }, write) => {
      const state = stateIn(catalog.registry);
      write.record(backupKeys.state, { ...state, ...change(state) });
    });
  }
}
