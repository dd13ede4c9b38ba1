/** The JSON bodies of the volume routes under /argosy/v1. Times are milliseconds since 1970. */
import type { TaskKind, TaskPhase } from "../../spec/volumes.ts";

export interface TaskView {
  readonly id: number;
  readonly kind: TaskKind;
  readonly phase: TaskPhase;
  /** The host that has the volume if the task succeeds. */
  readonly host: string;
  readonly startedAt: number;
  /** Copied so far, while it runs. */
  readonly bytes: number | null;
  readonly problem: string | null;
}

export interface CopyView {
  readonly id: number;
  readonly host: string;
  readonly keptAt: number;
  readonly cause: string;
  readonly sizeBytes: number | null;
}

export interface VolumeView {
  /** `db/data`, `db/data@2` or `db:/srv/data`. */
  readonly id: string;
  readonly name: string;
  readonly type: "named" | "host-path";
  /** Earlier releases leave out these two. */
  readonly sharing?: "shared" | "per-replica";
  readonly slot?: number;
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
}

/** The response to a request that starts a task. Poll the status of the first volume until that task is done or has failed. */
export interface TaskStart {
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

/** The problem of a task that a new leader has cancelled. A stored task has no error code, so clients compare this text. */
export const leaderChangedProblem = "the leader changed; the data is as it was, so run the command again";
