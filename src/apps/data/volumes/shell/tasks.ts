/**
 * Records a task on volumes, performs it, and records its failure. The record holds the volumes, and the caller drives the work: an
 * operation (task-operation.ts), or the request of an export.
 */

import { AgentError, messageOf } from "../../../../base/errors.ts";
import { repeat } from "../../../../base/repeat.ts";
import { sleep } from "../../../../base/sleep.ts";
import { conflict, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import { followsRecords } from "../../../rollout/controller/core/slots/placement.ts";
import { VolumeRecords } from "../../../rollout/controller/core/volume-records.ts";
import { isActive } from "../../../rollout/operations/core/records.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import {
  isHostPath,
  isRunning,
  type TaskKind,
  type TaskPhase,
  type Volume,
  volumeId,
} from "../../../spec/model/volumes.ts";
import type { Choice } from "../core/commands.ts";
import { activeUsersOf, assertReachable, isLive, siblingWarnings } from "../core/groups.ts";
import {
  advance,
  areStopped,
  assertNoTask,
  assertNotPaused,
  begin,
  type Change,
  type Failure,
  fail,
  interruptionOf,
  mustStayStopped,
  replacesData,
  volumeLimits,
} from "../core/tasks.ts";
import { phaseText, progressOn, type TaskStart } from "../core/views.ts";
import { endLease } from "../standby/shell/revocation.ts";
import { hostSilenceMs, type OwnTask, type TaskWork, type VolumeLeader } from "./leader.ts";

/** Connects a task to its operation. */
export interface TaskRecorder {
  /** The operation's previous attempt, which a change of leader has interrupted. */
  readonly replaces?: TaskStart | null;
  /** Adds to the transaction that records the task. It is not called for a dry run. */
  save(change: Change, task: TaskStart): void;
}

export interface TaskRequest {
  readonly recorder?: TaskRecorder;
  readonly kind: TaskKind;
  readonly dryRun?: boolean | undefined;
  /** Chooses the volumes, all of one host unless they enter a pool, and their next host. It runs again if the records change meanwhile. */
  choose(change: Change): Choice;
}

const pollMs = 20;
const watchMs = 500;
const retryMs = 1000;
const problemLengthMax = 500;
/** The longest stop timeout of a container, and some more. */
const stopMsMax = 3_700_000;

/** Resolves when the task is recorded. `performTask` then runs `work`. Errors: ServiceError, KvError. */
export async function recordTask(
  leader: VolumeLeader,
  request: TaskRequest,
  work: TaskWork,
): Promise<TaskStart> {
  const { kind, dryRun, choose, recorder } = request;
  const own: OwnTask = { volumes: [], work, bytes: 0, awaitsOperation: recorder !== undefined };
  let interrupted: Volume[] = [];
  const decide = (change: Change): TaskStart => {
    const { volumes: chosen, to, inTurn, isFromPool } = choose(change);
    interrupted = recorder?.replaces ? leftOver(leader, recorder.replaces) : [];
    if (interrupted[0]) fail(change, interrupted, interruptionOf(interrupted[0].task!));
    const volumes = chosen.map((volume) => change.records.current(volume) ?? volume);
    assertNoTask(volumes, kind);
    if (kind !== "remove" && kind !== "failover") assertNotPaused(volumes, change.cluster);
    if (replacesData(kind)) assertReachable(to, hostName(to, change.cluster), change.cluster);
    if (dryRun) {
      change.records.changed.clear();
      return startOf(request, volumes, to, change.cluster);
    }
    const phase = interrupted.some(mustStayStopped) ? "stopping" : "copying";
    own.volumes = begin(change, volumes, kind, to, { inTurn, isFromPool, phase, lastId: leader.lastTaskId });
    leader.lastTaskId = own.volumes[0]!.task!.id;
    const start = startOf(request, own.volumes, to, change.cluster);
    recorder?.save(change, start);
    return start;
  };
  if (leader.tasks.size >= volumeLimits.runningTasks)
    throw conflict(`${volumeLimits.runningTasks} volume tasks are running; try again later`);
  // Before the write, so that `failAbandoned` never sees the task without its entry.
  if (!dryRun) leader.tasks.add(own);
  try {
    const start = await leader.awaitingHosts(() => leader.step(decide));
    leader.deleteStaged(interrupted);
    return start;
  } catch (error) {
    // The write may have succeeded without a response, and its operation may have begun the work.
    if (own.awaitsOperation || !recorder) leader.tasks.delete(own);
    throw error;
  }
}

