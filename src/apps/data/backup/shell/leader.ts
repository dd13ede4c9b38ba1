/** What the backup operations of one leadership share. Those that write to the repository run one at a time. */

import { AgentError, messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { AdminClient } from "../../../../store/state/admin.ts";
import { mayBeLateForMs } from "../../../../units/core/host-state.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import type { Intent } from "../../../rollout/operations/core/records.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { grantKey, isWithinShare, projectOfVolume } from "../../../spec/model/grant.ts";
import { isHostPath, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { findVolume } from "../../volumes/core/groups.ts";
import type { RunningTask, VolumeLeader } from "../../volumes/shell/leader.ts";
import type { Standbys } from "../../volumes/standby/shell/standbys.ts";
import { locationOfVolume, outermostPaths } from "../core/directories.ts";
import { type BackupIntent, backupLimits } from "../core/operations.ts";
import { backupKeys, type State, stateIn } from "../core/records.ts";
import { type FoundBackup, underPresentIds } from "../core/renames.ts";
import { damageIn } from "../core/repository.ts";
import { nameInBackup } from "../core/restore.ts";
import { isOwnSnapshot } from "../core/snapshot-restore.ts";
import { backupsOf } from "../core/snapshots.ts";
import type { Waiting } from "../core/time-slices.ts";
import type { BackupView } from "../core/views.ts";
import { openRepository, type Repository, type RepositoryModules, requireSettings } from "./repository.ts";

export interface BackupModules extends RepositoryModules {
  /** The images of restic that hosts may fetch although the settings do not name them yet. */
  readonly imagesInSetup?: Set<string>;
  readonly standbys?: Pick<Standbys, "snapshotsOf" | "restore" | "restoreAll"> | undefined;
  /** The store's cluster ID. */
  readonly storeId: string;
  readonly admin: Pick<AdminClient, "snapshot">;
  /** Calls `save` with a directory whose subdirectory `images` has these pushed images, if there are any. */
  readonly withImages?: (
    wanted: readonly string[],
    save: (directory: string, digests: readonly string[], bytes: number) => Promise<void>,
  ) => Promise<void>;
  /** True until an admin has been given the recovery key. */
  readonly isKeyMissing?: () => Promise<boolean>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const loadErrorLimits = { length: 8192, operations: 64 } as const;
export const problemLengthMax = 600;
export const leaderChanged =
  "the leader changed before the operation ended; see agent backup status, and run the command again";

export class BackupLeader {
  readonly volumes: VolumeLeader;
  readonly modules: BackupModules;
  /** By operation. */
  readonly loadErrors: Map<number, string> = new Map();
  readonly #queue = new SerialQueue();
  readonly #waiters = new Set<{ readonly yields: boolean }>();
  /** A host restores one replica's volumes at a time. */
  readonly #fills = new SerialQueue();
  /** Commands decide on the operations that are running, so they are recorded one at a time. */
  readonly #begins = new SerialQueue();
  #readers = 0;
  #pruning: { readonly abort: AbortController; readonly ended: Promise<unknown> } | null = null;

  constructor(volumes: VolumeLeader, modules: BackupModules) {
    this.volumes = volumes;
    this.modules = modules;
  }

  get registry(): Registry {
    return this.volumes.cluster.catalog.registry;
  }

  open(): Promise<Repository> {
    return openRepository(this.registry, this.modules);
  }

  /** The backups in the repository, under the present IDs of their volumes. */
  async list(signal: AbortSignal): Promise<FoundBackup[]> {
    const snapshots = await (await this.open()).restic(signal).snapshots();
    return underPresentIds(backupsOf(snapshots), this.volumes.cluster.catalog.allVolumes());
  }

  /** Resolves to why `work` failed, or to null. */
  async attempt(work: () => Promise<unknown>): Promise<string | null> {
    try {
      await work();
      return null;
    } catch (error) {
      if (this.volumes.signal.aborted) return leaderChanged;
      // A bug here must not stop one leader after another.
      if (!(error instanceof AgentError))
        this.modules.logger.error({ error }, "backup operation failed unexpectedly");
      return messageOf(error).slice(0, problemLengthMax);
    }
  }

  /** The key cannot go into the repository, because every host with a volume gets the password. Throws ServiceError. */
  async assertKeySaved(command: string): Promise<void> {
    if (await this.modules.isKeyMissing?.())
      throw conflict(
        `restoring the cluster needs its recovery key, which has not been saved; run (umask 077; agent recovery-key > recovery.key), move that file off the cluster, and run ${command} again`,
      );
  }

  /** Records an operation, and returns its ID. */
  begin(
    decide: (cluster: Cluster) => Omit<Intent, "project"> & { readonly project?: string | undefined },
    needsRepository = true,
  ): Promise<number> {
    const { operations } = this.volumes.controller;
    return this.#begins.run(() =>
      this.volumes.step(({ cluster, write }) => {
        const intent = decide(cluster);
        if (needsRepository) requireSettings(this.registry);
        // By kind, so that a queue of backups cannot keep a restore from starting.
        const active = operations.active<Partial<BackupIntent>, unknown>(intent.kind);
        const { length } = active;
        const holderOf = ({ grant }: Pick<Intent, "grant">): string | undefined => grant && grantKey(grant);
        const own = active.filter(
          (each) => each.request.yields && holderOf(each) === holderOf(intent),
        ).length;
        const isCounted = (intent.request as Partial<BackupIntent>).yields;
        if (isCounted && !isWithinShare({ own, all: length, limit: backupLimits.running }))
          throw new ServiceError(
            "services.busy",
            `${own} backups of deployers' volumes are waiting; try again later`,
          );
        if (length >= backupLimits.running)
          throw new ServiceError("services.busy", `${length} backup operations are running; try again later`);
        // Only a full name, such as db.shop or db.shop/data, says which project it concerns.
        const project = intent.project ?? projectOfVolume(`${intent.subject}/`);
        return operations.begin(write, { ...intent, project: project === defaultProject ? null : project });
      }),
    );
  }

  get waiting(): Waiting {
    if (this.#waiters.size === 0) return "none";
    return [...this.#waiters].every(({ yields }) => yields) ? "yielding" : "others";
  }

  /** `signal` ends the wait for its turn. */
  exclusively<Result>(
    report: { begin(step: string): void },
    work: () => Promise<Result>,
    signal: AbortSignal = this.volumes.signal,
    yields = false,
  ): Promise<Result> {
    report.begin("waiting for another backup");
    const waiter = { yields };
    this.#waiters.add(waiter);
    const begin = (): Promise<Result> => {
      this.#waiters.delete(waiter);
      report.begin("starting");
      return work();
    };
    return this.#queue.runUnlessAborted(begin, signal).finally(() => this.#waiters.delete(waiter));
  }

  /** Restores those of the task's volumes that have one of `backups` into their staged directories, and returns them. */
  fill(task: RunningTask, backups: readonly BackupView[]): Promise<Volume[]> {
    if (backups.some(({ snapshotOf }) => snapshotOf)) return this.#fillFromSnapshots(task, backups);
    const { to } = task.volumes[0]!.task!;
    const restore = async (): Promise<Volume[]> => {
      const repository = await this.open();
      const filled: Volume[] = [];
      for (const volume of task.volumes) {
        const { snapshot, backupOf } = backups.find((backup) => backup.volume === volumeId(volume)) ?? {};
        if (!snapshot) continue;
        const savedName = backupOf && nameInBackup(backupOf);
        if (!isHostPath(volume))
          await repository.onHost(
            to,
            { type: "restore", staged: task.staged(volume), snapshot, savedName },
            task,
          );
        filled.push(volume);
      }
      const paths = outermostPaths(filled).map((volume) => ({
        location: locationOfVolume(volume),
        snapshot: backups.find((backup) => backup.volume === volumeId(volume))!.snapshot,
      }));
      // A host path has no generations, so it changes before the commit, while the task holds the replicas. They stop first, because a
      // container may be able to reach the staged files.
      if (paths.length > 0) await task.stopReplicas();
      for (const path of paths) await repository.onHost(to, { type: "stage-path", ...path }, task);
      for (const { location } of paths) await repository.onHost(to, { type: "replace-path", location }, task);
      return filled;
    };
    return this.reading(() => this.#fills.runUnlessAborted(restore, task.signal, to)).catch(
      async (error: unknown) => {
        const damage = damageIn(error);
        if (damage !== null) await this.attempt(() => this.updateState(() => ({ damage })));
        throw error;
      },
    );
  }

  async #fillFromSnapshots(task: RunningTask, backups: readonly BackupView[]): Promise<Volume[]> {
    if (isOwnSnapshot(backups) && (await this.modules.standbys!.restoreAll(backups[0]!.snapshot, task)))
      return [...task.volumes];
    for (const volume of task.volumes) {
      const { snapshot, snapshotOf } = backups.find((backup) => backup.volume === volumeId(volume))!;
      const source = findVolume(snapshotOf!, this.volumes.cluster.catalog);
      await this.modules.standbys!.restore(volume, source, snapshot, task);
    }
    return [...task.volumes];
  }

  /** Waits until each host with volumes has reported to this leader or counts as down. */
  async awaitHosts({ until }: Pick<RunningOperation, "until">): Promise<void> {
    await this.volumes.controller.awaitLateHosts();
    await until(() => {
      const { cluster } = this.volumes;
      return cluster.catalog.allVolumes().every(({ machine }) => mayBeLateForMs(machine, cluster) <= 0);
    });
  }

  keepLoadErrors(operation: number, errors: string): void {
    this.loadErrors.set(operation, errors.slice(0, loadErrorLimits.length));
    for (const id of [...this.loadErrors.keys()].slice(0, -loadErrorLimits.operations))
      this.loadErrors.delete(id);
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
