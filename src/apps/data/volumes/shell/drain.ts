/** The operation of a drain: it moves the volumes if that was asked for, and waits until the replicas have left. */
import { formats } from "../../../../base/format.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { registryKeys } from "../../../../units/core/registry.ts";
import { put } from "../../../../units/core/registry-writes.ts";
import { drainingKey } from "../../../../units/core/report.ts";
import { isImportedAway } from "../../../deploy/services/core/slots/losses.ts";
import { isDrainedHost } from "../../../rollout/controller/core/members/member-stops.ts";
import { hostName } from "../../../rollout/controller/core/observe.ts";
import {
  drainOf,
  moveObstacle,
  releasedRequestsMs,
} from "../../../rollout/controller/core/views/maintenance.ts";
import { healthText, isBackUp } from "../../../rollout/controller/core/views/verdict.ts";
import { awaitService } from "../../../rollout/controller/shell/await-service.ts";
import { type Controller, freesSpace } from "../../../rollout/controller/shell/controller.ts";
import type { Operation } from "../../../rollout/operations/core/records.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { isRunning, volumeId } from "../../../spec/model/volumes.ts";
import { outcomeLines } from "../core/describe.ts";
import { type DrainRequest, type DrainResult, noTask, type TaskStart } from "../core/views.ts";
import type { VolumeLeader } from "./leader.ts";
import { finishTask } from "./task-operation.ts";
import type { TaskRecorder } from "./tasks.ts";

export type Drain = RunningOperation<DrainRequest, DrainResult>;
type Move = (id: string, recorder: TaskRecorder) => Promise<TaskStart>;

/** A drain fails if the same thing is in its way for this long, unless data is being copied. The host stays drained. */
const stuckMs = 15 * 60_000;
/** Leaves space in the log for the last line. The status lists all that stay. */
const listedMax = 100;

/** The drains that are moving volumes or waiting for their turn, oldest first. */
export function volumeDrains({ operations }: Controller): Operation<DrainRequest, DrainResult>[] {
  return operations
    .active<DrainRequest, DrainResult>("drain")
    .filter(({ result }) => !result.isDoneWithVolumes);
}

/** Returns the ID of the operation, which may have been running already. */
export function beginDrain(
  request: DrainRequest,
  user: string | undefined,
  leader: VolumeLeader,
): Promise<number> {
  const { machine, force } = request;
  const { operations } = leader.controller;
  return leader.step(({ cluster, write }) => {
    const { table, catalog } = cluster;
    if (!table.machines.has(machine) && !table.nameOf(machine) && !isDrainedHost(machine, catalog))
      throw new ServiceError("services.not-found", "no machine has that ID; run agent machine list -o json");
    write.add([put(registryKeys.metadata(machine, drainingKey), "true")]);
    const own = operations
      .active<DrainRequest, DrainResult>("drain")
      .filter((each) => each.state === "running" && each.request.machine === machine);
    for (const waiting of own.filter((each) => each.request.keepsVolumes))
      operations.end(write, waiting, "cancelled", "a drain that moves the volumes replaced it");
    const same = own.find((each) => !each.result.isDoneWithVolumes && each.request.force === force);
    const result: DrainResult = { ...noTask, volumes: [] };
    const subject = hostName(machine, cluster);
    return (
      same?.id ?? operations.begin(write, { kind: "drain", subject, project: null, user, request, result })
    );
  });
}

export async function drain(operation: Drain, leader: VolumeLeader, move: Move): Promise<void> {
  if (!operation.record.result.isDoneWithVolumes) {
    await moveVolumes(operation, leader, move);
    if (leader.cluster.catalog.registry.format < formats.outages) return;
    await operation.update({ isDoneWithVolumes: true });
  }
  const { request, subject } = operation.record;
  const { controller, modules } = leader;
  await awaitReplicas(operation, leader);
  const servers = await modules.servers();
  await controller.change((cluster, write) => {
    if (!isDrainedHost(request.machine, cluster.catalog))
      return controller.operations.end(write, operation.record, "cancelled", `${subject} was undrained`);
    const { stays, text } = drainOf(request.machine, servers, cluster);
    const lines = stays
      .slice(0, listedMax)
      .map(({ unit, reason }) => `${unit} stays on ${subject}: ${reason}`);
    operation.save(write, {}, ...lines, text);
  }, freesSpace);
}

