/** States the project that `agent project stop`, `start`, `rollback` and `remove` want. project-plan.ts decides how to get there. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import { isGone } from "../../../../units/core/host-state.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { dependsOn, outageOf } from "../../../rollout/controller/core/dependencies.ts";
import { assertIdle, assertNotRestoring } from "../../../rollout/controller/core/guards.ts";
import { type Cluster, replicasOf } from "../../../rollout/controller/core/observe.ts";
import { keepingIsolation } from "../../../rollout/controller/core/projects/isolation.ts";
import {
  countOf,
  emptyProject,
  type ProjectRecord,
  prunedService,
  storedProject,
} from "../../../rollout/controller/core/projects/project-record.ts";
import { protectionWarnings } from "../../../rollout/controller/core/projects/protection.ts";
import type { ServiceState, Version } from "../../../rollout/controller/core/records.ts";
import type { Undo, WayBack } from "../../../rollout/releases/core/rollback.ts";
import { diffOf, secretChanges } from "../../../spec/model/diff.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { isHostPath, volumeId } from "../../../spec/model/volumes.ts";
import { decideCancel, deployedSpec } from "./commands.ts";
import { imageChanges } from "./image-choice.ts";
import { type Draft, type Outcome, planCounts, scaleDraft } from "./project-plan.ts";
import { forRollback } from "./slots/image-volumes.ts";

export function assertNamedProject(project: string): void {
  if (project === defaultProject)
    throw conflict(
      "the default project may hold several applications; change its services one by one (see agent service list)",
    );
}

export function statesIn(project: string, catalog: Catalog): ServiceState[] {
  return catalog.inProject(project).flatMap((name) => catalog.state(name) ?? []);
}

/** Without those that are being removed. */
export function servicesOf(project: string, catalog: Catalog): ServiceState[] {
  assertNamedProject(project);
  const states = statesIn(project, catalog);
  if (states.length > 0) return states.filter(({ removing }) => !removing);
  throw new ServiceError(
    "services.not-found",
    `project ${JSON.stringify(project)} has no services; run agent project list`,
  );
}

/** No project command runs such a service again. */
export function runsOnce(state: ServiceState, cluster: Cluster): boolean {
  const spec = cluster.catalog.goalVersion(state)?.spec;
  if (spec?.mode === "job") return spec.schedule === null;
  const replicas = replicasOf(state.name, cluster);
  return replicas.length > 0 && replicas.every(({ report }) => report?.health === "succeeded");
}

export function isStopped({ stable, stoppedFrom }: ServiceState): boolean {
  return Boolean(stoppedFrom) && stable?.replicas === 0;
}

/** The stored record. `stopped` also follows the services, because commands start and remove them one by one too. */
export function projectRecord(project: string, { catalog }: Cluster): ProjectRecord {
  const states = statesIn(project, catalog);
  if (states.length === 0) return emptyProject;
  const stored = storedProject(project, catalog);
  const runs = (state: ServiceState): boolean =>
    Boolean(state.stable?.replicas) && catalog.goalVersion(state)?.spec.mode === "service";
  return { ...stored, stopped: states.some(isStopped) && (stored.stopped || !states.some(runs)) };
}

/** The services that a stop, or a start, has yet to change. */
export function leftToSwitch(project: string, stops: boolean, cluster: Cluster): ServiceState[] {
  const all = servicesOf(project, cluster.catalog);
  if (!stops) return all.filter(isStopped);
  return all.filter((state) => state.stable && state.stable.replicas !== 0 && !runsOnce(state, cluster));
}

/** The services that an unfinished command has already switched, and that the next one must still wait for. */
export function stillSwitching(project: string, stops: boolean, cluster: Cluster): ServiceState[] {
  const { catalog } = cluster;
  const all = statesIn(project, catalog);
  const stopped = all.filter(isStopped);
  if (stops)
    return stopped.filter(({ name }) => catalog.replicasOf(name).length > 0 || catalog.hasStopping(name));
  return all.filter(
    (state) => outageOf(state.name, cluster) && stopped.some((other) => dependsOn(other, state, catalog)),
  );
}

/** Stops or starts all that are left. */
export function decideWholeSwitch(project: string, stops: boolean, cluster: Cluster): Outcome {
  for (const state of stops ? servicesOf(project, cluster.catalog) : []) assertIdle(state, cluster);
  return decideSwitch(leftToSwitch(project, stops, cluster), stops, cluster);
}

/** Jobs that start skip the ticks that they have missed. */
export function decideSwitch(states: readonly ServiceState[], stops: boolean, cluster: Cluster): Outcome {
  const drafts = states.map(({ stoppedFrom, ...state }) => {
    const { replicas } = deployedSpec(state.name, cluster);
    if (stops) return scaleDraft({ ...state, stoppedFrom: replicas }, 0, cluster);
    assertNotRestoring(state);
    return scaleDraft(
      { ...state, lastTick: Math.max(state.lastTick, cluster.wallMs) },
      stoppedFrom!,
      cluster,
    );
  });
  const { edits, changes } = planCounts(drafts, cluster);
  // Unlike scaling down, a stop leaves no volume unused.
  return { edits, changes: stops ? changes.map(({ data: _data, ...change }) => change) : changes };
}

/** What the removal of all services does to their data. */
export function removalChanges(project: string, cluster: Cluster): Outcome["changes"] {
  const deployed = statesIn(project, cluster.catalog).filter(
    (state) => cluster.catalog.versionsInUse(state).length > 0,
  );
  return planCounts(
    deployed.map((state) => scaleDraft(state, 0, cluster)),
    cluster,
  ).changes;
}

