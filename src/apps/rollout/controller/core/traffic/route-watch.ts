/**
 * The steps in which a deploy watches the routes of its application. regression.ts decides whether one has begun to fail.
 *
 *     before: all services wait for the routes' responses ─► during: they roll out ─► after: all are ready, and wait for the verdict
 *
 * Only one service has the watch in its rollout, so the deploy gets one verdict.
 */

import { defaultProject } from "../../../../../cluster/trust/core/project-patterns.ts";
import { isReporting } from "../../../../../units/core/host-state.ts";
import type { ProbeResult, RequestCounts } from "../../../../../units/core/report.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { routeId } from "../../../../spec/model/route.ts";
import type { RouteWatch, WatchedRoute } from "../../../../spec/model/route-watch.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import { dependentsOf } from "../dependencies.ts";
import { type Cluster, isHealthy, replicasOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { hasSource, type ServiceState } from "../records.ts";
import type { Edit } from "../writes.ts";
import { requestsOf } from "./requests.ts";

export const watchLimits = { routes: 50, services: 50, machines: 3 } as const;
/** A route that takes longer does not count as working before the deploy. */
const beforeMsMax = 3000;
/** A host's report of its probes does not cause a plan. */
export const probePollMs = 20;

interface WatchOptions {
  /** The services that the command removes afterwards. */
  readonly pruned: readonly string[];
  readonly isForced: boolean;
}

/** Adds the watch to the edits of a command. `members` are the names of the services that roll out together. */
export function withRouteWatch(
  edits: readonly Edit[],
  members: readonly string[],
  options: WatchOptions,
  cluster: Cluster,
): Edit[] {
  const { catalog } = cluster;
  const changed = edits
    .filter(({ state }) => members.includes(state.name) && changesVersion(state))
    .flatMap(
      ({ state, version }) => (version ?? catalog.version(state.name, state.target.version))?.spec ?? [],
    );
  const services = options.isForced ? [] : watchedServices(changed, edits, options.pruned, catalog);
  const watch = services.length > 0 ? watchFor(services, members, cluster) : undefined;
  const owner = changed.toSorted((a, b) => rankOf(a) - rankOf(b))[0]?.name;
  return edits.map((edit) => {
    const { name, rollout } = edit.state;
    if (!members.includes(name)) return edit;
    const isHeld = watch?.step === "before" && rollout.phase === "rolling";
    const next = {
      ...rollout,
      phase: isHeld ? "waiting" : rollout.phase,
      watch: name === owner ? watch : undefined,
    };
    return { ...edit, state: { ...edit.state, rollout: next } };
  });
}

export function changesVersion({ target, stable }: ServiceState): boolean {
  return target.version !== stable?.version && target.replicas !== 0;
}

/** The failure is reported for the service whose log is most likely to explain it. */
function rankOf({ mode, routes, dependsOn }: ServiceSpec): number {
  if (mode === "job") return 3;
  if (routes) return 0;
  return dependsOn.length > 0 ? 1 : 2;
}

/** The deployed services with routes that the change may break, the changed ones first. */
function watchedServices(
  changed: readonly ServiceSpec[],
  edits: readonly Edit[],
  pruned: readonly string[],
  catalog: Catalog,
): string[] {
  const names = changed.map(({ name }) => name);
  const optsOut = (spec: ServiceSpec | undefined): boolean => spec?.rollout.trafficCheck === "off";
  // The errors of a service that opts out would show on the routes in front of it.
  const others = changed.some(optsOut) ? [] : names.flatMap((name) => neighborsOf(name, edits, catalog));
  const isWatched = (name: string): boolean => {
    const deployed = catalog.stableVersion(name)?.spec;
    const next = changed.find((spec) => spec.name === name) ?? deployed;
    return Boolean(deployed?.routes) && !optsOut(next) && !pruned.includes(name);
  };
  return [...new Set([...names, ...others])].filter(isWatched).slice(0, watchLimits.services);
}

/** An nginx often has no `depends_on`, so the whole project counts. The default project holds unrelated applications. */
function neighborsOf(service: string, edits: readonly Edit[], catalog: Catalog): string[] {
  const project = projectOf(service);
  const all = catalog.inProject(project);
  const source = edits.find(({ state }) => state.name === service)?.state.provenance?.source;
  return [
    ...dependentsOf(service, catalog).map(({ name }) => name),
    ...all.filter((name) => project !== defaultProject || hasSource(catalog.state(name)?.provenance, source)),
  ];
}

/** An unfinished deploy may have broken the routes, so the one that replaces it compares with what that one found. */
function watchFor(services: readonly string[], members: readonly string[], cluster: Cluster): RouteWatch {
  const { catalog } = cluster;
  const begun = members
    .flatMap((name) => catalog.state(name) ?? [])
    .filter(({ rollout }) => rollout.phase !== "deployed" && rollout.phase !== "rolled-back");
  const replaced = begun.map((state) => watchOf(state, catalog)).find(Boolean);
  const traffic = Object.fromEntries(
    services.map((name) => [name, replaced?.traffic[name] ?? visitorsOf(name, cluster)]),
  );
  const machines = [...cluster.table.machines]
    .filter(([id, { report }]) => report.machine.ingress?.probes && isReporting(id, cluster))
    .map(([id]) => id)
    .slice(0, watchLimits.machines);
  if (begun.length > 0 && replaced?.step !== "before")
    return { step: "during", machines, routes: replaced?.routes ?? [], traffic };
  const routes = (machines.length > 0 ? services : [])
    .flatMap((name) => catalog.endpoints(name)?.routes?.filter(({ port }) => port) ?? [])
    .slice(0, watchLimits.routes)
    .map((route) => ({ id: routeId(route) }));
  return { step: routes.length > 0 ? "before" : "during", machines, routes, traffic };
}

function visitorsOf(service: string, cluster: Cluster): RequestCounts {
  const { requests, failures } = requestsOf(replicasOf(service, cluster).filter(isHealthy), cluster);
  return { requests, failures };
}

/** The watch of the service's deploy. */
export function watchOf(state: ServiceState, catalog: Catalog): RouteWatch | undefined {
  return ownerOf(state, catalog)?.rollout.watch;
}

function ownerOf(state: ServiceState, catalog: Catalog): ServiceState | undefined {
  return catalog.deployOf(state).find(({ rollout }) => rollout.watch);
}

/** The results that the hosts have for the present step. */
export function probeResults(
  { state, cluster }: Pick<Plan, "state" | "cluster">,
  watch: RouteWatch,
): ProbeResult[] {
  return watch.machines
    .filter((id) => isReporting(id, cluster))
    .flatMap((id) => cluster.table.descriptionOf(id)?.ingress?.probes ?? [])
    .filter(({ rollout, step }) => rollout === state.rollout.id && step === watch.step);
}

/** True until the deploy has recorded what its routes answer. */
export function awaitsFirstProbes(plan: Plan): boolean {
  const { rollout } = plan.state;
  const owner = ownerOf(plan.state, plan.cluster.catalog)?.rollout;
  const watch = owner?.watch;
  // During an upgrade, an older leader may have begun the rollouts without them.
  if (watch?.step !== "before" || owner?.phase !== "waiting") return false;
  if (!rollout.watch) return true;
  const results = Map.groupBy(probeResults(plan, watch), ({ route }) => route);
  const isComplete = watch.routes.every(({ id }) => results.has(id));
  if (!isComplete && !plan.hasLasted("first probes", rollout.id, beforeMsMax)) {
    plan.wakeIn(probePollMs);
    return true;
  }
  const routes = watch.routes.flatMap(({ id }): WatchedRoute | [] => {
    const answer = results.get(id)?.find(({ status }) => status < 500);
    return answer ? { id, status: answer.status } : [];
  });
  plan.set({ rollout: { ...rollout, watch: { ...watch, step: "during", routes } } });
  return false;
}
