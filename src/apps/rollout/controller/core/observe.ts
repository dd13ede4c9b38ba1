/** What the leader knows about hosts and replicas at one moment, from the registry and the machines' reports. */

import type { Instant } from "../../../../base/ids.ts";
import type { Engine } from "../../../../units/core/engine.ts";
import {
  answersProbes,
  conditionOf,
  isCutOff,
  isEvicted,
  isGone,
  isReporting,
  type Workload,
} from "../../../../units/core/host-state.ts";
import type { Condition, MachineTable } from "../../../../units/core/machine-table.ts";
import type { Unit } from "../../../../units/core/registry.ts";
import type { UnitReport } from "../../../../units/core/report.ts";
import { machineFits } from "../../../../units/core/requirements.ts";
import { offerObstacle } from "../../../../units/core/reservations.ts";
import { unitNameParts } from "../../../../units/core/unit-name.ts";
import { projectOf } from "../../../spec/model/names.ts";
import {
  isRunning,
  isSameName,
  nameOfMount,
  type Volume,
  volumeId,
  waysOut,
} from "../../../spec/model/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { goalOf, unitVersionOf, type Version } from "./records.ts";
import { constraintsOf, needsOf, trialUnit } from "./template.ts";
import { absenceAdvice, plannedAbsence } from "./views/planned-work.ts";
import type { ReplicaView } from "./views/views.ts";

export interface Cluster {
  readonly catalog: Catalog;
  readonly table: MachineTable;
  readonly engine: Pick<Engine, "tryPlacing" | "explain" | "delayed">;
  readonly now: Instant;
  readonly wallMs: number;
  /** By project, a time before which its standby has every write. Only what this leader has seen. */
  readonly copiedAt?: ReadonlyMap<string, number>;
  /** By project. */
  readonly contacts?: ReadonlyMap<string, PrimaryContact>;
}

/**
 * What the standby has said about a primary that does not report. `in touch`: it still asks for grants. `lost`: it does not, has failed a
 * probe, and had no connection past the gate.
 */
export interface PrimaryContact {
  readonly machine: string;
  readonly state: "in touch" | "lost";
}

export function contactWith(
  machine: string,
  project: string,
  cluster: Cluster,
): PrimaryContact["state"] | undefined {
  const contact = cluster.contacts?.get(project);
  return contact?.machine === machine && !isReporting(machine, cluster) ? contact.state : undefined;
}

export interface Replica {
  readonly name: string;
  readonly unit: Unit;
  readonly serial: number;
  readonly slot: number;
  readonly version: number;
  /** The machine it is assigned to, and that machine's condition. */
  readonly machine: string | null;
  readonly condition: Condition | null;
  readonly draining: boolean;
  /** The machine that its unit names. */
  readonly pin: string | null;
  /** A one-shot that is recorded as done. It has no process, whichever host has its unit. */
  readonly isCompleted: boolean;
  /** A member on a faulty host that no other host talks to. Its own checks do not count. */
  readonly isCutOff: boolean;
  readonly report: UnitReport | undefined;
  readonly health: ReplicaView["health"];
}

const completedReport = {
  hash: "",
  launched: true,
  load: "loaded",
  active: "inactive",
  sub: "dead",
  health: "succeeded",
  exitStatus: 0,
} as const;

/** Oldest first. */
export function replicasOf(service: string, cluster: Cluster): Replica[] {
  const records = recordsOf(service, cluster.catalog);
  const replicas = cluster.catalog.replicasOf(service).map((unit) => observe(unit, cluster, records));
  return replicas.sort((a, b) => a.serial - b.serial);
}

