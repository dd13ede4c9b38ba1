/** Rebooting hosts one at a time: the records, and what each step waits for. See docs/reference/reboots.md. */
import type { RecordKey } from "../../../../cluster/records/core/record.ts";
import { rebootFeature } from "../../../../cluster/status/core/drain.ts";
import { quorumText, type ServerFacts } from "../../../../store/server/core/quorum.ts";
import { isReporting } from "../../../../units/core/host-state.ts";
import {
  type Cluster,
  eligibleHosts,
  hostName,
  replicasOf,
} from "../../../rollout/controller/core/observe.ts";
import { replicasOn, summaryOf } from "../../../rollout/controller/core/views/describe.ts";
import {
  memberObstacle,
  moveObstacle,
  quorumObstacleOn,
} from "../../../rollout/controller/core/views/maintenance.ts";
import type { Operation } from "../../../rollout/operations/core/records.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";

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
    /** Of the write with which this operation has drained it. */
    readonly drainRevision?: number | undefined;
    readonly unhealthy: readonly string[];
  } | null;
  /** The order to that host: it reboots if this is its incarnation, and so only once. */
  readonly ends: string | null;
}

export function offers(machine: string, feature: string, { table }: Cluster): boolean {
  return table.machines.get(machine)?.report.machine.offer?.features.includes(feature) === true;
}

/** `ordered`: the leader has drained the host, and told it to reboot. */
export type Turn = "draining" | "ordered";

/** Null unless the operation is about to reboot this boot of the host. */
export function turnIn(
  { kind, state, result }: Operation,
  host: { readonly machineId: string; incarnation(): string },
): Turn | null {
  if (kind !== "reboot" || state !== "running") return null;
  const { current, ends } = (result ?? {}) as Partial<RebootResult>;
  if (current?.machine !== host.machineId) return null;
  if (!ends) return "draining";
  return ends === host.incarnation() ? "ordered" : null;
}

/** Why the host cannot be rebooted now. */
export function hostObstacle(
  machine: string,
  servers: readonly ServerFacts[],
  cluster: Cluster,
): string | undefined {
  const name = hostName(machine, cluster);
  if (!isReporting(machine, cluster)) return `${name} is down`;
  if (!offers(machine, rebootFeature, cluster))
    return `the agent of ${name} does not run as root under systemd`;
  const obstacle = quorumObstacleOn(machine, servers, cluster);
  return obstacle ? quorumText(name, obstacle) : undefined;
}

/** What the host itself waits for, such as a package upgrade. */
export function localObstacle(machine: string, cluster: Cluster): string | undefined {
  const waitsFor = cluster.table.descriptionOf(machine)?.rebootWaitsFor;
  return waitsFor && `${hostName(machine, cluster)} cannot reboot yet: ${waitsFor}`;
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

/** The plan has not announced the outage of a project with a standby, so its data must leave even if the standby has been lost. */
export function drainObstacle(machine: string, cluster: Cluster): string | undefined {
  const pooled = cluster.catalog.allVolumes().find((each) => each.machine === machine && each.subvolume);
  return (
    moveObstacle(machine, cluster) ??
    memberObstacle(machine, cluster) ??
    (pooled && `${projectOf(pooled.owner)} has not moved its data`)
  );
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

/** A line for each replica on the host that may hold something which a new container will not have. */
export function emptiedOn(machine: string, cluster: Cluster): string[] {
  return replicasOn(machine, cluster).flatMap(({ service, unit, version, health }) => {
    const spec = cluster.catalog.version(service, version)?.spec;
    if (!spec?.container || spec.mode !== "service" || health === "succeeded") return [];
    const hasImageData = cluster.catalog.state(service)?.imageData !== undefined;
    const cause = emptyCause(spec, hasImageData);
    return cause ? `${unit} on ${hostName(machine, cluster)} will come back empty: ${cause}` : [];
  });
}

const scratchPaths = /^\/(tmp|run|dev|var\/(tmp|run|cache|log))(\/|$)/;

/** A service with a route or with several replicas is taken to keep its state elsewhere, unlike a single cache or queue behind it. */
function emptyCause(spec: ServiceSpec, hasImageData: boolean): string | undefined {
  const { container, cachePaths = [], routes = [], replicas } = spec;
  const inMemory = [
    ...(container?.tmpfs ?? []).map((mount) => mount.split(":")[0]!),
    ...(container?.remoteVolumes ?? []).flatMap(({ type, target }) => (type === "tmpfs" ? target : [])),
  ];
  const paths = [...cachePaths, ...inMemory.filter((path) => !scratchPaths.test(path))];
  if (paths.length > 0) return `it does not keep ${paths.join(", ")}`;
  const hasStorage = keepsData(spec) || hasImageData || (container?.remoteVolumes ?? []).length > 0;
  return !hasStorage && replicas === 1 && routes.length === 0 ? "it has no volume" : undefined;
}
