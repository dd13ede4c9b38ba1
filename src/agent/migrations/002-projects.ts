/**
 * Adds a project's last deploy to its record, so that a rollback can undo it. Releases before 0.5.0 kept no such record, and later ones
 * derived the deploy from the services' previous versions at each read.
 */

import type { RolloutRequest } from "../../apps/deploy/services/core/project-operations.ts";
import type { Catalog } from "../../apps/rollout/controller/core/catalog.ts";
import {
  countOf,
  deploysMax,
  type ProjectRecord,
  projectKey,
  storedProject,
} from "../../apps/rollout/controller/core/projects/project-record.ts";
import { recordKeys, type ServiceState } from "../../apps/rollout/controller/core/records.ts";
import { isActive, operationsIn } from "../../apps/rollout/operations/core/records.ts";
import type { Undo } from "../../apps/rollout/releases/core/rollback.ts";
import { projectOf } from "../../apps/spec/model/names.ts";
import { defaultProject } from "../../cluster/trust/core/project-patterns.ts";
import type { Rewrite, StoredCluster } from "./migration.ts";

export function migrateProjects({ catalog }: StoredCluster): Rewrite[] {
  // An unfinished operation records its rollout itself.
  const pending = operationsIn(catalog.registry.records)
    .filter(isActive)
    .map(({ request }) => (request as Partial<RolloutRequest> | null)?.rollout);
  const states = catalog
    .states()
    .filter(({ removing, changedBy }) => !removing && !pending.includes(Number(changedBy)));
  return [...Map.groupBy(states, ({ name }) => projectOf(name))].flatMap(([project, own]) => {
    const value =
      project === defaultProject ? undefined : withLastDeploy(storedProject(project, catalog), own, catalog);
    return value ? { key: projectKey(project), value } : [];
  });
}

/** Undefined if the record accounts for all of the services. */
function withLastDeploy(
  record: ProjectRecord,
  states: readonly ServiceState[],
  catalog: Catalog,
): ProjectRecord | undefined {
  const unrecorded = states.filter(
    (state) => Number(state.changedBy) > record.latest && isDeployed(state, record, catalog),
  );
  if (unrecorded.length === 0) return undefined;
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
  const { revision } = catalog.registry.records.get(recordKeys.version(state.name, state.stable!.version))!;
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