export function observe(
  unit: Unit,
  { table, catalog, now }: Cluster,
  { withdrawn, completed, versions, slots }: Records = recordsOf(unit.requirements.replica!.service, catalog),
): Replica {
  const { name, target: machine, requirements } = unit;
  const known = machine === null ? undefined : table.machines.get(machine);
  const condition = machine === null ? null : conditionOf(machine, { table, now });
  const isCompleted = completed.includes(name);
  const report = isCompleted ? { ...completedReport, name } : known?.units.get(name);
  const isWithdrawn = withdrawn.includes(name);
  const { service, version } = requirements.replica!;
  const cutOff = machine !== null && isCutOff(machine, service, { table });
  const own = ((report?.launched || report?.cannotStart) && report.health) || "starting";
  // The last report of a silent host proves nothing about the present.
  const reported = condition === "live" && !cutOff ? own : "unknown";
  const hasCompleted =
    reported === "succeeded" && !requirements.replica!.once && !requirements.replica!.pullOnly;
  return {
    name,
    unit,
    slot: slots?.[name] ?? requirements.replica!.slot ?? 1,
    serial: Number(unitNameParts(name).instance),
    version: versions.find((each) => unitVersionOf(each) === version)?.version ?? version,
    machine,
    condition,
    draining: known?.report.machine.draining === true,
    pin: requirements.machineId,
    isCompleted,
    isCutOff: cutOff,
    report,
    health: isWithdrawn
      ? "draining"
      : isCompleted || hasCompleted
        ? "stable"
        : machine === null
          ? "pending"
          : reported,
  };
}

export function isHealthy({ health }: Replica): boolean {
  return health === "healthy" || health === "stable";
}

/** What all replicas of a service are compared with. */
interface Records {
  readonly withdrawn: readonly string[];
  readonly completed: readonly string[];
  readonly slots: Readonly<Record<string, number>> | undefined;
  /** Of the versions that share a unit, the one that should run comes first. */
  readonly versions: readonly Version[];
}

function recordsOf(service: string, catalog: Catalog): Records {
  const state = catalog.state(service);
  const numbers = new Set(state && [goalOf(state)?.version, state.stable?.version, state.target.version]);
  const versions = [...numbers].flatMap((number) => catalog.version(service, number) ?? []);
  return {
    withdrawn: state?.withdrawn ?? [],
    completed: state?.completed ?? [],
    versions,
    slots: state?.slots,
  };
}

/** The name for every message. A volume still has the name of a host that has no record, or that was removed under an earlier leader. */
export function hostName(machine: string, { table, catalog }: Pick<Cluster, "table" | "catalog">): string {
  return (
    table.nameOf(machine) ||
    catalog.allVolumes().find((volume) => volume.machine === machine)?.host ||
    machine.slice(0, 8)
  );
}

/**
 * The machines that should each run one replica of a version with Replicas=all, in ID order. A host keeps its replica while it has
 * not reported to this leader, and while its agent, just restarted, does not offer the overlay yet.
 */
export function eligibleHosts(version: Version, { catalog, table, now }: Cluster): string[] {
  const [constraints, needs] = [constraintsOf(version.spec), needsOf(version)];
  const own = catalog
    .replicasOf(version.spec.name)
    .filter(({ requirements }) => requirements.replica!.version === unitVersionOf(version));
  const occupied = new Set(own.flatMap(({ requirements }) => requirements.machineId ?? []));
  const isEligible = (id: string): boolean => {
    const machine = table.machines.get(id)?.report.machine;
    if (isGone(id, { table, now }) || machine?.draining) return false;
    if (!machine) return true;
    const fits = machineFits(constraints, { id, metadata: catalog.registry.metadataOf(machine) });
    return fits && (occupied.has(id) || !offerObstacle(needs, machine.offer));
  };
  return [...new Set([...table.machines.keys(), ...occupied])].filter(isEligible).sort();
}

/** Whether some host could take one more replica now. */
export function hasRoom(version: Version, { engine }: Cluster): boolean {
  return engine.tryPlacing({ units: [trialUnit(version, 0)] })[0]!.machine !== null;
}

