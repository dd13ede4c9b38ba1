/** The volume commands as the leader performs them. The routes have checked the types of their arguments. */

import { sleep } from "../../../../base/sleep.ts";
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { projectOfVolume } from "../../../spec/model/grant.ts";
import { isHostPath, type Volume, volumeId } from "../../../spec/model/volumes.ts";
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
import { directoryAt, forget, interruptionOf } from "../core/tasks.ts";
import {
  type MoveRequest,
  noTask,
  type RestorePoint,
  type TaskProgress,
  type TaskStart,
  type VolumeView,
} from "../core/views.ts";
import type { PromoteRequest } from "../standby/shell/handover.ts";
import { Standbys } from "../standby/shell/standbys.ts";
import { Archives } from "./archives.ts";
import { beginDrain, type Drain, drain } from "./drain.ts";
import { fillFromCopies } from "./kept-copies.ts";
import { type RunningTask, VolumeLeader, type VolumeModules } from "./leader.ts";
import { findVolumes, maintain, survey } from "./maintenance.ts";
import { recordReplacement } from "./replacement.ts";
import { restorePointsOf } from "./restore-points.ts";
import { finishTask } from "./task-operation.ts";
import { recordTask, type TaskRecorder, type TaskRequest } from "./tasks.ts";

const measureMs = 5000;
/** Live passes end when one sends less than this, or no less than the one before. */
const smallPassBytes = 64 * 2 ** 20;
const livePassesMax = 5;

/** The request of an operation that consists of one task. */
type Command =
  | ({ readonly kind: "move" | "reset" | "import" } & MoveRequest)
  | ({ readonly kind: "revert"; readonly copy: number } & MoveRequest)
  | ({ readonly kind: "promote" } & PromoteRequest)
  | ({ readonly kind: "remove-volume" } & RemoveRequest);

export class VolumeOperations {
  readonly leader: VolumeLeader;
  readonly archives: Archives;
  readonly standbys: Standbys;
  readonly #surveys = new Map<string, Promise<void>>();

  constructor(leader: VolumeLeader) {
    this.leader = leader;
    this.standbys = new Standbys(leader, (choose, recorder) =>
      recordReplacement(leader, { kind: "move", choose, recorder }, (task) => this.#copy(task)),
    );
    this.archives = new Archives(leader, this.standbys);
    const { operations } = leader.controller;
    for (const kind of ["move", "reset", "revert", "import", "promote", "remove-volume"] as const)
      operations.handle<Command, TaskProgress>(kind, (operation) => this.#finish(operation));
    operations.handle("drain", (operation: Drain) =>
      drain(operation, leader, (id, recorder) =>
        this.#start(id, { kind: "move", force: operation.record.request.force }, recorder),
      ),
    );
  }

  /** A step of a project's removal. It is a field, because every method is a command. */
  readonly removeFor = async (operation: RunningOperation, id: string, forget: boolean): Promise<void> => {
    const step = operation as RunningOperation<unknown, TaskProgress>;
    if (step.record.result.task?.volumes[0] !== id) await step.update(noTask);
    await finishTask(step, this.leader, (recorder) =>
      this.#remove(id, { confirm: id, copy: null, forget }, recorder),
    );
  };

  /** Measures the newest volumes first, one at a time, and stops waiting after a few seconds. */
  readonly measure = async (volumes: readonly Volume[]): Promise<void> => {
    const { cluster, modules } = this.leader;
    const end = modules.clock.now() + measureMs;
    const live = volumes.filter((volume) => !isHostPath(volume) && isLive(volume.machine, cluster));
    const byOwner = Map.groupBy(
      live.sort((a, b) => b.createdAt - a.createdAt),
      ({ machine, owner }) => `${machine} ${owner}`,
    );
    const surveyAll = async (): Promise<void> => {
      for (const [volume] of byOwner.values()) if (modules.clock.now() < end) await this.#survey(volume!);
    };
    await Promise.race([surveyAll(), sleep(modules.clock, measureMs)]);
  };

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

  /** Snapshots and kept copies, oldest first. */
  async restorePoints(id: string): Promise<{ volume: string; points: RestorePoint[]; exact?: true }> {
    const volume = findVolume(id, this.leader.cluster.catalog);
    const points = await restorePointsOf(volume, this.standbys, this.leader);
    return { volume: volumeId(volume), points, exact: true };
  }

  handOver(host: string): Promise<string | null> {
    return this.standbys.handOver(host);
  }

  find(): Promise<void> {
    return findVolumes(this.leader);
  }

  move(id: string, request: MoveRequest, user?: string): Promise<TaskStart> {
    return this.#begin(id, { ...request, kind: "move" }, user);
  }

  reset(id: string, request: MoveRequest, user?: string): Promise<TaskStart> {
    return this.#begin(id, { ...request, kind: "reset" }, user);
  }

  revert(id: string, copy: number, request: MoveRequest, user?: string): Promise<TaskStart> {
    return this.#begin(id, { ...request, kind: "revert", copy }, user);
  }

  promote(id: string, request: PromoteRequest, user?: string): Promise<TaskStart> {
    return this.#begin(id, { ...request, kind: "promote" }, user);
  }

  import(id: string, request: MoveRequest, user?: string): Promise<TaskStart> {
    return this.#begin(id, { ...request, kind: "import" }, user);
  }

  remove(id: string, request: RemoveRequest, user?: string, grant?: Grant): Promise<TaskStart> {
    return this.#begin(id, { ...request, kind: "remove-volume" }, user, grant);
  }

  async drain(machine: string, force: boolean, user?: string): Promise<{ operation: number }> {
    return { operation: await beginDrain({ machine, force }, user, this.leader) };
  }

  /** Records the operation together with its first task. */
  async #begin(id: string, request: Command, user: string | undefined, grant?: Grant): Promise<TaskStart> {
    let operation: number | undefined;
    const save: TaskRecorder["save"] = ({ write, cluster }, task) => {
      const [project, ...others] = new Set(task.volumes.map(projectOfVolume));
      operation = this.leader.controller.operations.begin<Command, TaskProgress>(write, {
        kind: request.kind,
        subject: request.kind === "import" ? task.volumes[0]! : volumeId(findVolume(id, cluster.catalog)),
        project: others.length === 0 ? project! : null,
        user,
        grant,
        request,
        result: { task, attempts: [task.task!] },
      });
    };
    const start = await this.#start(id, request, { save });
    return { ...start, ...(operation && { operation }) };
  }

  async #finish(operation: RunningOperation<Command, TaskProgress>): Promise<void> {
    const { request, subject, result } = operation.record;
    await finishTask(operation, this.leader, (recorder) => {
      // Only the client has the archive.
      if (request.kind === "import")
        throw conflict(interruptionOf({ kind: "import", phase: "copying" }).problem);
      // The client has been told the host.
      const again =
        request.kind === "remove-volume" ? request : { ...request, to: request.to ?? result.task!.host };
      return this.#start(subject, again, recorder);
    });
  }

