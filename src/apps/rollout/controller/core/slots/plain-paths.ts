/**
 * Host paths that several replicas write to without a stated sharing, as in a spec that was sent without files, or deployed before that
 * needed a statement. They are no volumes, but each slot stays on the host where it has written.
 */
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { failsOver, plainPathsOf, slotPathsOf } from "../../../../spec/model/mounts.ts";
import type { ServiceSpec, VolumeSpec } from "../../../../spec/model/spec.ts";
import { type Cluster, hostName } from "../observe.ts";
import type { Plan } from "../plan.ts";
import type { ServiceState } from "../records.ts";
import { fits } from "./placement.ts";

function tyingPathsOf(spec: ServiceSpec): VolumeSpec[] {
  return spec.mode === "service" && Number(spec.replicas) > 1 && !failsOver(spec) ? plainPathsOf(spec) : [];
}

/** Undefined also if the user has given that host up, by its removal or by a constraint. */
export function plainPathHost(spec: ServiceSpec, slot: number, cluster: Cluster): string | undefined {
  const machine = cluster.catalog.state(spec.name)?.pathHosts?.[slot];
  if (!machine || tyingPathsOf(spec).length === 0 || cluster.table.isRemoved(machine)) return undefined;
  return fits(spec, machine, cluster) === false ? undefined : machine;
}

/** A move takes only the volumes along. Throws ServiceError. */
export function assertNoPlainPathOn(machine: string, state: ServiceState, cluster: Cluster): void {
  const goal = cluster.catalog.goalVersion(state)?.spec;
  const [path] = goal && Object.values(state.pathUnits ?? {}).includes(machine) ? tyingPathsOf(goal) : [];
  if (path)
    throw conflict(
      `${state.name} also writes to ${path.source} on ${hostName(machine, cluster)}, which would stay behind; first deploy it with the mount option sharing=per-replica, or add it to SharedPaths`,
    );
}

/** While a successor runs beside a replica, the record stays with the older one. */
export function recordPathHosts(plan: Plan, goal: ServiceSpec | undefined): void {
  const pathUnits: Record<string, string> = {};
  for (const [slot, replicas] of Map.groupBy(plan.replicas, (each) => each.slot)) {
    const { name, machine, report, version } = replicas[0]!;
    const spec = plan.version(version)?.spec;
    const hasWritten = spec && slotPathsOf(spec).length > 0 && report?.launched && !report.cannotStart;
    if (hasWritten && machine && machine !== plan.state.pathHosts?.[slot])
      plan.set({ pathHosts: { ...plan.state.pathHosts, [slot]: machine } });
    const host = goal && plan.state.pathHosts?.[slot] === machine && plainPathHost(goal, slot, plan.cluster);
    if (host && host === machine) pathUnits[name] = host;
  }
  if (JSON.stringify(pathUnits) !== JSON.stringify(plan.state.pathUnits ?? {}))
    plan.set({ pathUnits: Object.keys(pathUnits).length > 0 ? pathUnits : undefined });
}
