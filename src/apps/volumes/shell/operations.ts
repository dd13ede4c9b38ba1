/** The volume commands as the leader performs them. The routes have checked the types of their arguments. */
import { sleep } from "../../../base/sleep.ts";
import type { Controller } from "../../services/shell/controller.ts";
import { conflict } from "../../spec/errors.ts";
import { isHostPath, type Volume, volumeId } from "../../spec/volumes.ts";
import {
  chooseImport,
  chooseMove,
  chooseRemove,
  chooseReset,
  chooseRevert,
  copyLike,
  directoriesToRemove,
  type RemoveRequest,
} from "../core/commands.ts";
import { viewOf } from "../core/describe.ts";
import { findVolume, isLive } from "../core/groups.ts";
import { directoryAt, forget } from "../core/tasks.ts";
import type { MoveRequest, TaskStart, VolumeView } from "../core/views.ts";
import { Archives } from "./archives.ts";
import { type RunningTask, type TaskRequest, VolumeLeader, type VolumeModules } from "./leader.ts";
import { findVolumes, maintain, survey } from "./maintenance.ts";

const measureMs = 5000;
/** Live passes end when one sends less than this, or no less than the one before. */
const smallPassBytes = 64 * 2 ** 20;
const livePassesMax = 5;

export class VolumeOperations {
  readonly leader: VolumeLeader;
  readonly archives: Archives;
  readonly #surveys = new Map<string, Promise<void>>();

  constructor(leader: VolumeLeader, archives: Archives) {
    this.leader = leader;
    this.archives = archives;
  }

  async list(): Promise<{ volumes: VolumeView[] }> {
    const volumes = this.leader.cluster.catalog.allVolumes().map((volume) => this.#view(volume));
    return { volumes: volumes.sort((a, b) => (a.id < b.id ? -1 : 1)) };
  }

  async status(id: string, measures: boolean): Promise<VolumeView> {
    const { leader } = this;
    const volume = findVolume(id, leader.cluster.catalog);
    if (measures && !isHostPath(volume) && isLive(volume.machine, leader.cluster))
      await Promise.race([this.#survey(volume), sleep(leader.modules.clock, measureMs)]);
    return this.#view(findVolume(id, leader.cluster.catalog));
  }

  find(): Promise<void> {
    return findVolumes(this.leader);
  }

  move(id: string, request: MoveRequest): Promise<TaskStart> {
    const choose: Choose = (change) => chooseMove(id, request, change);
    return this.leader.replace({ kind: "move", dryRun: request.dryRun, choose }, (task) => this.#copy(task));
  }

  reset(id: string, { to, dryRun }: MoveRequest): Promise<TaskStart> {
    const choose: Choose = (change) => chooseReset(id, to, change);
    return this.leader.replace({ kind: "reset", dryRun, choose }, async () => []);
  }

  /** The kept copy stays as it is. */
  revert(id: string, copyId: number, { to, dryRun }: MoveRequest): Promise<TaskStart> {
    const { leader } = this;
    let chosen: ReturnType<typeof chooseRevert>;
    const choose: Choose = (change) => (chosen = chooseRevert(id, copyId, to, change));
    return leader.replace({ kind: "restore", dryRun, choose }, async (task) => {
      const volumes = task.volumes.filter((volume) => copyLike(chosen.copy, volume));
      for (const isFinal of [false, true]) {
        if (isFinal) await task.stopReplicas();
        for (const volume of volumes)
          await leader.modules.hosts.copy(
            directoryAt(volume, copyLike(chosen.copy, volume)!),
            task.staged(volume),
            { ...task, isFinal },
          );
      }
      return volumes;
    });
  }

  import(id: string, { to, dryRun }: MoveRequest): Promise<TaskStart> {
    const choose: Choose = (change) => chooseImport(id, to, change);
    return this.leader.replace({ kind: "import", dryRun, choose }, (task) => this.archives.receive(task));
  }

  remove(id: string, request: RemoveRequest): Promise<TaskStart> {
    const { leader } = this;
    const choose: Choose = (change) => chooseRemove(id, request, change);
    return leader.start({ kind: "remove", dryRun: request.confirm === null, choose }, async (task) => {
      const volume = task.volumes[0]!;
      // The service may have been removed a moment ago, or be scaled up now.
      if (request.copy === null) await task.stopReplicas();
      for (const place of directoriesToRemove(volume, request))
        if (!request.forget || isLive(place.machine, leader.cluster))
          await leader.modules.hosts.delete(directoryAt(volume, place), "any", task.signal);
      await leader.step((change) => forget(change, volume, request.copy));
    });
  }

  async #copy(task: RunningTask): Promise<Volume[]> {
    const { hosts } = this.leader.modules;
    const { signal } = task;
    await this.leader.settle(task.volumes[0]!.machine, task.volumes, signal);
    const volumes: Volume[] = [];
    for (const volume of task.volumes) if (await this.#hasFiles(volume, signal)) volumes.push(volume);
    const pass = async (isFinal: boolean): Promise<number> => {
      let total = 0;
      const progress = (bytes: number): void => {
        total += bytes;
        task.progress(bytes);
      };
      for (const volume of volumes)
        await hosts.copy(directoryAt(volume, volume), task.staged(volume), { isFinal, signal, progress });
      return total;
    };
    for (let count = 0, previous = Number.POSITIVE_INFINITY; count < livePassesMax; count++) {
      const bytes = await pass(false);
      if (bytes < smallPassBytes || bytes >= previous) break;
      previous = bytes;
    }
    await task.stopReplicas();
    for (const volume of task.volumes)
      if (!volumes.includes(volume) && (await this.#hasFiles(volume, signal)))
        throw conflict(`a replica began to use ${volumeId(volume)} meanwhile; run the command again`);
    await pass(true);
    return volumes;
  }

  /** A volume that never had a healthy replica may have no directory. */
  async #hasFiles(volume: Volume, signal: AbortSignal): Promise<boolean> {
    if (isHostPath(volume) || volume.hasData) return !isHostPath(volume);
    return !(await this.leader.isMissing(volume, signal));
  }

  #view(volume: Volume): VolumeView {
    return viewOf(volume, this.leader.bytesOf(volume), this.leader.cluster);
  }

  /** Viewers can ask for it, so concurrent requests share one. */
  #survey({ machine, owner }: Volume): Promise<void> {
    const key = `${machine} ${owner}`;
    const running =
      this.#surveys.get(key) ?? survey(this.leader, machine, owner).finally(() => this.#surveys.delete(key));
    this.#surveys.set(key, running);
    return running;
  }
}

type Choose = TaskRequest["choose"];

/** Also starts the maintenance, which runs until this agent stops leading. */
export function openOperations(controller: Controller, modules: VolumeModules): VolumeOperations {
  const leader = new VolumeLeader(controller, modules);
  maintain(leader);
  return new VolumeOperations(leader, new Archives(leader));
}