/** One line for a unit that fits nowhere: each obstacle with the hosts that have it. */
export function obstaclesText(
  verdicts: readonly { readonly id: string; readonly obstacle: string | null }[],
  cluster: Cluster,
): string {
  const relevant = verdicts.filter(({ obstacle }) => !obstacle?.startsWith("does not match MachineID"));
  const groups = [...Map.groupBy(relevant, ({ obstacle }) => obstacle)];
  if (groups.some(([obstacle]) => obstacle === null)) return "waiting to be placed";
  const parts = groups.slice(0, 4).map(([obstacle, hosts]) => {
    const names = hosts.slice(0, 3).map(({ id }) => hostName(id, cluster));
    return `${names.sort().join(", ")}${hosts.length > 3 ? ` and ${hosts.length - 3} more` : ""}: ${obstacleText(obstacle!)}`;
  });
  return `no eligible host${parts.length > 0 ? ` (${parts.join("; ")})` : ""}`;
}

/** The engine's obstacle in the terms of the service commands. */
export function obstacleText(obstacle: string): string {
  const terms: Readonly<Record<string, string>> = {
    "is gone": "down",
    "is suspect": "not responding",
    "is draining": "draining",
  };
  return terms[obstacle] ?? obstacle;
}

export function workloadOf(service: string): Workload {
  return { project: projectOf(service), services: [service] };
}

/** What happens to a volume whose host is down, or what the user can do. */
export function remedyFor(volume: Volume, cluster: Cluster): string {
  if (volume.subvolume && failsOver(volume.owner, cluster))
    return "its standby takes over, so no action is needed";
  const absence = plannedAbsence(volume.machine, cluster.catalog);
  if (absence) return absenceAdvice(absence);
  return `bring the host back or, if it will not return, turn it off and ${waysOut(volume, hasPrimaryElsewhere(volume, cluster.catalog))}`;
}

export function failsOver(service: string, { catalog }: Cluster): boolean {
  const record = catalog.standby(projectOf(service));
  return record?.mode === "automatic" && record.standby !== null && record.state === "current";
}

/** Why the replica is not healthy; null if it is, or if it is simply starting. */
export function problemOf(replica: Replica, cluster: Cluster): string | null {
  const { name, machine, condition, report, pin } = replica;
  if (replica.isCompleted) return null;
  if (replica.isCutOff && condition !== "gone")
    return `the member on ${hostName(machine!, cluster)} is cut off, because that host is faulty`;
  const lost = lostVolumeOf(replica, cluster);
  if (lost && cluster.table.isRemoved(lost.machine))
    return `its host ${lost.host} was removed, and has the volume ${volumeId(lost)}; turn it off and ${waysOut(lost, hasPrimaryElsewhere(lost, cluster.catalog))}`;
  const absence = lost && plannedAbsence(lost.machine, cluster.catalog);
  if (lost && absence)
    return `its host ${lost.host} is ${absence.state === "drained" ? "drained and down" : absence.state}, and has the volume ${volumeId(lost)}; ${remedyFor(lost, cluster)}`;
  if (lost && answersProbes(lost.machine, cluster))
    return `its host ${lost.host} is down, but answered on the network after its agent fell silent, so the replica may still be serving; run systemctl restart argosy on ${lost.host}, or see agent volume list if the host is lost`;
  if (lost)
    return `its host ${lost.host} is down, and has the volume ${volumeId(lost)}; ${remedyFor(lost, cluster)}`;
  if (machine === null) {
    const verdicts = cluster.engine.explain(name)?.machines;
    if (pin?.length === 32 && isGone(pin, cluster)) return `its host ${hostName(pin, cluster)} is down`;
    return verdicts ? obstaclesText(verdicts, cluster) : "waiting to be placed";
  }
  if (
    condition === "live" &&
    !report?.problem &&
    isEvicted(machine, cluster, workloadOf(replica.unit.requirements.replica!.service))
  )
    return `host ${hostName(machine, cluster)} is faulty${isEvicted(machine, cluster) ? " and evicted" : " for this service"}`;
  if (condition === "live" && report?.problem && report.listensOn)
    return `${report.problem.slice(0, 500)}; it listens on ${report.listensOn}`;
  if (condition === "live") return report?.problem?.slice(0, 500) ?? null;
  if (plannedAbsence(machine, cluster.catalog)?.state === "rebooting")
    return `host ${hostName(machine, cluster)} is rebooting`;
  const { service } = replica.unit.requirements.replica!;
  const isPooled = cluster.catalog.version(service, replica.version)?.spec.standby !== undefined;
  const repair = isPooled && failsOver(service, cluster) ? "; its standby takes over unless it returns" : "";
  return `host ${hostName(machine, cluster)} is ${condition === "gone" ? "down" : "not responding"}${repair}`;
}

