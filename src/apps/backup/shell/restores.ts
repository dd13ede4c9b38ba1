/** Starts the tasks that restore volumes. A job ends when they are recorded, and clients follow them like any other task. */

import { SerialQueue } from "../../../base/serial-queue.ts";
import type { Cluster } from "../../services/core/observe.ts";
import { followsRecords } from "../../services/core/slots/placement.ts";
import { conflict } from "../../spec/errors.ts";
import { isHostPath, isRunning, type Volume, volumeId, waysOut } from "../../spec/volumes.ts";
import { isLive, writtenWith } from "../../volumes/core/groups.ts";
import type { RunningTask } from "../../volumes/shell/leader.ts";
import { underPresentIds } from "../core/renames.ts";
import { damageIn } from "../core/repository.ts";
import { planRestore, type RestorePlan } from "../core/restore.ts";
import { type Backup, backupsOf, isoTime } from "../core/snapshots.ts";
import { policyOf } from "../core/status.ts";
import type { RestoreRequest } from "../core/views.ts";
import type { Job } from "./jobs.ts";
import type { BackupLeader } from "./leader.ts";
import type { Repository } from "./repository.ts";

export class Restores {
  readonly #leader: BackupLeader;
  /** A host restores one replica's volumes at a time. */
  readonly #queue = new SerialQueue();

  constructor(leader: BackupLeader) {
    this.#leader = leader;
  }

  one(id: string, request: RestoreRequest, job: Job): Promise<void> {
    return this.#withBackups(job, (start, backups) =>
      start((cluster) => planRestore(id, request, backups, cluster)),
    );
  }

  /** Every volume whose host is not live, or whose directory is missing. */
  all(at: number | undefined, job: Job): Promise<void> {
    const { volumes: leader, jobs } = this.#leader;
    const { catalog } = leader.cluster;
    return this.#withBackups(job, async (start, backups) => {
      const found = underPresentIds(backups, catalog.allVolumes());
      const hasBackup = (volume: Volume): boolean => found.some((each) => each.volume === volumeId(volume));
      const { lost, down } = await this.#lostVolumes((volume) => volume.hasData || hasBackup(volume));
      const tried = new Set<string>();
      // Those with a backup come first, because their tasks take the rest of their group along.
      for (const volume of [...lost.filter(hasBackup), ...lost.filter((each) => !hasBackup(each))]) {
        const id = volumeId(volume);
        if (tried.has(id) || job.tasks.some(({ volumes }) => volumes.includes(id))) continue;
        if (!hasBackup(volume) && policyOf(volume, catalog) === "off") {
          const advice = isHostPath(volume)
            ? waysOut(volume)
            : `start empty with agent volume restore ${id} --empty`;
          job.notes.push(`${id} is not backed up; ${advice}`);
          continue;
        }
        // The other volumes of a replica may have their data, and must not go back in time unasked.
        const isLost = (each: Volume): boolean =>
          !each.hasData || lost.some((other) => volumeId(other) === volumeId(each));
        const wasLive = !down.has(volume.machine);
        const only = wasLive && !writtenWith(volume, catalog).every(isLost);
        const plan = (cluster: Cluster): RestorePlan => {
          if (isLive(volume.machine, cluster) !== wasLive)
            throw conflict(
              `${id} was not restored, because ${volume.host} ${wasLive ? "stopped responding" : "responds again"}; see agent volume status ${id}`,
            );
          return planRestore(id, { at, only, takesTied: true }, backups, cluster);
        };
        const problem = await jobs.attempt(() => start(plan));
        if (problem !== null) job.problems.push(problem.includes(id) ? problem : `${id}: ${problem}`);
        tried.add(id);
      }
      if (lost.length === 0) job.notes.push("Every volume is on a live host. Nothing was restored.");
    });
  }

  /** `down` are the machines whose volumes count as lost without a search. */
  async #lostVolumes(
    needsDirectory: (volume: Volume) => boolean,
  ): Promise<{ lost: Volume[]; down: Set<string> }> {
    await this.#leader.volumes.controller.assertNoLateHost();
    const { cluster, signal, modules } = this.#leader.volumes;
    const lost: Volume[] = [];
    const idle = cluster.catalog.allVolumes().filter(({ task }) => !isRunning(task));
    const down = new Set(idle.map(({ machine }) => machine).filter((machine) => !isLive(machine, cluster)));
    for (const [machine, volumes] of Map.groupBy(idle, (volume) => volume.machine)) {
      if (down.has(machine)) lost.push(...volumes);
      else if (followsRecords(machine, cluster)) {
        const found = await modules.hosts.survey(machine, null, signal);
        // A volume that was started empty on purpose gets its directory with its first replica.
        const isMissing = (volume: Volume): boolean =>
          (volume.hasData || volume.task?.kind !== "reset") &&
          !found.some(
            ({ owner, name, state, generation }) =>
              owner === volume.owner &&
              name === volume.name &&
              (state === "active" || (state === "staged" && generation === volume.generation)),
          );
        lost.push(
          ...volumes.filter((volume) => !isHostPath(volume) && needsDirectory(volume) && isMissing(volume)),
        );
      }
    }
    return { lost, down };
  }

  #withBackups(
    job: Job,
    work: (
      start: (decide: (cluster: Cluster) => RestorePlan) => Promise<void>,
      backups: readonly Backup[],
    ) => Promise<void>,
  ): Promise<void> {
    const { volumes: leader } = this.#leader;
    return this.#leader.reading(async () => {
      job.begin("listing the backups");
      const repository = await this.#leader.open();
      const backups = backupsOf(await repository.restic(leader.signal).snapshots());
      await work(async (decide) => {
        let plan!: RestorePlan;
        const task = await leader.replace(
          { kind: "restore", choose: ({ cluster }) => (plan = decide(cluster)) },
          (running) => this.#leader.reading(() => this.#fill(plan, repository, running)),
        );
        job.tasks.push(task);
        job.add(plan.backups);
        for (const { volume, time, snapshot } of plan.backups)
          job.notes.push(
            `${volume}: using the backup of ${isoTime(time)} (snapshot ${snapshot.slice(0, 8)})`,
          );
        for (const other of plan.others) {
          const fate = isHostPath(other)
            ? `is a host path; copy it to ${task.host} yourself`
            : "starts empty";
          job.notes.push(
            `${volumeId(other)}: ${plan.volumes.includes(other) ? fate : "not restored, and left as it is"}`,
          );
        }
      }, backups);
    });
  }

  #fill({ to, backups }: RestorePlan, repository: Repository, task: RunningTask): Promise<Volume[]> {
    return this.#queue.run(async () => {
      const volumes = task.volumes.flatMap((volume) => {
        const snapshot = backups.find((backup) => backup.volume === volumeId(volume))?.snapshot;
        return snapshot ? { volume, snapshot } : [];
      });
      for (const { volume, snapshot } of volumes)
        await repository
          .onHost(to, { type: "restore", staged: task.staged(volume), snapshot }, task)
          .catch(async (error: unknown) => {
            const damage = damageIn(error);
            if (damage !== null)
              await this.#leader.jobs.attempt(() => this.#leader.updateState(() => ({ damage })));
            throw error;
          });
      return volumes.map(({ volume }) => volume);
    }, to);
  }
}
