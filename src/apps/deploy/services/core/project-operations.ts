/** The records of the operations on a project, and how a new command treats those that still run. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import {
  type DeployRecord,
  deploysMax,
  type ProjectRecord,
  type Source,
} from "../../../rollout/controller/core/projects/project-record.ts";
import {
  hasFailed,
  isInProgress,
  type ServiceState,
  type Target,
} from "../../../rollout/controller/core/records.ts";
import { type Operation, operationTitle } from "../../../rollout/operations/core/records.ts";
import { liveNumber, withLive, withRollback } from "../../../rollout/releases/core/release.ts";
import type { Undo } from "../../../rollout/releases/core/rollback.ts";

export const projectKinds = ["deploy", "rollback", "stop", "start", "remove"] as const;

export interface NamedTarget extends Target {
  readonly name: string;
}

/** Of a deploy or a rollback. The other fields say what its success changes in the project's record. */
export interface RolloutRequest {
  readonly targets: readonly NamedTarget[];
  readonly rollout: number;
  readonly source?: Source | undefined;
  readonly adds?: DeployRecord | undefined;
  /** The newest of `undoesAll`, which old records lack. */
  readonly undoes?: number | undefined;
  readonly undoesAll?: readonly number[] | undefined;
  /** The number of a deploy's release, or of the one to which a rollback returns. */
  readonly release?: number | undefined;
  readonly starts?: boolean | undefined;
}

export interface RolloutResult {
  /** The rollouts have succeeded, and the project's record says so. */
  readonly isRecorded: boolean;
  /** The services to remove after that, and those whose removal has begun. */
  readonly pruning: readonly string[];
  readonly removed: readonly string[];
  /** Where the targets ran when their rollouts had succeeded. Absent in the default project, and in old records. */
  readonly deployed?: readonly {
    readonly name: string;
    readonly version: number;
    readonly hosts: readonly string[];
  }[];
}

export type RolloutOperation = Operation<RolloutRequest, RolloutResult>;

/** Of a stop or a start. */
export interface SwitchRequest {
  readonly services: readonly string[];
}

export interface SwitchResult {
  readonly done: readonly string[];
}

export interface RemovalRequest {
  readonly deletesData: boolean;
  readonly forget: boolean;
  /** Those that existed when the user confirmed. */
  readonly volumes: readonly string[];
  readonly secrets: readonly string[];
  /** The machines that had data in an image's VOLUME then. */
  readonly imageHosts: readonly string[];
}

export interface RemovalResult {
  readonly removed: readonly string[];
  readonly removedVolumes: readonly string[];
  readonly removedSecrets: readonly string[];
}

export function assertNoneOf(operations: readonly Operation[]): void {
  for (const each of operations)
    throw conflict(
      `${operationTitle(each)} is in progress; wait with agent operation follow ${each.id}, or run agent operation cancel ${each.id}`,
    );
}

/** The service's state, unless a later command has replaced the rollout to `target`. */
function stateAt({ name, version, replicas }: NamedTarget, catalog: Catalog): ServiceState | undefined {
  const state = catalog.state(name);
  const isSame = state?.target.version === version && state.target.replicas === replicas;
  return isSame && !state.removing ? state : undefined;
}

export function stillRolling(targets: readonly NamedTarget[], catalog: Catalog): ServiceState[] {
  return targets
    .flatMap((target) => stateAt(target, catalog) ?? [])
    .filter(({ rollout }) => isInProgress(rollout.phase));
}

/** Why rollouts that have ended did not all succeed; empty if they did. The service that caused it comes first. */
export function failuresOf(targets: readonly NamedTarget[], catalog: Catalog): string[] {
  const failures = targets.flatMap((target) => {
    const { name, version } = target;
    const state = stateAt(target, catalog);
    if (!state) {
      const later = catalog.state(name);
      if (later?.stable?.version === version && !later.removing) return [];
      return { name, reason: `version ${version} was superseded by another command`, unit: null };
    }
    const { phase, failure } = state.rollout;
    return hasFailed(phase) || phase === "paused" ? { name, reason: phase, unit: null, ...failure } : [];
  });
  failures.sort((a, b) => Number(b.unit !== null) - Number(a.unit !== null));
  return failures.map(({ name, reason }) => `${name}: ${reason}`);
}

/** A later deploy wants these services again. Of their pruning, only a stop by this deploy's rollout remains to be undone. */
export function withoutPruning(request: RolloutRequest, services: readonly string[]): RolloutRequest {
  const { adds, targets } = request;
  if (!adds?.undo.length) return request;
  const undo = adds.undo.flatMap((each): Undo | [] => {
    const { name, replicas, isPruned } = each;
    if (!isPruned || !services.includes(name)) return each;
    return targets.some((target) => target.name === name) ? { name, replicas: replicas! } : [];
  });
  return { ...request, adds: undo.length > 0 ? { ...adds, undo } : undefined };
}

export function afterSuccess(record: ProjectRecord, { kind, request }: RolloutOperation): ProjectRecord {
  const { adds, undoes, undoesAll = [undoes], rollout, starts, release } = request;
  const previous = liveNumber(record);
  const earlier = record.deploys.filter(({ id }) => !undoesAll.includes(id) && id !== adds?.id);
  const deploys = [...(adds ? [{ ...adds, previous }] : []), ...earlier].slice(0, deploysMax);
  const source = undoes === undefined ? request.source : deploys.find((each) => each.source)?.source;
  const next = {
    ...(kind === "rollback" ? withRollback(record, release) : record),
    source: source ?? record.source,
    stopped: record.stopped && !starts,
    deploys,
    latest: Math.max(record.latest, rollout),
  };
  if (kind === "rollback" || (release === undefined && adds)) return withLive(next, release);
  // Two deploys of different files may end in either order.
  return withLive(next, Math.max(release ?? 0, previous ?? 0) || undefined);
}

/** A deploy fails if another command replaces one of its rollouts. The others may still succeed, and a rollback must then undo them first. */
export function afterFailure(
  record: ProjectRecord,
  { adds, rollout }: RolloutRequest,
  catalog: Catalog,
): ProjectRecord {
  const isDeployed = (name: string): boolean => catalog.state(name)?.changedBy === `${rollout}`;
  const undo = adds?.undo.filter(({ name, isPruned }) => !isPruned && isDeployed(name)) ?? [];
  if (!adds || undo.length === 0 || rollout <= record.latest) return record;
  const deploys = [{ ...adds, undo, previous: liveNumber(record) }, ...record.deploys].slice(0, deploysMax);
  return { ...record, deploys, latest: rollout };
}
