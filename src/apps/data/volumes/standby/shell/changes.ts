/** Runs the changes of core/plan.ts as operations. Each repeats its task for as long as the change stays due. */
import { backoffMs } from "../../../../../base/backoff.ts";
import { conflict, ServiceError } from "../../../../../cluster/records/core/service-error.ts";
import { projectKinds } from "../../../../deploy/services/core/project-operations.ts";
import { assertNoImageDataOn } from "../../../../deploy/services/core/slots/image-data-refusals.ts";
import { isDrainedHost } from "../../../../rollout/controller/core/members/member-stops.ts";
import type { RunningOperation } from "../../../../rollout/operations/shell/runner.ts";
import { isRunning, type KeptCopy } from "../../../../spec/model/volumes.ts";
import { copyLike } from "../../core/commands.ts";
import { groupOf, isLive, targetFor, usersOfAll } from "../../core/groups.ts";
import { advance } from "../../core/tasks.ts";
import { noTask, type TaskProgress } from "../../core/views.ts";
import { volumeDrains } from "../../shell/drain.ts";
import { fillFromCopies } from "../../shell/kept-copies.ts";
import type { TaskRecorder, TaskRequest, VolumeLeader } from "../../shell/leader.ts";
import { finishTask } from "../../shell/task-operation.ts";
import { type Change, poolMove, urgentStep } from "../core/plan.ts";
import { pooledVolumes } from "../core/project.ts";
import type { Handover } from "./handover.ts";
import type { Rounds } from "./rounds.ts";

/** Starts the task that moves volumes. */
export type Move = (choose: TaskRequest["choose"], record: TaskRecorder) => Promise<unknown>;
export type ChangeOperation = RunningOperation<null, TaskProgress>;

const retryMs = {
  failover: { first: 1000, max: 5000 },
  handover: { first: 1000, max: 60_000 },
  return: { first: 5000, max: 600_000 },
  remount: { first: 5000, max: 600_000 },
  "pool-move": { first: 5000, max: 600_000 },
} as const;

export const changeKinds = Object.keys(retryMs) as Change["type"][];

interface Modules {
  readonly leader: VolumeLeader;
  readonly rounds: Rounds;
  readonly handover: Handover;
  readonly move: Move;
}

export class Changes {
  /** Why the last attempt of the running operation has failed. */
  failure: { readonly type: Change["type"]; readonly problem: string } | null = null;
  readonly #project: string;
  readonly #modules: Modules;

  constructor(project: string, modules: Modules) {
    this.#project = project;
    this.#modules = modules;
  }

  /** Records an operation for the change that is due, unless one is running. */
  async begin(): Promise<void> {
    const { leader } = this.#modules;
    const { operations } = leader.controller;
    const project = this.#project;
    const next = (): Change | null =>
      operations.active(...changeKinds).some((each) => each.project === project) ? null : this.#due();
    if (!next()) return;
    await leader.step(({ write }) => {
      const kind = next()?.type;
      if (kind) operations.begin(write, { kind, subject: project, project, request: null, result: noTask });
    });
  }

  async run(operation: ChangeOperation): Promise<void> {
    const { leader } = this.#modules;
    const type = operation.record.kind as Change["type"];
    const isBusy = (): boolean =>
      leader.cluster.catalog.volumesIn(this.#project).some(({ task }) => isRunning(task));
    try {
      for (let count = 1; ; count++) {
        const problem = await this.#attempt(type, operation);
        if (problem === null) return;
        this.failure = { type, problem };
        operation.show(problem);
        if (operation.record.result.task) await operation.update(noTask, problem);
        const retryAt = leader.cluster.now + backoffMs(retryMs[type], count);
        await operation.until(
          () => !isBusy() && (leader.cluster.now >= retryAt || this.#due()?.type !== type),
        );
        if (this.#due()?.type === type) continue;
        const { operations } = leader.controller;
        return await leader.step(({ write }) =>
          operations.end(write, operation.record, "cancelled", "it is no longer needed"),
        );
      }
    } finally {
      this.failure = null;
    }
  }

  /** Returns the problem. */
  async #attempt(type: Change["type"], operation: ChangeOperation): Promise<string | null> {
    const { leader } = this.#modules;
    try {
      await finishTask(operation, leader, (record) => this.#start(type, record));
      return null;
    } catch (error) {
      if (!(error instanceof ServiceError) || operation.signal.aborted) throw error;
      return error.message;
    }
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

  #start(type: Change["type"], record: TaskRecorder): Promise<unknown> {
    const { leader, rounds, handover, move } = this.#modules;
    const due = (): Change => {
      const change = this.#due();
      if (change?.type === type) return change;
      throw conflict("the hosts have changed meanwhile");
    };
    const pooled = () => pooledVolumes(this.#project, leader.cluster.catalog);
    const first = due();
    if (first.type === "failover") return handover.failOver(record);
    if (first.type === "return" && first.mayRevert)
      return this.#revert(first.copy, () => due() && { volumes: pooled(), to: first.copy.machine }, record);
    if (first.type === "remount") {
      const choose = () => due() && { volumes: pooled(), to: rounds.record.primary };
      return leader.start({ kind: "remount", choose, record }, async (task) => {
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
    }, record);
  }

  /** No service has been healthy since the failover, so the old host has the newer data. */
  #revert(copy: KeptCopy, choose: TaskRequest["choose"], record: TaskRecorder): Promise<unknown> {
    const { leader, rounds } = this.#modules;
    return leader.replace({ kind: "restore", choose, record }, async (task) => {
      const filled = await fillFromCopies(leader, task, (volume) => copyLike(copy, volume));
      await task.stopReplicas();
      if (rounds.record.failover?.started !== "none") throw conflict("a service has started meanwhile");
      return filled;
    });
  }
}