export function imageHostsOf(project: string, catalog: Catalog): string[] {
  const recorded = statesIn(project, catalog).flatMap(({ imageData = [] }) => imageData);
  return [...new Set(recorded.map(({ machine }) => machine))];
}

/** A removal must not fail at a volume after it has deleted others. */
export function assertDeletable(project: string, cluster: Cluster): void {
  const volumes = cluster.catalog.volumesIn(project).filter((each) => !isHostPath(each));
  for (const volume of volumes)
    for (const { machine, host } of [volume, ...volume.copies])
      if (isGone(machine, cluster) || cluster.table.isRemoved(machine))
        throw conflict(
          `${host} is down or was removed, and has data of ${volumeId(volume)}; try again when it is up, or add --forget to leave the directory there`,
        );
}

/** Cancels the unfinished deploys of these services. */
export function decideCancelAll(states: readonly ServiceState[], catalog: Catalog): Outcome {
  const outcomes = new Map<string, Outcome>();
  for (const { name, rollout } of states) {
    const outcome = outcomes.get(rollout.id) ?? decideCancel(name, catalog);
    if (outcome) outcomes.set(rollout.id, outcome);
  }
  const all = [...outcomes.values()];
  return { edits: all.flatMap(({ edits }) => edits), changes: all.flatMap(({ changes }) => changes) };
}

export interface EarlierProject {
  readonly drafts: readonly Draft[];
  /** The services that it has added. */
  readonly orphans: readonly string[];
  readonly notes: readonly string[];
}

export function earlierProject(way: WayBack, record: ProjectRecord, cluster: Cluster): EarlierProject {
  const [drafts, orphans, notes]: [Draft[], string[], string[]] = [[], [], []];
  for (const undo of way.undo) {
    const { name } = undo;
    const state = cluster.catalog.state(name);
    if (state) assertIdle(state, cluster);
    if (undo.isNew) orphans.push(...(state ? [name] : []));
    else if (state && runsOnce(state, cluster))
      notes.push(`${name} is not run again, and its changes to data remain`);
    else {
      const draft = state?.stable
        ? revertedDraft(state, undo, cluster)
        : restoredDraft(undo, record, cluster);
      if (draft) drafts.push(draft);
      else if (way.undoes.length === 0)
        throw conflict(
          `${name} has been removed since release ${way.release}; deploy that release's files instead`,
        );
      else
        notes.push(`${name} does not return, because it had finished its work or was removed by a command`);
    }
  }
  if (orphans.length > 0)
    notes.push(
      `the rollback removes ${orphans.join(", ")}, which ${way.undoes.length === 1 ? "the last deploy" : "a later deploy"} added; volumes are kept`,
    );
  return { drafts, orphans, notes };
}

/** One from before a prune gets a free number. It keeps its time, which says with which other versions it may share a volume. */
function earlierVersion({ name, version: wanted }: Undo, catalog: Catalog): Version {
  const numbers = catalog.state(name)?.versions ?? [];
  const isWanted = (version: Version | undefined): boolean => version?.createdAt === wanted!.createdAt;
  const kept = [wanted!.version, ...numbers].map((each) => catalog.version(name, each)).find(isWanted);
  if (kept) return kept;
  const pruned = prunedService(name, catalog)?.versions.find(isWanted);
  if (!pruned)
    throw conflict(`version ${wanted!.version} of ${name} is no longer kept; deploy an earlier file instead`);
  const { unitsOf: _unitsOf, ...version } = pruned;
  return { ...version, version: Math.max(version.version, (numbers.at(-1) ?? 0) + 1) };
}

function revertedDraft(state: ServiceState, undo: Undo, cluster: Cluster): Draft {
  const { name } = state;
  const deployed = deployedSpec(name, cluster);
  const running = cluster.catalog.version(name, state.stable!.version)!;
  const version = undo.version
    ? keepingIsolation(forRollback(earlierVersion(undo, cluster.catalog), cluster), cluster)
    : running;
  const count = undo.replicas ?? countOf(state);

  const replicas = isStopped(state) ? 0 : count;
  const unlessUpdated = count === countOf(state) ? "none" : "scale";
  return {
    before: state,
    version,
    replicas,
    ...(isStopped(state) && { stoppedFrom: count }),
    action: version === running ? unlessUpdated : "update",
    diff: [
      ...diffOf(deployed, { ...version.spec, replicas }),
      ...secretChanges(running, version),
      ...imageChanges(running, version),
    ],
    warnings: protectionWarnings(running, version),
  };
}

function restoredDraft(undo: Undo, { stopped }: ProjectRecord, cluster: Cluster): Draft | null {
  const { catalog } = cluster;
  const pruned = undo.isPruned && prunedService(undo.name, catalog);
  if (!pruned) return null;
  // A later deploy may have tried the name again, and failed.
  const before = catalog.state(undo.name);
  const version = keepingIsolation(earlierVersion(undo, catalog), cluster);
  const hasOwnNames = statesIn(projectOf(undo.name), catalog).some((state) => state.hasOwnNames);
  const replicas = stopped ? 0 : undo.replicas!;
  return {
    before,
    version,
    replicas,
    action: "create",
    diff: diffOf(undefined, { ...version.spec, replicas }),
    warnings: [],
    restores: {
      provenance: pruned.provenance,
      ...(hasOwnNames && { hasOwnNames }),
      stoppedFrom: (stopped && undo.replicas) || undefined,
    },
  };
}