/**
 * Runs the work of a task that this leader has recorded. Returns true if it has succeeded; otherwise the volumes' records say what has
 * become of the task. Rejects with ServiceError when the leadership ends.
 */
export async function performTask(
  leader: VolumeLeader,
  start: TaskStart,
  driver: Pick<RunningOperation, "signal" | "show">,
): Promise<boolean> {
  const own = leader.findTask(start.volumes[0]!, start.task);
  if (!own) return false;
  own.awaitsOperation = false;
  try {
    const problem = await runWork(leader, own, start, driver);
    if (problem === null) return true;
    await recordFailure(leader, own.volumes, { problem: problem.slice(0, problemLengthMax) });
    if (leader.signal.aborted) throw unavailable("the leader changed; try again");
    return false;
  } finally {
    leader.tasks.delete(own);
  }
}

/** Returns why the work has failed, or null. */
async function runWork(
  leader: VolumeLeader,
  own: OwnTask,
  start: TaskStart,
  driver: Pick<RunningOperation, "signal" | "show">,
): Promise<string | null> {
  const { volumes } = own;
  const { id, kind, to } = volumes[0]!.task!;
  let { phase } = volumes[0]!.task!;
  const show = (): void =>
    driver.show(`${start.volumes.join(", ")}: ${phaseText({ kind, phase, host: start.host })}`, own.bytes);
  const ended = new AbortController();
  const signal = AbortSignal.any([leader.signal, driver.signal, ended.signal]);
  const enter = async (next: TaskPhase): Promise<Volume[]> => {
    const held = await leader.step((change) => advance(change, volumes, next));
    phase = next;
    show();
    return held;
  };
  const stopReplicas = async (): Promise<void> => {
    await awaitStopped(leader, await enter("stopping"), signal);
    await enter("finishing");
  };
  const stopWatching = watchHosts(leader, neededHosts(volumes), ended);
  let stopped: Promise<void> | undefined;
  try {
    show();
    await own.work({
      id,
      volumes,
      signal,
      progress: (bytes) => {
        own.bytes += bytes;
        show();
      },
      staged: ({ owner, name }) => ({ owner, name, machine: to, generation: id }),
      stopReplicas: () => (stopped ??= stopReplicas()),
    });
    return null;
  } catch (error) {
    // A removal ignores a cancellation once it deletes, because half a deletion is of no use.
    const isCancelled = driver.signal.aborted && (kind !== "remove" || phase === "stopping");
    if (isCancelled) return "it was cancelled; the data is as it was";
    const cause: unknown = ended.signal.reason ?? error;
    // A bug is a failure like any other, so that it cannot leave a database stopped.
    if (!(cause instanceof AgentError || leader.signal.aborted))
      leader.modules.logger.error({ error }, "volume task failed unexpectedly");
    return messageOf(cause);
  } finally {
    ended.abort();
    stopWatching();
  }
}

/** The machines without which the task of these volumes cannot finish. */
function neededHosts(volumes: readonly Volume[]): string[] {
  const { kind, to } = volumes[0]!.task!;
  if (kind === "remove") return [];
  const readsOldHost = kind === "move" && !volumes.every(isHostPath);
  return readsOldHost ? [to, ...volumes.map(({ machine }) => machine)] : [to];
}

/** Aborts when one of the machines is lost. A call to it would wait for its own, longer timeout, perhaps with the replica stopped. */
function watchHosts(leader: VolumeLeader, machines: readonly string[], ended: AbortController): () => void {
  const { clock } = leader.modules;
  let seenAt = clock.now();
  return repeat(clock, watchMs, () => {
    const lost = machines.find((id) => !isLive(id, leader.cluster));
    if (lost === undefined) seenAt = clock.now();
    else if (clock.now() - seenAt >= hostSilenceMs)
      ended.abort(conflict(`${hostName(lost, leader.cluster)} stopped responding; the data is as it was`));
  });
}

