/**
 * The steps of a task as changes to the records. Each is one transaction.
 *
 *     copying ─► stopping ─► finishing ─► done
 *        └──────────┴───────────┴───────► failed
 *
 * A task that replaces an interrupted one begins at `stopping` if that one had stopped the replicas.
 * Only `commit` changes which data a volume has, so a task that fails at any point leaves the old data in use.
 */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import {
  type Cluster,
  hasStoppingWriter,
  hostName,
  observe,
  replicasOf,
} from "../../../rollout/controller/core/observe.ts";
import type { VolumeRecords } from "../../../rollout/controller/core/volume-records.ts";
import type { Write } from "../../../rollout/controller/core/writes.ts";
import {
  isHeld,
  isHostPath,
  isRunning,
  type Place,
  relocated,
  switchoverCause,
  type Task,
  type TaskKind,
  type TaskPhase,
  taskSizeProblem,
  type Volume,
  type VolumeName,
  volumeId,
} from "../../../spec/model/volumes.ts";
import { mayReplaceSubvolume, recordRoles, subvolumeAfter } from "../standby/core/roles.ts";
import { mounts, usersOfAll } from "./groups.ts";

export const volumeLimits = {
  copies: 20,
  copiesAtFailover: 100,
  runningTasks: 100,
} as const;

/** What one transaction decides on. */
export interface Change {
  readonly cluster: Cluster;
  readonly records: VolumeRecords;
  readonly write: Write;
}

export function directoryAt(
  { owner, name }: VolumeName,
  { machine, generation }: Place,
): VolumeName & Omit<Place, "host"> {
  return { owner, name, machine, generation };
}

export function replacesData(kind: TaskKind): boolean {
  return kind !== "export" && kind !== "remove" && kind !== "remount";
}

/** True if the task has stopped the replicas, and the data that it installs would lack whatever they wrote after another start. */
export function mustStayStopped(volume: Volume): boolean {
  const kind = volume.task?.kind;
  return isHeld(volume) && (kind === "restore" || kind === "reset" || kind === "failover");
}

export function assertNoTask(volumes: readonly Volume[], kind: TaskKind): void {
  for (const volume of volumes) {
    const id = volumeId(volume);
    if (isRunning(volume.task))
      throw conflict(`the ${volume.task.kind} of ${id} is still running; see agent volume status ${id}`);
    const copiesMax = kind === "failover" ? volumeLimits.copiesAtFailover : volumeLimits.copies;
    if (replacesData(kind) && volume.copies.length >= copiesMax)
      throw conflict(
        `${id} has ${volume.copies.length} kept copies; delete some with agent volume remove ${id} --copy N`,
      );
  }
  const problem = taskSizeProblem(volumes);
  if (problem !== null) throw conflict(problem);
}

/** A paused rollout creates no replicas, so those that a task stops would not return. */
export function assertNotPaused(volumes: readonly Volume[], { catalog }: Cluster): void {
  const paused = usersOfAll(volumes, catalog).find(({ rollout }) => rollout.phase === "paused");
  if (paused)
    throw conflict(
      `the rollout of ${paused.name} is paused; deploy a fixed version, or run agent service rollback ${paused.name} first`,
    );
}

/** See Choice. */
interface BeginOptions {
  readonly inTurn?: boolean | undefined;
  readonly isFromPool?: boolean | undefined;
  readonly phase?: TaskPhase;
  /** The new task's ID is higher than this. */
  readonly lastId?: number;
}

/** Returns the volumes with their new task. */
export function begin(
  { cluster, records, write }: Change,
  volumes: readonly Volume[],
  kind: TaskKind,
  to: string,
  { inTurn = false, isFromPool = false, phase = "copying", lastId = 0 }: BeginOptions = {},
): Volume[] {
  assertNoTask(volumes, kind);
  const { wallMs } = cluster;
  const owners = [...new Set(volumes.map(({ owner }) => owner))];
  const id = records.newGeneration(owners, Math.max(wallMs, lastId + 1));
  const task: Task = {
    id,
    kind,
    phase,
    to,
    startedAt: wallMs,
    problem: null,
    ...(inTurn && { inTurn }),
  };
  write.event(volumes[0]!.owner, `${kind} of ${idsOf(volumes)} started`);
  const isNewSubvolume = isFromPool && mayReplaceSubvolume(volumes, task, cluster.catalog);
  return volumes.map((volume) => {
    const subvolume = isNewSubvolume
      ? id
      : replacesData(kind) && subvolumeAfter(volume, task, records, cluster.catalog);
    return records.put({ ...volume, task: { ...task, ...(subvolume && { subvolume }) } });
  });
}

export function idsOf(volumes: readonly Volume[]): string {
  return volumes.map(volumeId).join(", ");
}

