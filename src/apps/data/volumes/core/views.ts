/** The JSON bodies of the volume routes under /argosy/v1. Times are milliseconds since 1970. */
import {
  type Failover,
  type KeptCopy,
  type StandbyRecord,
  switchoverCause,
  type Task,
} from "../../../spec/model/volumes.ts";

export interface TaskView extends Pick<Task, "id" | "kind" | "phase" | "startedAt" | "problem"> {
  /** The host that has the volume if the task succeeds. */
  readonly host: string;
  /** Copied so far, while it runs. */
  readonly bytes: number | null;
}

export type CopyView = Pick<KeptCopy, "id" | "host" | "keptAt" | "cause" | "sizeBytes">;

/** The same for all volumes of a pool. */
export interface StandbyView {
  readonly host: string | null;
  readonly state: StandbyRecord["state"];
  /** The time since the standby had every write. Null until this leader has seen a round. */
  readonly ageMs: number | null;
  readonly failover: "automatic" | "manual";
  readonly sizeBytes: number;
  readonly freeBytes: number | null;
  /** Their times, oldest first. */
  readonly snapshots: readonly number[];
  readonly lastFailover: Failover | null;
}

export interface VolumeView {
  /** `db/data`, `db/data@2` or `db:/srv/data`. */
  readonly id: string;
  readonly name: string;
  readonly type: "named" | "host-path";
  /** Absent if the volume's record does not say. */
  readonly sharing?: "shared" | "per-replica";
  readonly slot: number;
  /** The services that mount it now. */
  readonly services: readonly string[];
  readonly host: string;
  readonly machineId: string;
  /** The directory on that host. */
  readonly path: string;
  /** `unavailable`: its host is down or silent. `busy`: a task is running. */
  readonly state: "in use" | "unused" | "busy" | "unavailable";
  readonly sizeBytes: number | null;
  readonly lastBackupAt: number | null;
  /** Each says what is wrong and what to do. */
  readonly problems: readonly string[];
  readonly copies: readonly CopyView[];
  readonly task: TaskView | null;
  /** Absent unless the volume is in its project's pool. */
  readonly standby?: StandbyView;
}

export interface RestorePoint {
  readonly kind: "snapshot" | "kept copy";
  readonly time: number;
  readonly host: string;
  /** The number of a kept copy. */
  readonly copy?: number;
  /** Of its files, and the part of that which nothing else shares. Null if it was not measured in time. */
  readonly sizeBytes: number | null;
  readonly ownBytes: number | null;
}

/** The response to a request that starts a task. */
export interface TaskStart {
  /** Absent for a dry run, and for a task that is a step of an operation. */
  readonly operation?: number | undefined;
  /** Null for a dry run. */
  readonly task: number | null;
  /** All volumes that it changes, because those of one replica stay together. */
  readonly volumes: readonly string[];
  /** The services that it stops for a while. */
  readonly services: readonly string[];
  readonly host: string;
  readonly warnings?: readonly string[];
}

export interface MoveRequest {
  /** A host name or machine ID. Default: the host that the scheduler would choose. */
  readonly to?: string | undefined;
  /** The user has copied the host paths among the volumes. */
  readonly alreadyCopied?: boolean | undefined;
  /** Stops a healthy member of a replica set although another is down. */
  readonly force?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

/** The part of an operation's result that describes its current task. */
export interface TaskProgress {
  readonly task: TaskStart | null;
  /** The task ID of each attempt. */
  readonly attempts: readonly number[];
}

export const noTask: TaskProgress = { task: null, attempts: [] };

/** The part of an operation's result whose current task is the volume's. A restore of volumes has one part for each replica. */
export function progressOn(
  { id, task }: { readonly id: string; readonly task: { readonly id: number } | null },
  operationResult: unknown,
): TaskProgress | undefined {
  const result = operationResult as (TaskProgress & { parts?: TaskProgress[] }) | null;
  return [...(result?.parts ?? []), result ?? noTask].find(
    (each) => each.task?.task === task?.id && each.task?.volumes.includes(id),
  );
}

export interface VolumeMove {
  readonly volume: string;
  /** Null if it has not moved. */
  readonly host: string | null;
  readonly error?: string;
}

export interface DrainRequest {
  readonly machine: string;
  readonly force: boolean;
  /** The leader started it for a host that was drained by its metadata. */
  readonly keepsVolumes?: true;
}

export interface DrainResult extends TaskProgress {
  readonly volumes: readonly VolumeMove[];
  /** It only waits for the replicas now. A drain that moves no volumes starts like this. */
  readonly isDoneWithVolumes?: true;
}

export function phaseText({ kind, phase, host }: Pick<TaskView, "kind" | "phase" | "host">): string {
  if (kind === "remove") return "deleting";
  if (phase === "stopping") return "stopping the replicas";
  return phase === "copying" ? `copying to ${host}` : `finishing on ${host}`;
}

/** One line for each copy that the volume's last task has kept. */
export function keptCopyLines({ id, copies, task }: VolumeView): string[] {
  return copies
    .filter(({ keptAt, cause }) => task !== null && cause !== switchoverCause && keptAt >= task.startedAt)
    .map((copy) => {
      const undo =
        copy.cause === "restore" ? `return to it with agent volume restore ${id} --copy ${copy.id}, or ` : "";
      return `${id}: the previous data is kept on ${copy.host}; ${undo}delete it with agent volume remove ${id} --copy ${copy.id}`;
    });
}

/** Null unless a promotion has replaced the data of the task with a copy from before it. */
export function undoneProblem({ id, copies, standby }: VolumeView, task: number): string | null {
  const failover = standby?.lastFailover;
  if (!failover?.undoneTasks?.includes(task)) return null;
  const { from, to, time } = failover;
  const copy = copies.find(({ keptAt }) => keptAt === time);
  const other = copy ? `, or run agent volume restore ${id} --copy ${copy.id} when ${from} is up` : "";
  return `the promotion of ${to} has undone this command, so ${id} has its earlier data again; repeat the command${other}`;
}
