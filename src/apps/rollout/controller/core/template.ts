/** From a version of a service to the units of its replicas, and what the version implies for a rollout. */
import { formats } from "../../../../base/format.ts";
import { globMatches } from "../../../../units/core/glob.ts";
import type { Unit } from "../../../../units/core/registry.ts";
import { type ReplicaNeeds, replicaNeedsOptions, replicaSection } from "../../../../units/core/replica.ts";
import { type Requirements, requirementsOf } from "../../../../units/core/requirements.ts";
import type { LostMode } from "../../../../units/core/state.ts";
import { serializeUnitFile, type UnitOption } from "../../../../units/core/unit-file.ts";
import { architectureFeature } from "../../../spec/model/image.ts";
import {
  keepsData,
  plainPathsOf,
  podMountPoint,
  sharesVolume,
  writtenPathsOf,
} from "../../../spec/model/mounts.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { withoutPrivateValues } from "../../../spec/model/private-values.ts";
import { replicaName, settingsOptions } from "../../../spec/model/replica-unit.ts";
import { defaultDrainForMs, defaultSpec, type ServiceSpec } from "../../../spec/model/spec.ts";
import { isLeased } from "../../../spec/model/standby.ts";
import type { Catalog } from "./catalog.ts";
import { unitVersionOf, type Version } from "./records.ts";

/** Where one replica must, or should not, go. */
export interface Position {
  readonly slot?: number;
  readonly machine?: string | undefined;
  readonly avoid?: readonly string[] | undefined;
  readonly prefer?: string | undefined;
  /** The unit only fetches the image (pull.ts). */
  readonly pullOnly?: true;
  /** The unit is a one-off replica (one-off.ts). */
  readonly oneOff?: NonNullable<ReplicaNeeds["oneOff"]>;
  /** The replica that this one is a spare for (spares.ts). */
  readonly spareFor?: string;
  /** See `isLeasedOn`. */
  readonly isLeased?: boolean;
}

export const stopFirstAdvice = "if the old replicas hold the room, set Order=stop-first";

/** A weight counts only among siblings, and by default each service has a slice of its own. The usual weight is 100. */
const lowPriorityOptions: readonly UnitOption[] = Object.entries({
  Slice: "system.slice",
  CPUWeight: "10",
  IOWeight: "10",
}).map(([name, value]) => ({ section: "Service", name, value }));

/** From `formats.closed` on, hosts fetch the private values. */
export function replicaText(version: Version, position: Position, format: number): string {
  const { name, container } = version.spec;
  const options = replicaOptions(
    position.pullOnly ? { ...version, network: "host", spec: { ...defaultSpec(name), container } } : version,
    position,
  );
  return serializeUnitFile(
    format >= formats.closed ? withoutPrivateValues(options, version.createdAt) : options,
  );
}

/** A replica that is in no registry, for asking the engine where it would go. */
export function trialUnit(version: Version, index: number, position: Position = {}): Unit {
  const name = `${version.spec.name}@trial-${index}.service`;
  const options = replicaOptions(version, position);
  const requirements = requirementsOf(name, options);
  return {
    name,
    content: { hash: "", text: "", options },
    requirements,
    desired: "loaded",
    order: 0,
    target: null,
  };
}

function replicaOptions(
  version: Version,
  { slot, machine, avoid, prefer, pullOnly, oneOff, spareFor, isLeased }: Position,
): UnitOption[] {
  const { spec, network, secretVersions } = version;
  const { name: service, mode, container, health, cpuMillis, memoryBytes, volumes, publish } = spec;
  const { project, networks, aliases, pod, files, mayComplete } = spec;
  const secrets = spec.secrets.map((use) => ({ ...use, version: secretVersions[use.name] ?? 0 }));
  const needs = needsOf(version);
  const routePorts = awaitedPortsOf(spec);
  const staysWithData = slot !== undefined && machine !== undefined && spec.replicas !== "all";
  const fleet = (name: string, value: string): UnitOption => ({ section: "X-Fleet", name, value });
  return [
    ...spec.unit.filter(({ section }) => section !== "X-Fleet"),
    ...(needs.lowPriority ? lowPriorityOptions : []),
    // The first MachineID= and the last Lost= count.
    ...(machine === undefined ? [] : [fleet("MachineID", machine)]),
    ...spec.unit.filter(({ section }) => section === "X-Fleet"),
    ...(isTiedOncePlaced(spec) || staysWithData
      ? [fleet("Lost", spec.standby?.failover === "automatic" ? "stop" : "wait")]
      : []),
    ...replicaNeedsOptions({
      ...needs,
      ...{ avoid: avoid ?? [], pullOnly: pullOnly === true },
      ...(slot && { slot }),
      ...(prefer && { prefer }),
      ...(spareFor && { spareFor }),
      ...(isLeased && !pullOnly && { leased: true }),
      ...(oneOff && { oneOff, once: false }),
      ...(oneOff && container && { uses: [...needs.uses, "init"] }),
    }),
    ...settingsOptions({
      ...{ service, mode, network, container, health, cpuMillis, memoryBytes, volumes, publish, secrets },
      healthyForMs: spec.rollout.healthyForMs,
      ...(version.runtime && { runtime: version.runtime, deadlineMs: spec.rollout.deadlineMs }),
      ...(spec.imageHealth && { imageHealth: spec.imageHealth }),
      ...(routePorts.length > 0 && !oneOff && { routePorts }),
      ...(project && { project }),
      ...(networks && { networks }),
      ...(aliases && { aliases }),
      ...(pod && { pod }),
      ...(files && { files }),
      ...(mayComplete && { mayComplete }),
      ...(spec.primary && !oneOff && { primary: spec.primary }),
      ...(spec.storeAccess && { storeAccess: true }),
      ...(spec.cachePaths && { cachePaths: spec.cachePaths }),
      ...(version.confined && { confined: true }),
      ...(needs.lowPriority && { lowPriority: true }),
      ...(pullOnly && { mode: "job", pullOnly }),
      ...(oneOff && { mode: "job", oneOff: true }),
    }),
  ];
}