/** The present records of a task's volumes; empty if it has ended, which another leader may have recorded. */
export function stillRunning(records: VolumeRecords, volumes: readonly Volume[]): Volume[] {
  const current = volumes.flatMap((volume) => records.current(volume) ?? []);
  return current.filter(({ task }) => isRunning(task) && task.id === volumes[0]!.task!.id);
}

export function advance({ records }: Change, volumes: readonly Volume[], phase: TaskPhase): Volume[] {
  const running = stillRunning(records, volumes);
  if (running.length < volumes.length) throw conflict("another leader has cancelled it");
  return running.map((volume) => records.put({ ...volume, task: { ...volume.task!, phase } }));
}

export interface Failure {
  readonly problem: string;
  readonly isInterrupted?: true;
}

/** The failure of a task that an earlier leader began. Only a removal changes data before its last transaction. */
export function interruptionOf({ kind, phase }: Pick<Task, "kind" | "phase">): Failure {
  const mayHaveDeleted = kind === "remove" && phase !== "stopping";
  const effect = mayHaveDeleted ? "some of the data may already be deleted" : "the data is as it was";
  return { problem: `the leader changed; ${effect}, so run the command again`, isInterrupted: true };
}

export function fail({ records, write }: Change, volumes: readonly Volume[], failure: Failure): void {
  const running = stillRunning(records, volumes);
  for (const volume of running)
    records.put({ ...volume, task: { ...volume.task!, phase: "failed", ...failure } });
  if (running[0])
    write.event(running[0].owner, `${running[0].task!.kind} of ${idsOf(running)} failed: ${failure.problem}`);
}

/** Whether the controller has removed every replica on these volumes, and their host has stopped them or is gone. */
export function areStopped(volumes: readonly Volume[], cluster: Cluster): boolean {
  const { catalog } = cluster;
  return volumes.every((volume) =>
    [...new Set([volume.owner, ...volume.services])].every((service) => {
      const pinned = catalog
        .oneOffsOf(service)
        .map((unit) => observe(unit, cluster))
        .filter(({ pin }) => pin);
      const here = [...replicasOf(service, cluster), ...pinned].filter(
        ({ machine, pin, isCompleted }) => !isCompleted && (machine ?? pin) === volume.machine,
      );
      const specs = here.flatMap(({ version }) => catalog.version(service, version)?.spec ?? []);
      return (
        !specs.some((spec) => mounts(spec, volume)) && !hasStoppingWriter(service, cluster, volume.machine)
      );
    }),
  );
}

/** Sets of volume IDs. */
export interface Outcome {
  /** The task has put files into their staged directories. */
  readonly filled: ReadonlySet<string>;
  /** Their old host has no directory to keep. */
  readonly missing: ReadonlySet<string>;
  /** Of the kept copies, if it is not the task's kind. */
  readonly cause?: string;
}

/** Switches the volumes to the task's data. Their slots follow. */
export function commit(
  change: Change,
  volumes: readonly Volume[],
  { filled, missing, cause }: Outcome,
): void {
  const { cluster, records, write } = change;
  const done = advance(change, volumes, "done");
  const { id, kind, to } = done[0]!.task!;
  const place = { machine: to, host: hostName(to, cluster), generation: id };
  recordRoles(done, records, cluster.catalog, kind === "move" || cause === switchoverCause);
  for (const volume of done) {
    const twin = volume.machine === to ? undefined : records.on(to, volume);
    if (twin) throw conflict(`${place.host} has got ${volumeId(twin)} meanwhile; choose another host`);
    const { subvolume } = volume.task!;
    const isSwitchover = kind === "move" && subvolume === id;
    const next = relocated(
      volume,
      { ...place, subvolume },
      cause ?? (isSwitchover ? switchoverCause : kind),
      cluster.wallMs,
    );
    const isMoved = kind === "move" || kind === "failover";
    records.put({
      ...next,
      hasData: filled.has(volumeId(volume)) || (kind !== "reset" && isHostPath(volume) && volume.hasData),
      sizeBytes: isMoved ? volume.sizeBytes : null,
      copies: missing.has(volumeId(volume)) ? volume.copies : next.copies,
    });
  }
  const event = `${kind} of ${idsOf(done)} finished on ${place.host}`;
  const moved = done.filter(({ machine }) => machine !== to);
  const users = usersOfAll(moved, cluster.catalog);
  for (const { name } of users) write.event(name, event);
  if (users.length === 0) write.event(done[0]!.owner, event);
}

/** Drops the record of a volume whose directories have been deleted, or of one kept copy. */
export function forget(change: Change, removed: Volume, copy: number | null): void {
  const { records, write } = change;
  const [volume] = advance(change, [removed], "done") as [Volume];
  const event = `${copy === null ? "" : `copy ${copy} of `}volume ${volumeId(volume)} was removed`;
  if (copy !== null) records.put({ ...volume, copies: volume.copies.filter(({ id }) => id !== copy) });
  else records.delete(volume);
  write.event(volume.owner, event);
}
