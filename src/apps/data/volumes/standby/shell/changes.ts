import { conflict, ServiceError } from "../../../../../cluster/records/core/service-error.ts";
import { projectKinds } from "../../../../deploy/services/core/project-operations.ts";
import { assertNoImageDataOn } from "../../../../deploy/services/core/slots/image-data-refusals.ts";
import { isDrainedHost } from "../../../../rollout/controller/core/members/member-stops.ts";
import type { Operation } from "../../../../rollout/operations/core/records.ts";
import type { RetryRule, RunningOperation } from "../../../../rollout/operations/shell/runner.ts";
import { isRunning, type KeptCopy } from "../../../../spec/model/volumes.ts";
import { copyLike } from "../../core/commands.ts";
import { groupOf, isLive, targetFor, usersOfAll } from "../../core/groups.ts";
import { advance } from "../../core/tasks.ts";
import { noTask, type TaskProgress } from "../../core/views.ts";
import { volumeDrains } from "../../shell/drain.ts";
import { fillFromCopies } from "../../shell/kept-copies.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import { recordReplacement } from "../../shell/replacement.ts";
import { finishTask } from "../../shell/task-operation.ts";
import { recordTask, type TaskRecorder, type TaskRequest } from "../../shell/tasks.ts";
import { type Change, poolMove, urgentStep } from "../core/plan.ts";
import { pooledVolumes } from "../core/project.ts";
import type { Handover } from "./handover.ts";
import type { Rounds } from "./rounds.ts";

/** Starts the task that moves volumes. */
export type Move = (choose: TaskRequest["choose"], recorder: TaskRecorder) => Promise<unknown>;
export type ChangeOperation = RunningOperation<null, TaskProgress>;

export const changePauses = {
  failover: { first: 1000, max: 5000 },
  handover: { first: 1000, max: 60_000 },
  return: { first: 5000, max: 600_000 },
  remount: { first: 5000, max: 600_000 },
  "pool-move": { first: 5000, max: 600_000 },
} as const;

export const changeKinds = Object.keys(changePauses) as Change["type"][];

interface Modules {
  readonly leader: VolumeLeader;
  readonly rounds: Rounds;
  readonly handover: Handover;
  readonly move: Move;
}

export class Changes {
  readonly #project: string;
  readonly #modules: Modules;

  constructor(project: string, modules: Modules) {
    this.#project = project;
    this.#modules = modules;
  }

  /** Why the last attempt of the running operation has failed, if it is of one of these kinds. */
  problemOf(...kinds: readonly Change["type"][]): string | null {
    const running = this.#running(kinds);
    return running ? this.#modules.leader.controller.operations.lastProblemOf(running) : null;
  }

  /** Records an operation for the change that is due, unless one is running. */
  async begin(): Promise<void> {
    const { leader } = this.#modules;
    const project = this.#project;
    const next = (): Change | null => (this.#running(changeKinds) ? null : this.#due());
    if (!next()) return;
    await leader.step(({ write }) => {
      const kind = next()?.type;
      if (!kind) return;
      leader.controller.operations.begin(write, {
        kind,
        subject: project,
        project,
        request: null,
        result: noTask,
      });
    });
  }

  /** One attempt. After a failure, it clears its task from the operation, so that the next one records a new task. */
  async perform(type: Change["type"], operation: ChangeOperation): Promise<void> {
    try {
      await finishTask(operation, this.#modules.leader, (recorder) => this.#start(type, recorder));
    } catch (error) {
      const isRetried = error instanceof ServiceError && !operation.signal.aborted;
      if (isRetried && operation.record.result.task) await operation.update(noTask, error.message);
      throw error;
    }
  }

  need(type: Change["type"]): ReturnType<RetryRule["need"]> {
    const volumes = this.#modules.leader.cluster.catalog.volumesIn(this.#project);
    if (volumes.some(({ task }) => isRunning(task))) return "blocked";
    return this.#due()?.type === type ? "due" : "obsolete";
  }

  #running(kinds: readonly Change["type"][]): Operation | undefined {
    const { operations } = this.#modules.leader.controller;
    return operations.active(...kinds).find(({ project }) => project === this.#project);
  }

  #due(): Change | null {
    const { leader, rounds } = this.#modules;
    const { cluster, controller } = leader;
    const { primary = "" } = cluster.catalog.standby(this.#project) ?? {};
    const step = urgentStep(this.#project, cluster);
    // A drain with --move-volumes moves them itself.
    if (step?.type === "handover")
      return volumeDrains(controller).some(({ request }) => request.machine === primary) ? null : step;
    if (step && step.type !== "wait") return step;
    const report = rounds.reports.get(primary);
    const volumes = pooledVolumes(this.#project, cluster.catalog);
    const isFree = volumes.length > 0 && !volumes.some(({ task }) => isRunning(task));
    // btrfs stays read-only after an error, such as a full disk under the pool, until it is mounted again.
    if (report?.problem && report.spareBytes > 0 && isFree && isLive(primary, cluster))
      return { type: "remount" };
    const isChanging = controller.operations
      .active(...projectKinds)
      .some(({ project }) => project === this.#project);
    return isChanging ? null : poolMove(this.#project, cluster);
  }

  #start(type: Change["type"], recorder: TaskRecorder): Promise<unknown> {
    const { leader, rounds, handover, move } = this.#modules;
    const due = (): Change => {
      const change = this.#due();
      if (change?.type === type) return change;
      throw conflict("the hosts have changed meanwhile");
    };
    const pooled = () => pooledVolumes(this.#project, leader.cluster.catalog);
    const first = due();
    if (first.type === "failover") return handover.failOver(recorder);
    if (first.type === "return" && first.mayRevert)
      return this.#revert(first.copy, () => due() && { volumes: pooled(), to: first.copy.machine }, recorder);
    if (first.type === "remount") {
      const choose = () => due() && { volumes: pooled(), to: rounds.record.primary };
      return recordTask(leader, { kind: "remount", choose, recorder }, async (task) => {
        await task.stopReplicas();
        await leader.preparePool(this.#project, task.volumes[0]!.machine, task.signal);
        await rounds.inspect(task.volumes[0]!.machine, task.signal);
        await leader.step((change) => advance(change, task.volumes, "done"));
      });
    }
    return move(({ cluster }) => {
      const change = due();
      if (change.type === "pool-move") return change;
      const volumes = groupOf(pooled()[0]!, cluster.catalog);
      const { machine } = volumes[0]!;
      // A host that shuts down or is faulty cannot wait for the user.
      if (change.type === "handover" && isDrainedHost(machine, cluster.catalog))
        for (const state of usersOfAll(volumes, cluster.catalog))
          assertNoImageDataOn(machine, state, cluster);
      return {
        volumes,
        to: change.type === "return" ? change.copy.machine : targetFor(volumes, undefined, cluster),
      };
    }, recorder);
  }

  /** No service has been healthy since the failover, so the old host has the newer data. */
  #revert(copy: KeptCopy, choose: TaskRequest["choose"], recorder: TaskRecorder): Promise<unknown> {
    const { leader, rounds } = this.#modules;
    return recordReplacement(leader, { kind: "restore", choose, recorder }, async (task) => {
      const filled = await fillFromCopies(leader, task, (volume) => copyLike(copy, volume));
      await task.stopReplicas();
      if (rounds.record.failover?.started !== "none") throw conflict("a service has started meanwhile");
      return filled;
    });
  }
}