/** The ports that stand in for a health check. */
export function awaitedPortsOf({ health, routes = [] }: ServiceSpec): number[] {
  return health ? [] : [...new Set(routes.flatMap(({ port }) => port || []))];
}

export function needsOf(version: Version): ReplicaNeeds {
  const { spec, network, image } = version;
  return {
    service: spec.name,
    version: unitVersionOf(version),
    cpuMillis: spec.reservedCpuMillis ?? (spec.limitsOnly ? 0 : (spec.cpuMillis ?? 0)),
    memoryBytes: spec.reservedMemoryBytes ?? (spec.limitsOnly ? 0 : (spec.memoryBytes ?? 0)),
    ...(version.restrictions?.lowPriority && { lowPriority: true }),
    spread: spec.spread,
    ...(spec.replicasPerHost && { perHost: spec.replicasPerHost }),
    features: [
      ...(spec.container
        ? ["podman"]
        : spec.volumes.some(({ target }) => target !== podMountPoint)
          ? ["systemd"]
          : []),
      ...(network === "overlay" ? ["overlay"] : []),
      ...(spec.constraints ?? []),
      ...(image?.onlyOn ? [architectureFeature(image.onlyOn)] : []),
    ],
    uses: version.runtime ? usesOf(version) : [],
    exclusive: [
      ...hostPortsOf(version).map((port) => `port ${port}`),
      ...(keepsData(spec) && !sharesVolume(spec) ? [`the volume of ${spec.name}`] : []),
    ],
    avoid: [],
    pullOnly: false,
    once: spec.mode === "job",
  };
}

/** A one-off replica without the volumes has the setting too, but may run on any host. */
export function needsLease(spec: ServiceSpec): boolean {
  return isLeased(spec.standby) && keepsData(spec);
}

/** Only the primary has a lease. A replica whose volumes have yet to move there stays behind its host's fence. */
export function isLeasedOn(machine: string | null | undefined, spec: ServiceSpec, catalog: Catalog): boolean {
  return Boolean(machine) && needsLease(spec) && catalog.standby(projectOf(spec.name))?.primary === machine;
}

function usesOf({ spec, network }: Version): string[] {
  return [
    ...(spec.container?.init ? ["init"] : []),
    ...(network === "overlay" && spec.publish.length > 0 ? ["ports"] : []),
    ...(spec.networks ? ["networks"] : []),
    ...(!spec.container && (network === "overlay" || spec.secrets.length > 0) ? ["isolation"] : []),
  ];
}

/** Such as `80/tcp`. */
export function publishedPortsOf({ publish }: ServiceSpec): string[] {
  return publish.map(({ hostPort, protocol }) => `${hostPort}/${protocol}`);
}

/** The ports that a replica with Network=host is known to listen on. */
export function hostPortsOf({
  spec,
  network,
}: {
  readonly spec: ServiceSpec;
  readonly network: ServiceSpec["network"];
}): string[] {
  if (network !== "host") return [];
  const { health } = spec;
  const ports = publishedPortsOf(spec);
  if (health && "port" in health.probe) ports.push(`${health.probe.port}/tcp`);
  return [...new Set(ports)];
}

/** Such a replica is placed first, and launched when its unit names that machine. */
export function isTiedOncePlaced(spec: ServiceSpec): boolean {
  return spec.mode === "job" || keepsData(spec);
}

/** The user's [X-Fleet] constraints. */
export function constraintsOf({ name, unit }: ServiceSpec): Requirements {
  return requirementsOf(replicaName(name, 1), [
    ...unit,
    { section: replicaSection, name: "Service", value: name },
  ]);
}

/** True if a replica and its replacement may not run at the same time, even on different hosts. */
export function forbidsOverlap(spec: ServiceSpec, defaultLost: LostMode): boolean {
  const { order } = spec.rollout;
  if (spec.primary || keepsData(spec) || writtenPathsOf(spec).length > 0 || order === "stop-first")
    return true;
  return order === null && (constraintsOf(spec).lost ?? defaultLost) === "stop";
}

/** True for a lone replica that nothing can connect to (background.ts). */
export function runsAlone({ name, replicas, rollout }: ServiceSpec, catalog: Catalog): boolean {
  return replicas === 1 && rollout.order === null && catalog.state(name)?.listensNowhere === true;
}

/** True if a rollout to this version stops each old replica before it starts the new one. */
export function stopsFirst(version: Version, catalog: Catalog): boolean {
  const { spec } = version;
  if (forbidsOverlap(spec, catalog.registry.defaultLost) || runsAlone(spec, catalog)) return true;
  if (spec.rollout.order === "start-first") return false;
  // The new replica returns to the directory of the old one.
  if (plainPathsOf(spec).length > 0) return true;
  const sibling = replicaName(spec.name, 2);
  return (
    hostPortsOf(version).length > 0 ||
    constraintsOf(spec).conflicts.some((glob) => globMatches(glob, sibling))
  );
}

export function drainMsOf(version: Version | undefined): number {
  return version?.spec.rollout.drainForMs ?? defaultDrainForMs;
}
