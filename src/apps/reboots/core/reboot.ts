/** Rebooting hosts one at a time: the records, and what each step waits for. See docs/reference/reboots.md. */
import type { RecordKey } from "../../../records/core/record.ts";
import { isReporting } from "../../../units/core/host-state.ts";
import { operationsIn } from "../../operations/core/records.ts";
import { replicasOn, summaryOf } from "../../services/core/describe.ts";
import { isDrainedHost } from "../../services/core/member-stops.ts";
import { type Cluster, eligibleHosts, hostName, replicasOf } from "../../services/core/observe.ts";
import { awaitedMember } from "../../services/core/replica-set.ts";
import { projectOf } from "../../spec/names.ts";
import { rebootFeature } from "../../spec/replica-unit.ts";
import { isRunning } from "../../spec/volumes.ts";

export const stepMs: number = 15 * 60_000;
export const windowKey: RecordKey<{ readonly schedule: string; readonly setAt: number }> = "reboot-window";

export interface RebootRequest {
  readonly machines: readonly string[];
  /** No further host is drained after this time. */
  readonly until?: number;
}

export interface RebootResult {
  readonly done: readonly string[];
  /** The host whose turn it is, and the services that lacked replicas before. */
  readonly current: {
    readonly machine: string;
    readonly wasDrained: boolean;
    readonly unhealthy: readonly string[];
  } | null;
  /** The order to that host: it reboots if this is its incarnation, and so only once. */
  readonly ends: string | null;
}

export function offers(machine: string, feature: string, { table }: Cluster): boolean {
  return table.machines.get(machine)?.report.machine.offer?.features.includes(feature) === true;
}

/** Why the cluster cannot do without the host now. `witnesses` says which of those are up. */
export function hostObstacle(
  machine: string,
  servers: readonly string[],
  cluster: Cluster,
  witnesses: ReadonlyMap<string, boolean> = new Map(),
): string | undefined {
  const nameOf = (id: string): string => cluster.table.joined?.nameOf(id) ?? hostName(id, cluster);
  const name = nameOf(machine);
  if (!isReporting(machine, cluster)) return `${name} is down`;
  const { table, catalog, wallMs } = cluster;
  // A host goes on reporting while it shuts down, even if its operation has been cancelled.
  const ending = operationsIn(catalog.registry.records)
    .filter(({ kind, finishedAt }) => kind === "reboot" && wallMs - (finishedAt ?? wallMs) < stepMs)
    .map(({ result }) => (result as RebootResult).ends);
  const liveServers = [...table.machines]
    .filter(([id, { report }]) => isReporting(id, cluster) && !ending.includes(report.incarnation))
    .flatMap(([id]) => (servers.includes(nameOf(id)) ? id : []));
  if (!offers(machine, rebootFeature, cluster))
    return `the agent of ${name} does not run as root under systemd`;
  const up = liveServers.length + [...witnesses.values()].filter(Boolean).length;
  return servers.includes(name) && up - Number(liveServers.includes(machine)) <= servers.length / 2
    ? `${up} of ${servers.length} servers are up, so the cluster has no quorum without ${name}`
    : undefined;
}

export function standbyObstacle(machine: string, { catalog }: Cluster): string | undefined {
  const pooled = catalog.allVolumes().filter(({ subvolume }) => subvolume);
  const project = pooled
    .map(({ owner }) => projectOf(owner))
    .find((name) => {
      const { primary, standby, state, obstacle } = catalog.standby(name) ?? {};
      return (machine === primary || machine === standby) && (state !== "current" || obstacle);
    });
  return project && `the standby of ${project} is not ready`;
}

/** What has yet to leave the drained host or to serve on its next one, or a member that must be up before one on this host stops. */
export function drainObstacle(machine: string, cluster: Cluster): string | undefined {
  const { catalog, table } = cluster;
  for (const { service, slot, unit, tiedBy } of replicasOn(machine, cluster)) {
    if (tiedBy === null) return `${unit} has not moved`;
    const member = slot && awaitedMember(catalog.state(service)!, slot, cluster);
    if (member && member.replica?.machine !== machine) return member.text;
  }
  const volume = catalog
    .allVolumes()
    .find((each) => each.machine === machine && (each.subvolume || isRunning(each.task)));
  if (volume) return `${projectOf(volume.owner)} has not moved its data`;
  const ready = [...table.machines].filter(
    ([, { report }]) => report.machine.ingressAddress?.state === "ready",
  );
  const isHolder = table.descriptionOf(machine)?.ingressAddress?.isHeld;
  if (
    isHolder &&
    ready.some(([id]) => id !== machine && isReporting(id, cluster) && !isDrainedHost(id, catalog))
  )
    return "the ingress address has not moved";
  const held = [...catalog.names].find((name) => catalog.endpoints(name)?.hold);
  return held && `${held} is starting`;
}

export function unhealthyServices(cluster: Cluster): string[] {
  return cluster.catalog
    .states()
    .map((state) => summaryOf(state, cluster))
    .flatMap(({ name, mode, healthy, wanted }) => (mode === "service" && healthy < wanted ? name : []));
}

/** A line for each service that cannot leave the host. */
export function outagesOf(machine: string, cluster: Cluster): string[] {
  return replicasOn(machine, cluster).flatMap(({ service, tiedBy }) => {
    const state = cluster.catalog.state(service)!;
    if (summaryOf(state, cluster).status !== "healthy") return [];
    const others = eligibleHosts(cluster.catalog.goalVersion(state)!, cluster).filter((id) => id !== machine);
    const cause = tiedBy ?? (others.length === 0 && "no other host is eligible");
    if (!cause || replicasOf(service, cluster).some((each) => each.machine !== machine)) return [];
    return `${projectOf(service)} will be down while ${hostName(machine, cluster)} reboots; ${service} cannot move, because ${cause}`;
  });
}
