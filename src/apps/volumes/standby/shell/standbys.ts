/** The standbys of all projects, on the leader. */

import { AgentError } from "../../../../base/errors.ts";
import { sortedSnapshots } from "../../../replicas/core/pool-layout.ts";
import { hostName } from "../../../services/core/observe.ts";
import { recordKeys } from "../../../services/core/records.ts";
import { latestSpecsOf, settingOf } from "../../../services/core/standby.ts";
import { conflict } from "../../../spec/errors.ts";
import { projectOf } from "../../../spec/names.ts";
import type { ServiceSpec } from "../../../spec/spec.ts";
import { type Volume, volumeId } from "../../../spec/volumes.ts";
import { assertReachable, isLive } from "../../core/groups.ts";
import type { StandbyView } from "../../core/views.ts";
import type { RunningTask, VolumeLeader } from "../../shell/leader.ts";
import { snapshotsOfVolume } from "../core/pool.ts";
import { assertHostsSuffice } from "./hosts.ts";
import { type Move, ProjectStandby } from "./project-standby.ts";

const snapshotMs = 5000;

export class Standbys {
  readonly #leader: VolumeLeader;
  readonly #move: Move;
  readonly #projects = new Map<string, ProjectStandby>();

  constructor(leader: VolumeLeader, move: Move) {
    this.#leader = leader;
    this.#move = move;
    const prefixes = [recordKeys.state(""), recordKeys.volumes("")];
    const follow = (keys: Iterable<string>): void => {
      const names = [...keys].flatMap((key) =>
        prefixes.flatMap((prefix) => (key.startsWith(prefix) ? key.slice(prefix.length) : [])),
      );
      for (const project of new Set(names.map(projectOf))) this.#follow(project);
    };
    follow(leader.cluster.catalog.registry.records.keys());
    leader.controller.onRecords(follow);
  }

  /** Throws ServiceError if the volume is not in a pool. */
  of(volume: Volume): ProjectStandby {
    const standby = this.#projects.get(projectOf(volume.owner));
    if (standby && volume.subvolume) return standby;
    throw conflict(
      `${volumeId(volume)} has no standby; add x-argosy: { Standby: SIZE } at the top of its Compose file`,
    );
  }

  /** A deploy goes on without its snapshot, because it may be the remedy for whatever prevents that. */
  async beforeDeploy(specs: readonly ServiceSpec[], isDryRun: boolean): Promise<void> {
    const leader = this.#leader;
    for (const [project, own] of Map.groupBy(specs, ({ name }) => projectOf(name))) {
      await assertHostsSuffice(own, leader);
      const [standby, { primary = "" } = {}] = [
        this.#projects.get(project),
        leader.cluster.catalog.standby(project),
      ];
      if (isDryRun || !standby || !isLive(primary, leader.cluster)) continue;
      await leader
        .briefly(primary, snapshotMs, (signal) => standby.rounds.snapshot(signal))
        .catch((error: unknown) => {
          if (!(error instanceof AgentError)) throw error;
          leader.modules.logger.warn(
            { project, problem: error.message },
            "failed to take a snapshot before a deploy",
          );
        });
    }
  }

  /** The names of the snapshots on the volume's host. */
  async snapshotsOf(volume: Volume, signal: AbortSignal): Promise<readonly string[]> {
    assertReachable(volume.machine, volume.host, this.#leader.cluster);
    return snapshotsOfVolume(await this.of(volume).rounds.inspect(volume.machine, signal), volume);
  }

  /** Fills the staged directory of `volume` with what `source` had in a snapshot. */
  restore(volume: Volume, source: Volume, snapshot: string, task: RunningTask): Promise<void> {
    const { hosts } = this.#leader.modules;
    const to = task.staged(volume);
    const { owner, name, machine } = source;
    const project = projectOf(owner);
    const isSamePool =
      project === projectOf(volume.owner) && machine === to.machine && volume.task!.subvolume !== undefined;
    return this.of(source).rounds.pinning([snapshot], async () => {
      if (isSamePool)
        await hosts.pool(machine, "pool-clone", { from: { owner, name, snapshot }, to }, task.signal);
      else
        await hosts.copy({ owner, name, machine, generation: 0, snapshot }, to, { ...task, isFinal: true });
    });
  }

  viewOf(volume: Volume): StandbyView | undefined {
    const { owner, subvolume } = volume;
    const { cluster } = this.#leader;
    const project = projectOf(owner);
    const [record, standby] = [cluster.catalog.standby(project), this.#projects.get(project)];
    if (!record || !subvolume) return undefined;
    const report = standby?.rounds.reports.get(record.primary);
    return {
      host: record.standby && hostName(record.standby, cluster),
      state: record.state,
      ageMs: standby?.ageMs ?? null,
      failover: settingOf(latestSpecsOf(project, cluster.catalog))?.failover ?? "manual",
      sizeBytes: report?.sizeBytes || record.sizeBytes,
      freeBytes: report?.freeBytes ?? null,
      snapshots: sortedSnapshots(report ? snapshotsOfVolume(report, volume) : [])
        .map(({ time }) => time)
        .sort((a, b) => a - b),
      lastFailover: record.failover,
    };
  }

  #follow(project: string): void {
    const { catalog } = this.#leader.cluster;
    const isWanted = catalog.standby(project) ?? settingOf(latestSpecsOf(project, catalog));
    const standby = this.#projects.get(project);
    if (isWanted && standby) standby.wake();
    else if (isWanted) this.#projects.set(project, new ProjectStandby(project, this.#leader, this.#move));
    else if (this.#projects.delete(project)) standby!.close();
  }
}
