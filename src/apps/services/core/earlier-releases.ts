/** Completes the record of a project whose services were deployed without one. */

import type { Undo } from "../../releases/core/rollback.ts";
import type { Catalog } from "./catalog.ts";
import type { Cluster } from "./observe.ts";
import { isStopped, statesIn } from "./project-commands.ts";
import { countOf, deploysMax, emptyProject, type ProjectRecord, storedProject } from "./project-record.ts";
import { recordKeys, type ServiceState } from "./records.ts";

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
