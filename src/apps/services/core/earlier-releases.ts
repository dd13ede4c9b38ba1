/** What only the leaders and clients of releases before 0.5.0 make necessary. Those keep no record of a project. */

import type { Operation } from "../../operations/core/records.ts";
import type { Undo, WayBack } from "../../releases/core/rollback.ts";
import type { Catalog } from "./catalog.ts";
import { dependsOn } from "./dependencies.ts";
import type { Cluster } from "./observe.ts";
import { decideSwitch, isStopped, leftToSwitch, statesIn } from "./project-commands.ts";
import type { RolloutResult } from "./project-operations.ts";
import type { Outcome } from "./project-plan.ts";
import { countOf, deploysMax, emptyProject, type ProjectRecord, storedProject } from "./project-record.ts";
import { recordKeys, type ServiceState } from "./records.ts";
import type { ServiceStatus } from "./views.ts";

/** A client follows unchanged services for up to their deadline before it prunes. */
const pruneWindowMs = 15 * 60_000;

/** The stored record, corrected for what an earlier leader has done since. */
export function projectRecord(project: string, cluster: Cluster): ProjectRecord {
  const { catalog } = cluster;
  const states = statesIn(project, catalog);
  if (states.length === 0) return emptyProject;
  const stored = storedProject(project, catalog);
  const runs = (state: ServiceState): boolean =>
    Boolean(state.stable?.replicas) && catalog.goalVersion(state)?.spec.mode === "service";
  const record = { ...stored, stopped: states.some(isStopped) && (stored.stopped || !states.some(runs)) };
  const unrecorded = states.filter(
    (state) => Number(state.changedBy) > record.latest && isDeployed(state, record, catalog),
  );
  if (unrecorded.length === 0) return record;
  const id = Math.max(...unrecorded.map(({ changedBy }) => Number(changedBy)));
  const changed = unrecorded.filter(({ changedBy }) => Number(changedBy) === id);
  const { createdAt: time, cause, deployedBy: user } = catalog.stableVersion(changed[0]!.name)!;
  const undo = changed.flatMap((state) => undoToPrevious(state, catalog));
  const deploys = [{ id, time, cause, user, source: null, undo }, ...record.deploys].slice(0, deploysMax);
  return { ...record, deploys, latest: id };
}

/** A restart or a service's rollback is no deploy, but without a record it is all that is known. */
function isDeployed(state: ServiceState, { latest }: ProjectRecord, catalog: Catalog): boolean {
  const version = catalog.version(state.name, state.stable?.version);
  if (!version || countOf(state) === 0) return false;
  // A rollback returns to a version that was stored before its rollout began.
  const { revision } = catalog.registry.records.get(recordKeys.version(state.name, version.version))!;
  const isNew = version.version > (state.previous ?? 0) && revision > Number(state.changedBy);
  return latest === 0 || (isNew && ["deploy", "auto-update"].includes(version.cause));
}

function undoToPrevious(state: ServiceState, catalog: Catalog): Undo | [] {
  const previous = catalog.version(state.name, state.previous ?? undefined);
  if (!previous) return [];
  const { version, createdAt, spec } = previous;
  const isCounted = countOf(state) !== "all" && spec.replicas !== "all";
  return {
    name: state.name,
    version: { version, createdAt },
    ...(!isCounted && { replicas: spec.replicas }),
  };
}

/**
 * What a rollback means to a client of release 0.4.0: the last change is undone, so a second rollback undoes the first. Undefined if that
 * change is the last deploy, where all releases agree.
 */
export function beforeLastChange(
  project: string,
  record: ProjectRecord,
  { catalog }: Cluster,
): WayBack | undefined {
  const deployed = statesIn(project, catalog).filter((state) => countOf(state) !== 0);
  const last = Math.max(...deployed.map(({ changedBy }) => Number(changedBy ?? 0)));
  const undo = deployed.flatMap((state) =>
    Number(state.changedBy) === last ? undoToPrevious(state, catalog) : [],
  );
  if (undo.length === 0 || last === record.deploys[0]?.id) return undefined;
  const timeOf = (name: string): number | undefined =>
    (undo.find((each) => each.name === name)?.version ?? catalog.stableVersion(name))?.createdAt;
  const release = record.releases?.find(
    ({ result, services }) =>
      result === "succeeded" &&
      services.every(({ name, createdAt, runsOnce }) => runsOnce || timeOf(name) === createdAt),
  );
  return { release: release?.number, undoes: [], undo };
}

/** One request of a client that stops or starts a project step by step. Services that depend on each other in a cycle go at once. */
export function decideStep(project: string, stops: boolean, inOrder: boolean, cluster: Cluster): Outcome {
  const left = leftToSwitch(project, stops, cluster);
  const needs = (one: ServiceState, other: ServiceState): boolean =>
    inOrder && dependsOn(one, other, cluster.catalog);
  const first = left.filter((one) => !left.some((other) => (stops ? needs(other, one) : needs(one, other))));
  const { edits, changes } = decideSwitch(first.length > 0 ? first : left, stops, cluster);
  const hasDependents = (name: string): boolean =>
    left.some((other) => needs(other, cluster.catalog.state(name)!));
  return {
    edits,
    changes: stops ? changes : changes.map((each) => ({ ...each, hasDependents: hasDependents(each.name) })),
  };
}

/** After a deploy with --prune, the client removes the orphans itself, and must not fail because the leader was faster. */
export function wasJustPruned(
  service: string,
  operations: readonly Operation[],
  { catalog, wallMs }: Cluster,
): boolean {
  const hasPruned = ({ kind, finishedAt, result }: Operation): boolean =>
    kind === "deploy" &&
    wallMs - (finishedAt ?? wallMs) < pruneWindowMs &&
    (result as RolloutResult).removed.includes(service);
  return !catalog.state(service) && operations.some(hasPruned);
}

/** A client waits until no more replicas are listed than are wanted. On an evicted host, a replica keeps working beside its spare. */
export function withoutSurplusSpares(status: ServiceStatus): ServiceStatus {
  const working = status.replicas.filter(({ health }) => health === "healthy" || health === "stable");
  return {
    ...status,
    replicas: status.replicas.filter(({ spareFor }) => !working.some(({ unit }) => unit === spareFor)),
  };
}
