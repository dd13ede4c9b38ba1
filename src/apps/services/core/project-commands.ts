/** Decides what `agent project stop`, `start` and `rollback` change. None of them runs a finished job again. */
import { conflict, ServiceError } from "../../spec/errors.ts";
import { defaultProject } from "../../spec/names.ts";
import type { Catalog } from "./catalog.ts";
import { decideCancel, decideRollback, deployedSpec, rollbackVersion, scaleTo } from "./commands.ts";
import { dependsOn } from "./dependencies.ts";
import type { Outcome } from "./deploy.ts";
import { assertIdle } from "./guards.ts";
import { type Cluster, replicasOf } from "./observe.ts";
import type { ServiceState, Version } from "./records.ts";

function servicesOf(project: string, catalog: Catalog): ServiceState[] {
  if (project === defaultProject)
    throw conflict(
      "the default project may hold several applications; change its services one by one (see agent service list)",
    );
  const states = catalog.inProject(project).flatMap((name) => catalog.state(name) ?? []);
  if (states.length > 0) return states.filter(({ removing }) => !removing);
  throw new ServiceError(
    "services.not-found",
    `project ${JSON.stringify(project)} has no services; run agent project list`,
  );
}

function runsOnce(state: ServiceState, cluster: Cluster): boolean {
  const spec = cluster.catalog.goalVersion(state)?.spec;
  if (spec?.mode === "job") return spec.schedule === null;
  const replicas = replicasOf(state.name, cluster);
  return replicas.length > 0 && replicas.every(({ report }) => report?.health === "succeeded");
}

/** Versions from different deploys may depend on each other in a cycle, and then all go at once. */
function firstOf(
  states: readonly ServiceState[],
  waits: (one: ServiceState, other: ServiceState) => boolean,
): readonly ServiceState[] {
  const first = states.filter((one) => !states.some((other) => waits(one, other)));
  return first.length > 0 ? first : states;
}

function merged(outcomes: readonly Outcome[]): Outcome {
  return {
    edits: outcomes.flatMap(({ edits }) => edits),
    changes: outcomes.flatMap(({ changes }) => changes),
  };
}

/** With `inOrder`, only the services that no running one depends on. */
export function decideStop(project: string, inOrder: boolean, cluster: Cluster): Outcome {
  const all = servicesOf(project, cluster.catalog);
  for (const state of all) assertIdle(state, cluster);
  const running = all.filter(
    (state) => state.stable && deployedSpec(state.name, cluster).replicas !== 0 && !runsOnce(state, cluster),
  );
  const next = firstOf(running, (one, other) => inOrder && dependsOn(other, one, cluster.catalog));
  const { edits, changes } = merged(
    next.map((state) => scaleTo({ ...state, stoppedFrom: state.stable!.replicas }, 0, cluster)),
  );
  // Unlike scaling down, a stop leaves no volume unused.
  return { edits, changes: changes.map(({ data: _data, ...change }) => change) };
}

/** With `inOrder`, only the services that depend on no stopped one. Jobs skip the ticks that they have missed. */
export function decideStart(project: string, inOrder: boolean, cluster: Cluster): Outcome {
  const stopped = servicesOf(project, cluster.catalog).filter(
    ({ stable, stoppedFrom }) => stoppedFrom && stable?.replicas === 0,
  );
  const waits = (one: ServiceState, other: ServiceState): boolean =>
    inOrder && dependsOn(one, other, cluster.catalog);
  return merged(
    firstOf(stopped, waits).map((one): Outcome => {
      const { stoppedFrom, ...state } = one;
      const { edits, changes } = scaleTo(
        { ...state, lastTick: Math.max(state.lastTick, cluster.wallMs) },
        stoppedFrom!,
        cluster,
      );
      const hasDependents = stopped.some((other) => waits(other, one));
      return { edits, changes: changes.map((change) => ({ ...change, hasDependents })) };
    }),
  );
}

/** Cancels every unfinished deploy of the project. */
export function decideProjectCancel(project: string, catalog: Catalog): Outcome {
  const outcomes = new Map<string, Outcome>();
  for (const { name, rollout } of servicesOf(project, catalog)) {
    const outcome = outcomes.get(rollout.id) ?? decideCancel(name, catalog);
    if (outcome) outcomes.set(rollout.id, outcome);
  }
  return merged([...outcomes.values()]);
}

/** The previous versions of the services that the project's last successful rollout changed, and a note for each that stays. */
export function previousVersions(
  project: string,
  cluster: Cluster,
): { versions: Version[]; notes: string[] } {
  const { catalog } = cluster;
  // A service that is deployed only for `agent service run` is no part of a release.
  const deployed = servicesOf(project, catalog).filter(
    ({ stable, stoppedFrom }) => stable?.replicas || stoppedFrom,
  );
  const latest = Math.max(...deployed.map(({ changedBy }) => Number(changedBy ?? 0)));
  const changed = deployed.filter(({ changedBy }) => Number(changedBy) === latest);
  const staying = changed.filter((state) => state.previous === null || runsOnce(state, cluster));
  if (staying.length === changed.length)
    throw conflict(
      `no earlier version is recorded for the last deploy of ${project}; use agent service rollback NAME, or deploy an earlier file`,
    );
  return {
    versions: changed
      .filter((state) => !staying.includes(state))
      .map(({ name }) => rollbackVersion(name, null, catalog)),
    notes: staying.map(({ name, previous }) =>
      previous === null
        ? `${name} stays, because it has no earlier version`
        : `${name} is not run again, and its changes to data remain`,
    ),
  };
}

/** As in a deploy, the services wait for their dependencies, and succeed or fail together. */
export function decideProjectRollback(
  versions: readonly Version[],
  serverNames: readonly string[],
  cluster: Cluster,
  force: boolean,
): Outcome {
  const names = versions.map(({ spec }) => spec.name);
  const outcomes = versions.map((version): Outcome => {
    const { name, dependsOn } = version.spec;
    assertIdle(cluster.catalog.state(name)!, cluster);
    const { edits, changes } = decideRollback(version, serverNames, cluster, force);
    const peers = names.filter((other) => other !== name);
    const phase = dependsOn.some((other) => peers.includes(other)) ? "waiting" : "rolling";
    return {
      changes,
      edits: edits.map((edit) => ({
        ...edit,
        state: { ...edit.state, rollout: { ...edit.state.rollout, peers, phase } },
      })),
    };
  });
  return merged(outcomes);
}