  #start(id: string, command: Command, recorder: TaskRecorder): Promise<TaskStart> {
    if (command.kind === "remove-volume") return this.#remove(id, command, recorder);
    if (command.kind === "revert") return this.#revert(id, command.copy, command, recorder);
    if (command.kind === "promote")
      return this.standbys
        .of(findVolume(id, this.leader.cluster.catalog))
        .handover.promote(command, recorder);
    const { kind, to, dryRun } = command;
    const choose: Choose = (change) => {
      if (kind === "move") return chooseMove(id, command, change);
      return kind === "reset" ? chooseReset(id, to, change) : chooseImport(id, to, change);
    };
    return recordReplacement(this.leader, { kind, dryRun, choose, recorder }, async (task) => {
      if (kind === "move") return this.#copy(task);
      return kind === "reset" ? [] : this.archives.receive(task);
    });
  }

  #revert(
    id: string,
    copyId: number,
    { to, dryRun }: MoveRequest,
    recorder: TaskRecorder,
  ): Promise<TaskStart> {
    const { leader } = this;
    let chosen: ReturnType<typeof chooseRevert>;
    const choose: Choose = (change) => (chosen = chooseRevert(id, copyId, to, change));
    return recordReplacement(leader, { kind: "restore", dryRun, choose, recorder }, (task) =>
      fillFromCopies(leader, task, (volume) => copyLike(chosen.copy, volume)),
    );
  }

  #remove(id: string, request: RemoveRequest, recorder: TaskRecorder): Promise<TaskStart> {
    const { leader } = this;
    const choose: Choose = (change) => chooseRemove(id, request, change);
    return recordTask(
      leader,
      { kind: "remove", dryRun: request.confirm === null, choose, recorder },
      async (task) => {
        const volume = task.volumes[0]!;
        // The service may have been removed a moment ago, or be scaled up now.
        if (request.copy === null) await task.stopReplicas();
        for (const place of directoriesToRemove(volume, request))
          if (!request.forget || isLive(place.machine, leader.cluster))
            await leader.modules.hosts.delete(directoryAt(volume, place), "any", leader.signal);
        await leader.step((change) => forget(change, volume, request.copy));
      },
    );
  }

  async #copy(task: RunningTask): Promise<Volume[]> {
    const { hosts } = this.leader.modules;
    const { signal } = task;
    for (const volume of task.volumes) await this.leader.settle(volume.machine, [volume], signal);
    // From one pool to another, a snapshot carries them all.
    const isPooled = (volume: Volume): boolean => volume.task!.subvolume === task.id;
    const handover = task.volumes.filter(isPooled).map((volume) => this.standbys.of(volume).handover)[0];
    const plain = task.volumes.filter((volume) => !isPooled(volume));
    const volumes: Volume[] = [];
    for (const volume of plain) if (await this.#hasFiles(volume, signal)) volumes.push(volume);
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
    await handover?.catchUp(task);
    await task.stopReplicas();
    for (const volume of plain)
      if (!volumes.includes(volume) && (await this.#hasFiles(volume, signal)))
        throw conflict(`a replica began to use ${volumeId(volume)} meanwhile; run the command again`);
    await pass(true);
    return [...volumes, ...((await handover?.finish(task)) ?? [])];
  }

  /** A volume that never had a healthy replica may have no directory. */
  async #hasFiles(volume: Volume, signal: AbortSignal): Promise<boolean> {
    if (isHostPath(volume) || volume.hasData) return !isHostPath(volume);
    return !(await this.leader.isMissing(volume, signal));
  }

  #view(volume: Volume): VolumeView {
    const standby = this.standbys.viewOf(volume);
    const bytes = this.leader.findTask(volumeId(volume), volume.task?.id)?.bytes ?? null;
    return {
      ...viewOf(volume, bytes, this.leader.cluster),
      ...(standby && { standby }),
    };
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
  return new VolumeOperations(leader);
}