/** Resolves when the controller has removed the replicas, their lease has ended, and their host confirms that no process is left. */
async function awaitStopped(
  leader: VolumeLeader,
  held: readonly Volume[],
  signal: AbortSignal,
): Promise<void> {
  const { clock, hosts } = leader.modules;
  const { host, owner, task } = held[0]!;
  const end = clock.now() + stopMsMax;
  while (!areStopped(held, leader.cluster)) {
    signal.throwIfAborted();
    if (clock.now() > end)
      throw conflict(`its replicas on ${host} did not stop; see agent service status ${owner}`);
    await sleep(clock, pollMs);
  }
  await endLease(held, leader, signal);
  // A failover leaves the old directories alone, and their host may hang.
  if (task!.kind === "failover") return;
  for (const volume of held)
    if (isLive(volume.machine, leader.cluster) && followsRecords(volume.machine, leader.cluster))
      await hosts.awaitUnused(volume.machine, volume, signal);
}

/** The volumes that an attempt still holds, although this leader does not perform it. */
function leftOver(leader: VolumeLeader, attempt: TaskStart): Volume[] {
  const isHeld = (volume: Volume): boolean =>
    isRunning(volume.task) && volume.task.id === attempt.task && attempt.volumes.includes(volumeId(volume));
  if (leader.findTask(attempt.volumes[0]!, attempt.task)) return [];
  return leader.cluster.catalog.allVolumes().filter(isHeld);
}

/** Ends an interrupted attempt that its operation does not repeat, which restarts the replicas. */
export async function abandonTask(leader: VolumeLeader, attempt: TaskStart): Promise<void> {
  const volumes = leftOver(leader, attempt);
  if (volumes.length > 0) await recordFailure(leader, volumes, interruptionOf(volumes[0]!.task!));
}

/**
 * Fails the tasks that nothing drives, such as those of an earlier leader. A running operation keeps its task if it has yet to perform
 * it, or if the replicas must stay stopped until its next attempt.
 */
export async function failAbandoned(leader: VolumeLeader): Promise<void> {
  const operations = leader.controller.operations.all().filter(isActive);
  const isAbandoned = (volume: Volume): boolean => {
    const { task } = volume;
    if (!isRunning(task)) return false;
    const id = volumeId(volume);
    const own = leader.findTask(id, task.id);
    if (own && !own.awaitsOperation) return false;
    const hasOperation = operations.some(({ result }) => progressOn({ id, task }, result));
    return !(hasOperation && (own || mustStayStopped(volume)));
  };
  const abandoned = leader.cluster.catalog.allVolumes().filter(isAbandoned);
  for (const volumes of Map.groupBy(abandoned, ({ task, machine }) => `${task!.id} ${machine}`).values()) {
    const own = leader.findTask(volumeId(volumes[0]!), volumes[0]!.task!.id);
    if (own) leader.tasks.delete(own);
    await recordFailure(leader, volumes, interruptionOf(volumes[0]!.task!));
  }
}

/** Repeats until the failure is recorded or the leadership ends, because the replicas wait for it. */
async function recordFailure(
  leader: VolumeLeader,
  volumes: readonly Volume[],
  failure: Failure,
): Promise<void> {
  while (!leader.signal.aborted) {
    try {
      await leader.step((change) => fail(change, volumes, failure));
      break;
    } catch (error) {
      if (!(error instanceof AgentError || leader.signal.aborted)) throw error;
      await sleep(leader.modules.clock, retryMs, leader.signal);
    }
  }
  const { id, kind } = volumes[0]!.task!;
  if (leader.signal.aborted || !replacesData(kind)) return;
  // The commit may have succeeded although its response was lost, and then the staged directories are the volumes.
  const records = new VolumeRecords(leader.cluster.catalog);
  const hasFailed = (volume: Volume): boolean => {
    const task = records.current(volume)?.task;
    return task?.id === id && task.phase === "failed";
  };
  leader.deleteStaged(volumes.filter(hasFailed));
}

function startOf(
  { kind, dryRun }: TaskRequest,
  volumes: readonly Volume[],
  to: string,
  cluster: Cluster,
): TaskStart {
  const users = new Set(volumes.flatMap((volume) => activeUsersOf(volume, cluster.catalog)));
  const warnings = siblingWarnings(volumes, to, cluster);
  for (const path of kind === "restore" ? volumes.filter(isHostPath) : [])
    if (path.machine !== to && path.lastBackupAt === null)
      warnings.push(`its replicas wait until you have copied ${path.name} to ${hostName(to, cluster)}`);
  return {
    task: dryRun ? null : volumes[0]!.task!.id,
    volumes: volumes.map(volumeId),
    services: [...users].map(({ name }) => name),
    host: hostName(to, cluster),
    ...(warnings.length > 0 && { warnings }),
  };
}