/** Resolves when all that can leave the host has left it, or the host is no longer drained. */
function awaitReplicas(operation: Drain, leader: VolumeLeader): Promise<boolean> {
  const { machine } = operation.record.request;
  let last = { obstacle: undefined as string | undefined, since: leader.cluster.now };
  return operation.until(() => {
    const { cluster } = leader;
    if (!isDrainedHost(machine, cluster.catalog)) return true;
    const obstacle = moveObstacle(machine, cluster);
    const isCopying = cluster.catalog
      .allVolumes()
      .some((each) => each.machine === machine && isRunning(each.task));
    if (obstacle !== last.obstacle || isCopying) last = { obstacle, since: cluster.now };
    if (obstacle === undefined) return cluster.now - last.since >= releasedRequestsMs;
    if (cluster.now - last.since > stuckMs)
      throw conflict(
        `after ${stuckMs / 60_000} minutes, ${obstacle}; the host stays drained, see agent status`,
      );
    operation.show(`waiting: ${obstacle}`);
    return false;
  });
}

/** One replica at a time, so that only one is down, and the scheduler sees each result before it chooses the next host. */
async function moveVolumes(operation: Drain, leader: VolumeLeader, move: Move): Promise<void> {
  const { id: own, subject, request } = operation.record;
  const { catalog } = leader.cluster;
  await operation.untilDone(() => {
    const [first] = volumeDrains(leader.controller);
    if (first?.id === own || operation.signal.aborted) return true;
    operation.show(`waiting for the drain of ${first?.subject}`);
    return false;
  });
  for (;;) {
    const { task, volumes } = operation.record.result;
    const here = catalog
      .allVolumes()
      .filter((each) => each.machine === request.machine && !isImportedAway(each, catalog));
    const left = here.map(volumeId).filter((id) => !volumes.some(({ volume }) => volume === id));
    const next = task?.volumes[0] ?? left.sort()[0];
    if (next === undefined) break;
    if (!task && !isDrainedHost(request.machine, catalog)) throw conflict(`${subject} was undrained`);
    await moveOff(next, operation, leader, move);
  }
  const failed = operation.record.result.volumes.filter(({ error }) => error);
  if (failed.length > 0) throw conflict(failed.map(({ volume, error }) => `${volume}: ${error}`).join("; "));
}

/** A volume that cannot move does not keep the others from it. */
async function moveOff(id: string, operation: Drain, leader: VolumeLeader, move: Move): Promise<void> {
  const record = (host: string | null, error: string, lines: readonly string[]): Promise<void> => {
    const { task, volumes } = operation.record.result;
    const moves = (task?.volumes ?? [id]).map((volume) => ({ volume, host, ...(error && { error }) }));
    return operation.update({ ...noTask, volumes: [...volumes, ...moves] }, ...lines);
  };
  try {
    const task = await finishTask(operation, leader, (recorder) => move(id, recorder));
    const warnings = (task.warnings ?? []).map((warning) => `warning: ${warning}`);
    const lines = [...warnings, ...outcomeLines(task, "moved to", leader.cluster)];
    const problems: string[] = [];
    for (const name of task.services) {
      operation.show(`${name}: waiting for its replicas`);
      const { status, problem } = await awaitService(
        name,
        (each) => isBackUp(each, task.host, operation.record.request.force),
        operation,
        leader.controller,
      );
      if (problem) problems.push(problem);
      else if (status) lines.push(`${name}: ${healthText(status)}`);
    }
    await record(task.host, problems.join("; "), lines);
  } catch (error) {
    if (!(error instanceof ServiceError) || operation.signal.aborted) throw error;
    await record(null, error.message, []);
  }
}