/** Names a removed replica that its successor may be waiting for. */
export function stoppingProblem(service: string, cluster: Cluster): string | null {
  const [unit = ""] = cluster.catalog.stopping(service);
  const release = cluster.catalog.registry.releases.get(unit);
  return release ? `${unit} on ${hostName(release.machine, cluster)} has not stopped yet` : null;
}

/** Whether the volume is that of a member whose database can fill an empty one. */
export function hasPrimaryElsewhere({ services, machine }: Volume, catalog: Catalog): boolean {
  return services.some((name) => {
    const endpoints = catalog.endpoints(name);
    return endpoints?.primaryOnly && endpoints.replicas.some((primary) => primary.machine !== machine);
  });
}

export function lostVolumeOf(
  { unit, version, machine, pin }: Replica,
  { catalog, table, now }: Cluster,
): Volume | undefined {
  const host = machine ?? pin;
  if (host === null || (!isGone(host, { table, now }) && !table.isRemoved(host))) return undefined;
  const spec = catalog.version(unit.requirements.replica!.service, version)?.spec;
  return spec?.volumes
    .map((mount) => nameOfMount(spec.name, mount))
    .flatMap(
      (name) => catalog.volumes(name.owner)?.volumes.filter((volume) => isSameName(volume, name)) ?? [],
    )
    .find((volume) => volume.machine === host);
}

/** The one-off replica that has the service's volumes. No replica or run may start meanwhile. */
export function oneOffWriter(oneOffs: readonly Replica[]): Replica | undefined {
  return oneOffs.find(({ unit }) => unit.requirements.replica!.oneOff === "writer");
}

/** True while a host that still responds has not confirmed the stop of one of the service's removed replicas. */
export function isExiting(service: string, cluster: Cluster): boolean {
  const { catalog } = cluster;
  return catalog
    .stopping(service)
    .some((unit) => isReporting(catalog.registry.releases.get(unit)!.machine, cluster));
}

export function hasHungDisk(machine: string, { table }: Cluster): boolean {
  const fault = table.storedHost(machine)?.fault;
  return fault?.kind === "hung" && fault.isEvicted === true;
}

/**
 * Whether a removed replica may still write to the service's volumes. It does not count once a failover has taken them from its host. Nor
 * does one wait for a process on a hung disk, which cannot exit, or for a host whose lease ends in seconds.
 */
export function hasStoppingWriter(service: string, cluster: Cluster, machine?: string): boolean {
  const { catalog } = cluster;
  return catalog.stopping(service, machine).some((unit) => {
    const host = catalog.registry.releases.get(unit)!.machine;
    const volumes = catalog.allVolumes().filter(({ services }) => services.includes(service));
    return volumes.length === 0 || !volumes.every((volume) => leavesBehind(volume, host, cluster));
  });
}

function leavesBehind(
  { subvolume, machine, task, copies, owner }: Volume,
  host: string,
  cluster: Cluster,
): boolean {
  if (!subvolume) return false;
  if (machine !== host) return copies.some((copy) => copy.machine === host && copy.cause === "failover");
  if (!isRunning(task) || task.kind !== "failover") return false;
  return hasHungDisk(host, cluster) || cluster.catalog.standby(projectOf(owner))?.pairing?.revoked === "fast";
}
