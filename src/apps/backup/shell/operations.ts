/** The backup commands as the leader performs them, and the schedule. The routes have checked the types of the arguments. */
import { TaskLoop } from "../../../base/task-loop.ts";
import { conflict } from "../../spec/errors.ts";
import { isHostPath, volumeId } from "../../spec/volumes.ts";
import { findVolume, matchingVolume } from "../../volumes/core/groups.ts";
import type { VolumeLeader } from "../../volumes/shell/leader.ts";
import { backupKeys, settingsIn, stateIn } from "../core/records.ts";
import { listedId, projectAndName, underPresentIds } from "../core/renames.ts";
import { afterAttempt, dueRun, nextRunAt } from "../core/schedule.ts";
import { backupsOf } from "../core/snapshots.ts";
import { policyOf, statusOf } from "../core/status.ts";
import type { BackupStatus, JobView, RestoreRequest, SetupRequest } from "../core/views.ts";
import { BackupRun } from "./backup-run.ts";
import { Job } from "./jobs.ts";
import { BackupLeader, type BackupModules } from "./leader.ts";
import { requireSettings } from "./repository.ts";
import { Restores } from "./restores.ts";
import { checkSetup, setUp } from "./setup.ts";

/** The schedule follows the wall clock, which may be set meanwhile. */
const waitMs = { min: 1000, max: 60_000 } as const;
/** After the store has rejected the state of a run. */
const retryMs = { first: 60_000, max: 60_000 } as const;

export class BackupOperations {
  readonly #leader: BackupLeader;
  readonly #restores: Restores;

  /** Also starts the schedule, which runs until this agent stops leading. */
  constructor(volumes: VolumeLeader, modules: BackupModules) {
    this.#leader = new BackupLeader(volumes, modules);
    this.#restores = new Restores(this.#leader);
    const loop = new TaskLoop(
      { action: "run the scheduled backup", gapMs: waitMs.min, retryMs, step: () => this.#runSchedule() },
      { ...modules, signal: volumes.signal },
    );
    volumes.controller.onRecords((keys) => {
      if (keys.has(backupKeys.settings) || keys.has(backupKeys.state)) loop.wake();
    });
  }

  async status(): Promise<BackupStatus> {
    const { catalog, wallMs } = this.#leader.volumes.cluster;
    return statusOf(catalog, wallMs);
  }

  async job(id: string): Promise<JobView> {
    return this.#leader.jobs.find(id);
  }

  async setUp(request: SetupRequest): Promise<JobView> {
    const leader = this.#leader;
    checkSetup(request, leader.modules.clock.wallMs());
    // Rejects on a cluster without secrets.
    await leader.modules.secrets.list();
    return leader.jobs.start((job) => leader.exclusively(job, () => setUp(request, leader, job)));
  }

  async disable(): Promise<BackupStatus> {
    await this.#leader.volumes.controller.change(({ catalog }, write) =>
      write.record(backupKeys.settings, { ...requireSettings(catalog.registry), schedule: null }),
    );
    return this.status();
  }

  /** `text` may also be the ID of a volume that was removed. */
  async list(text: string | null): Promise<JobView> {
    const leader = this.#leader;
    const known = text === null ? undefined : matchingVolume(text, leader.volumes.cluster.catalog);
    return this.#start(async (job) => {
      job.begin("listing the backups");
      const snapshots = await (await leader.open()).restic(leader.volumes.signal).snapshots();
      const found = underPresentIds(backupsOf(snapshots), leader.volumes.cluster.catalog.allVolumes());
      const id = known ? volumeId(known) : text && (listedId(text, found) ?? text);
      job.add(found.filter(({ volume }) => id === null || volume === id));
    });
  }

  async run(): Promise<JobView> {
    const leader = this.#leader;
    return this.#start((job) =>
      leader.exclusively(job, () => new BackupRun(leader, job).all(Number.POSITIVE_INFINITY)),
    );
  }

  async verify(readsAll: boolean): Promise<JobView> {
    const leader = this.#leader;
    return this.#start((job) => leader.exclusively(job, () => new BackupRun(leader, job).verify(readsAll)));
  }

  async backUp(text: string): Promise<JobView> {
    const leader = this.#leader;
    const { catalog } = leader.volumes.cluster;
    const volume = findVolume(text, catalog);
    const id = volumeId(volume);
    if (isHostPath(volume))
      throw conflict(`${id} is a host path, which is not backed up; use a named volume`);
    if (policyOf(volume, catalog) === "off")
      throw conflict(
        `the services of ${id} have turned backups off; remove that setting, or use agent volume export ${id} PATH`,
      );
    return this.#start((job) =>
      leader.exclusively(job, () => new BackupRun(leader, job).one(findVolume(id, catalog))),
    );
  }

  async restore(text: string, request: RestoreRequest): Promise<JobView> {
    const { catalog } = this.#leader.volumes.cluster;
    // Only the repository knows the earlier IDs of a volume.
    const mayBeEarlierId = catalog
      .allVolumes()
      .some((each) => projectAndName(volumeId(each)) === projectAndName(text));
    const id = mayBeEarlierId ? text : volumeId(findVolume(text, catalog));
    return this.#start((job) => this.#restores.one(id, request, job));
  }

  async restoreAll({ at }: RestoreRequest): Promise<JobView> {
    return this.#start((job) => this.#restores.all(at, job));
  }

  #start(work: (job: Job) => Promise<void>): Job {
    requireSettings(this.#leader.registry);
    return this.#leader.jobs.start(work);
  }

  async #runSchedule(): Promise<number> {
    const leader = this.#leader;
    const { clock, logger } = leader.modules;
    const now = (): number => Math.floor(clock.wallMs());
    const due = () => {
      const settings = settingsIn(leader.registry);
      return settings && dueRun(settings, stateIn(leader.registry).run, now());
    };
    const runIfDue = async (job: Job): Promise<void> => {
      const run = due();
      if (!run) return;
      await leader.updateState(() => ({ run }));
      await new BackupRun(leader, job).all(run.startedAt);
      await leader.updateState(() => ({ run: afterAttempt(run, job.problems.length > 0, now()) }));
      logger.info({ backups: job.backups.length, failures: job.problems.length }, "scheduled backup ended");
    };
    const job = due() && new Job();
    const problem = job && (await leader.jobs.attempt(() => leader.exclusively(job, () => runIfDue(job))));
    if (problem) throw conflict(problem);
    const settings = settingsIn(leader.registry);
    const dueAt = (settings && nextRunAt(settings, stateIn(leader.registry).run)) ?? Number.POSITIVE_INFINITY;
    return Math.min(waitMs.max, dueAt - now());
  }
}
