/** The requests and results of the operations on backups. See docs/internals/format-volumes.md. */
import {
  isActive,
  type Operation,
  type OperationSummary,
  operationNoun,
} from "../../../rollout/operations/core/records.ts";
import type { TaskProgress } from "../../volumes/core/views.ts";
import type { BackupView, JobView, RestoreRequest } from "./views.ts";

export const backupLimits = {
  /** Operations of each kind. */
  running: 16,
  /** Every host watches the record, so its lists are cut. */
  backups: 1000,
  problems: 100,
  /** Each attempt pauses or stops replicas. */
  attempts: 3,
} as const;

export interface Report {
  /** Those that it made, restored or deleted. */
  readonly backups: readonly BackupView[];
  readonly problems: readonly string[];
}

export interface BackupIntent {
  /** Null for all volumes and the store. */
  readonly volume: string | null;
  readonly isScheduled?: true;
  /** Limits a null `volume` to the volumes of this project. */
  readonly project?: string;
  /** Limits a null `volume` to these, which a run has left over. */
  readonly only?: readonly string[];
  /** Other backups can preempt it (time-slices.ts). */
  readonly yields?: true;
}

/** The result of an operation that a new leader starts from the beginning. */
export interface BackupResult extends Report {
  readonly runs: number;
}

export interface SetupIntent {
  /** Names the request in the leader's memory. */
  readonly key: string;
}

export interface VerifyIntent {
  readonly readsAll: boolean;
}

export interface RemovalIntent {
  /** A volume's ID, a project, or a pattern such as `pr-*`. */
  readonly subject: string;
  /** Those that the user has confirmed. */
  readonly snapshots: readonly string[];
}

export interface RestoreIntent extends RestoreRequest {
  /** `volume` is the ID of a directory without a volume record. */
  readonly isDirectory?: true;
  /** Null for all lost volumes. */
  readonly volume: string | null;
  /** The time of the request, and the machines with volumes that were live then. A new leader decides by these. */
  readonly requestedAt: number;
  readonly live: readonly string[];
}

/** The task that restores the volumes of one replica. */
export interface RestorePart extends TaskProgress {
  readonly to: string;
  /** Whether the volumes' host was live, and their generations, when the first attempt began. */
  readonly wasLive: boolean;
  readonly generations: readonly number[];
  /** Null once it has succeeded, and absent until it has ended. */
  readonly problem?: string | null;
}

export interface RestoreResult extends Report {
  readonly parts: readonly RestorePart[];
  /** No more parts will be added. */
  readonly isPlanned: boolean;
}

export function backupView({
  volume,
  time,
  kind,
  snapshot,
  host,
  snapshotOf,
  backupOf,
  bytes,
}: BackupView): BackupView {
  return {
    volume,
    time,
    kind,
    snapshot,
    host,
    ...(snapshotOf && { snapshotOf }),
    ...(backupOf && { backupOf }),
    ...(bytes && { bytes }),
  };
}

/** Never empty for an operation that has failed or was cancelled. */
export function problemsOf({
  state,
  kind,
  problem,
  result,
}: Pick<
  Operation<unknown, Report & Partial<RestoreResult>>,
  "state" | "kind" | "problem" | "result"
>): readonly string[] {
  if (state === "cancelled") return [`the ${operationNoun(kind)} was cancelled`];
  const problems = [...result.problems, ...(result.parts ?? []).flatMap((part) => part.problem ?? [])];
  return problems.length === 0 && problem !== null ? [problem] : problems;
}

/** The job of a restore ends when its tasks have started. */
export function jobOf(
  operation: Operation<unknown, Report & Partial<RestoreResult>>,
  { step, bytes }: Pick<OperationSummary, "step" | "bytes">,
): JobView {
  const { id, log, result } = operation;
  const { backups, parts = [], isPlanned = false } = result;
  return {
    id: String(id),
    operation: id,
    isDone: isPlanned || !isActive(operation),
    step: step ?? "starting",
    bytes: bytes ?? 0,
    notes: log,
    problems: problemsOf(operation),
    backups,
    tasks: parts.map(({ task }) => task!),
  };
}
