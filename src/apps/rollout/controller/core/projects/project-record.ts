/** What the store holds of a named project. See docs/internals/format-services.md. */

import { type RecordKey, type RecordWrite, recordIn } from "../../../../../cluster/records/core/record.ts";
import type { Grant } from "../../../../../host/routes/core/access.ts";
import { remove } from "../../../../../units/core/registry-writes.ts";
import type { InputFile } from "../../../../spec/model/application.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { serviceLimits } from "../../../../spec/model/spec.ts";
import { type ReleaseHistory, withValidReleases } from "../../../releases/core/release.ts";
import type { Undo, UndoableDeploy } from "../../../releases/core/rollback.ts";
import type { Catalog } from "../catalog.ts";
import type { Cluster } from "../observe.ts";
import {
  isVersion,
  type Provenance,
  type ServiceState,
  storeKey,
  type Target,
  type Version,
} from "../records.ts";
import { forgetNotes } from "./known-notes.ts";

export const deploysMax = 10;
export const prunedPrefix = "pruned/";

/** The files of a deploy. */
export interface Source {
  /** On the client. Old records have only the last part of the directory. */
  readonly path: string;
  readonly profiles: readonly string[];
  /** All that the files define, also in inactive profiles. */
  readonly services: readonly string[];
  /** The Compose files and env files. Absent in old records. */
  readonly inputs?: readonly InputFile[] | undefined;
}

export interface DeployRecord extends UndoableDeploy {
  readonly time: number;
  readonly cause: string;
  readonly user?: string | undefined;
  readonly source: Source | null;
}

/** When it ends, the leader removes the project with its data. */
export interface Lifetime {
  readonly ms: number;
  /** By the leader's clock. Each deploy moves it. */
  readonly endsAt: number;
  /** The raft cluster ID. A restored snapshot may lack a later deploy, so the lifetime starts again there. */
  readonly storeId: string;
  /** The removal runs as the user that set the lifetime. */
  readonly user?: string | undefined;
  readonly grant?: Grant | undefined;
}

export interface ProjectRecord extends ReleaseHistory {
  readonly format: 1;
  /** Of the last deploy that succeeded. */
  readonly source: Source | null;
  readonly stopped: boolean;
  /** Those that succeeded and have not been rolled back, newest first. */
  readonly deploys: readonly DeployRecord[];
  readonly lifetime?: Lifetime | undefined;
  readonly lastDrill?: Drill | undefined;
  readonly drillEveryMs?: number | undefined;
}

export interface Drill {
  readonly time: number;
  readonly durationMs: number;
  /** Null if it has passed. */
  readonly problem: string | null;
}

/** The versions of a pruned service to which a rollback can return. */
export interface PrunedService {
  readonly versions: readonly Version[];
  readonly provenance?: Provenance | undefined;
}

export const emptyProject: ProjectRecord = {
  format: 1,
  source: null,
  stopped: false,
  deploys: [],
  latest: 0,
};

export function projectKey(project: string): RecordKey<ProjectRecord> {
  return `projects/${project}`;
}

export function prunedKey(service: string): RecordKey<PrunedService> {
  return prunedPrefix + service;
}

export function storedProject(project: string, { registry }: Catalog): ProjectRecord {
  const { value } = recordIn(registry.records, projectKey(project));
  const isValid = Array.isArray(value?.deploys) && value.deploys.every((each) => Array.isArray(each?.undo));
  return isValid ? withValidReleases(value) : emptyProject;
}

export function prunedService(service: string, catalog: Catalog): PrunedService | undefined {
  const { value } = recordIn(catalog.registry.records, prunedKey(service));
  if (!Array.isArray(value?.versions) || !value.versions.every(isVersion)) return undefined;
  return { ...value, versions: value.versions.map((each) => catalog.opened(each)) };
}

/** Their images, files and secret values must be kept. */
export function prunedVersions(catalog: Catalog): Version[] {
  return catalog.namesUnder(prunedPrefix).flatMap((name) => prunedService(name, catalog)?.versions ?? []);
}

