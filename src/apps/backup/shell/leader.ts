/** What the backup operations of one leadership share. Those that write to the repository run one at a time. */
import type { Clock, Logger } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { sleep } from "../../../base/sleep.ts";
import type { AdminClient } from "../../../store/admin.ts";
import type { KvClient } from "../../../store/kv.ts";
import type { Registry } from "../../../units/core/registry.ts";
import { put, unchanged } from "../../../units/core/registry-writes.ts";
import type { RegistryView } from "../../../units/shell/registry-view.ts";
import { storeKey } from "../../services/core/records.ts";
import { conflict } from "../../volumes/core/groups.ts";
import type { VolumeLeader } from "../../volumes/shell/leader.ts";
import { backupKeys, type Settings, type State, stateIn } from "../core/records.ts";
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
  readonly kv: KvClient;
  readonly view: RegistryView;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class BackupLeader {
  readonly volumes: VolumeLeader;
  readonly modules: BackupModules;
  readonly jobs: Jobs;
  readonly #queue = new SerialQueue();
  #readers = 0;
  #written = new AbortController();
  #pruning: { readonly abort: AbortController; readonly ended: Promise<unknown> } | null = null;

  constructor(volumes: VolumeLeader, modules: BackupModules) {
    this.volumes = volumes;
    this.modules = modules;
    this.jobs = new Jobs(volumes.signal, modules.logger);
  }

  get registry(): Registry {
    return this.modules.view.registry;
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

  /** Resolves after `ms`, when the settings or the state are written, or when the leadership ends. */
  untilWritten(ms: number): Promise<void> {
    this.#written = new AbortController();
    return sleep(this.modules.clock, ms, AbortSignal.any([this.#written.signal, this.volumes.signal]));
  }

  updateState(change: (state: State) => Partial<State>): Promise<void> {
    const state = stateIn(this.registry);
    return this.write({ state: { ...state, ...change(state) } });
  }

  /** The values must be derived from the registry as it is now. */
  async write(values: { readonly settings?: Settings; readonly state?: State }): Promise<void> {
    const { kv, view } = this.modules;
    const entries = Object.entries(values).map(([name, value]) => {
      const key = backupKeys[name as keyof typeof values];
      return { key: storeKey(key), revision: this.registry.records.get(key)?.revision ?? 0, value };
    });
    const { succeeded, header } = await kv.txn(
      {
        compare: entries.map(({ key, revision }) => unchanged(key, revision)),
        success: entries.map(({ key, value }) => put(key, JSON.stringify(value))),
      },
      { signal: this.volumes.signal },
    );
    await view.reached(header!.revision);
    this.#written.abort();
    if (!succeeded) throw conflict("the backup settings changed meanwhile; run the command again");
  }
}
