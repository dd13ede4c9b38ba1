/** An announced problem ends when its subject is seen to work, or has been removed. That it is no longer found is not enough. */
import { isReporting } from "../../../../units/core/host-state.ts";
import { type Cluster, replicasOf } from "../../../rollout/controller/core/observe.ts";
import { goalOf } from "../../../rollout/controller/core/records.ts";
import { summaryOf } from "../../../rollout/controller/core/views/describe.ts";
import { hostProblemId } from "./findings.ts";
import { isRejection } from "./routes.ts";
import type { ClusterProblem } from "./views.ts";

interface Context {
  readonly cluster: Cluster;
  /** By machine, the problem ID of each lost host. */
  readonly lost: ReadonlyMap<string, string>;
  /** The IDs of the routes that should serve requests, and are not seen to. */
  readonly unprovenRoutes: ReadonlySet<string>;
}

export function lacksEvidence(problem: ClusterProblem, context: Context): boolean {
  const { cluster } = context;
  const { kind, subject } = problem;
  switch (kind) {
    case "route-failing":
      return !isRejection(problem) && context.unprovenRoutes.has(subject);
    case "proxy-failed":
      return [...context.lost.values()].includes(hostProblemId(subject));
    case "service-down":
    case "service-no-primary":
    case "service-several-primaries":
      return lacksReplicas(subject, 1, cluster);
    case "service-degraded":
    case "service-crashing":
      return lacksReplicas(subject, Number.POSITIVE_INFINITY, cluster);
    case "unit-failed":
    case "unit-pending":
      return isUnreported(subject, cluster);
    default:
      // The others come from the store, or are undecided while their host has not reported.
      return false;
  }
}

/** True if fewer replicas are healthy than both `enough` and the wanted number. */
function lacksReplicas(service: string, enough: number, cluster: Cluster): boolean {
  const state = cluster.catalog.state(service);
  if (!state || !goalOf(state) || cluster.catalog.goalVersion(state)?.spec.mode === "job") return false;
  const { wanted, healthy } = summaryOf(state, cluster, replicasOf(service, cluster));
  return healthy < Math.min(wanted, enough);
}

function isUnreported(name: string, { catalog, table, now }: Cluster): boolean {
  const unit = catalog.registry.units.get(name);
  if (unit?.desired !== "launched") return false;
  const machines = unit.target === null ? [...table.machines.keys()] : [unit.target];
  return !machines.some((id) => isReporting(id, { table, now }) && table.machines.get(id)?.units.has(name));
}