/** True if a rollback can return to this version. */
export function isRecorded({ spec, createdAt }: Version, { deploys }: ProjectRecord): boolean {
  return deploys.some(({ undo }) =>
    undo.some(({ name, version }) => name === spec.name && version?.createdAt === createdAt),
  );
}

/** The services whose versions are kept for this record, although they were pruned. */
export function prunedIn(record: ProjectRecord, catalog: Catalog): string[] {
  const names = new Set(record.deploys.flatMap(({ undo }) => undo.map(({ name }) => name)));
  return [...names].filter((name) =>
    prunedService(name, catalog)?.versions.some((each) => isRecorded(each, record)),
  );
}

/** What to store of a service that is being pruned, also from an earlier time that it was. */
export function prunedForm(
  { name, provenance }: ServiceState,
  record: ProjectRecord,
  catalog: Catalog,
): PrunedService {
  const all = [...(prunedService(name, catalog)?.versions ?? []), ...catalog.keptVersions(name)];
  const needed = new Map(
    all.filter((each) => isRecorded(each, record)).map((each) => [each.createdAt, each]),
  );
  return { versions: [...needed.values()].map((each) => catalog.sealed(each)), provenance };
}

/** Null deletes the record. The pruned services that no deploy lists any more go with it. */
export function putProject(
  write: RecordWrite,
  project: string,
  next: ProjectRecord | null,
  catalog: Catalog,
): void {
  if (next === null) forgetNotes(write, project, catalog);
  const stored = storedProject(project, catalog);
  if (JSON.stringify(stored) === JSON.stringify(next ?? emptyProject)) return;
  const needed = prunedIn(next ?? emptyProject, catalog);
  const expired = prunedIn(stored, catalog).filter((name) => !needed.includes(name));
  write
    .set(recordIn(catalog.registry.records, projectKey(project)), next)
    .add(expired.map((name) => remove(storeKey(prunedKey(name)))));
}

/** The number of replicas that the service has while its project runs. */
export function countOf({ stable, stoppedFrom }: ServiceState): Target["replicas"] {
  return stable?.replicas || stoppedFrom || 0;
}

/** `rollouts` are the edits that start or join the deploy's rollout. */
export function undoOf(
  rollouts: readonly { readonly state: ServiceState }[],
  pruned: readonly string[],
  catalog: Catalog,
): Undo[] {
  const targets = new Map(rollouts.map(({ state }) => [state.name, state.target]));
  return [...new Set([...targets.keys(), ...pruned])].flatMap((name): Undo | [] => {
    const [before, target] = [catalog.state(name), targets.get(name)];
    const running = catalog.version(name, before?.stable?.version);
    if (!before || !running) return pruned.includes(name) ? [] : { name, isNew: true };
    const [version, replicas] = [{ version: running.version, createdAt: running.createdAt }, countOf(before)];
    if (pruned.includes(name)) return { name, version, replicas, isPruned: true };
    const [isUpdated, isScaled] = [target!.version !== running.version, target!.replicas !== replicas];
    return isUpdated || isScaled
      ? { name, ...(isUpdated && { version }), ...(isScaled && { replicas }) }
      : [];
  });
}

export function keptVersions(state: ServiceState, added: Version, { catalog }: Cluster): number[] {
  const { name, versions, stable, previous, target } = state;
  const shared = [added.unitsOf, ...versions.map((each) => catalog.version(name, each)?.unitsOf)];
  const needed = [stable?.version, previous, target.version, ...shared];
  const spare =
    versions.length < serviceLimits.versions ? [] : versions.filter((each) => !needed.includes(each));
  const record = storedProject(projectOf(name), catalog);
  const isUnrecorded = (version: Version | undefined): boolean => !version || !isRecorded(version, record);
  const dropped = spare.find((each) => isUnrecorded(catalog.version(name, each))) ?? spare[0];
  return [...versions.filter((each) => each !== dropped), added.version];
}
