/**
 * The services of a drill. They are copies of a project's in a project of their own, so that they find each other under their usual
 * names. Their networks are internal, and they have no routes, ports or jobs. Those with a standby run there, on a copy of its snapshot.
 */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import type { Version } from "../../../rollout/controller/core/records.ts";
import { awaitedPortsOf } from "../../../rollout/controller/core/template.ts";
import { isReplicated, isSystemPath, keepsData, podMountPoint } from "../../../spec/model/mounts.ts";
import { fullName, localName } from "../../../spec/model/names.ts";
import { isNamedVolume, readSpec, type ServiceSpec, type VolumeSpec } from "../../../spec/model/spec.ts";
import { nameOfMount, volumeId } from "../../../spec/model/volumes.ts";
import { runsOnce, statesIn } from "../../services/core/project-commands.ts";

/** A copy that exits after its first seconds must not pass. */
const healthyForMsMin = 10_000;

export interface DrillPlace {
  readonly project: string;
  /** The standby. */
  readonly machine: string;
  /** By volume ID, the directories in the copy of the snapshot. */
  readonly directories: ReadonlyMap<string, string>;
}

/** The deployed versions that a drill starts, and a line for each service that it leaves out. Throws ServiceError. */
export function drilledVersions(project: string, cluster: Cluster): { versions: Version[]; notes: string[] } {
  const deployed = statesIn(project, cluster.catalog).flatMap((state) => {
    const version = cluster.catalog.version(state.name, state.stable?.version);
    const serves =
      version?.spec.mode === "service" && state.stable!.replicas !== 0 && !runsOnce(state, cluster);
    return serves && !state.removing ? version : [];
  });
  const versions = deployed.filter((version) => !exclusionOf(version));
  const notes = deployed.flatMap((version) =>
    versions.includes(version) ? [] : `${version.spec.name} is left out, because ${exclusionOf(version)}`,
  );
  if (versions.some(({ spec }) => spec.standby)) return { versions, notes };
  throw conflict([`${project} runs no service with a standby that a drill can start`, ...notes].join("; "));
}

function exclusionOf({ spec, network }: Version): string | null {
  const hasSocket = spec.volumes.some(({ source }) => isSystemPath(source) && !source.startsWith("/etc/"));
  const { privileged, devices, deviceRules, hostNamespaces, capAdd = [] } = spec.container ?? {};
  const hasPrivileges =
    privileged ||
    [devices, deviceRules, hostNamespaces].some((list) => list?.length) ||
    capAdd.some((name) => /^(ALL|BPF|DAC_READ_SEARCH|SYS_(ADMIN|BOOT|MODULE|RAWIO|TIME))$/.test(name));
  if (!spec.container || network === "host" || hasPrivileges || spec.storeAccess || hasSocket)
    return "it could reach its host or the cluster";
  const hasData = spec.volumes.some(({ target }) => target !== podMountPoint) && keepsData(spec);
  return !spec.standby && (hasData || isReplicated(spec)) ? "its data is outside the standby" : null;
}

/** It keeps the image, the secrets and a deployer's restrictions. `all` are the versions of the drill. */
export function drillVersion(
  version: Version,
  all: readonly Version[],
  place: DrillPlace,
  wallMs: number,
): Version {
  const {
    unitsOf: _units,
    checkedPorts: _ports,
    replaces: _replaces,
    sharesWith: _shares,
    ...rest
  } = version;
  const restrictions = { ...version.restrictions, lowPriority: true } as const;
  return {
    ...rest,
    version: 1,
    createdAt: wallMs,
    cause: "drill",
    restrictions,
    spec: drillSpec(version.spec, all, place),
  };
}

function drillSpec(
  spec: ServiceSpec,
  all: readonly Version[],
  { project, machine, directories }: DrillPlace,
): ServiceSpec {
  const renamed = (service: string): string => fullName(localName(service), project);
  const networks = [...new Set(all.flatMap((each) => each.spec.networks?.map(({ name }) => name) ?? []))];
  const mountOf = (mount: VolumeSpec): VolumeSpec => {
    const { owner, sharing: _sharing, relabel: _relabel, ...plain } = mount;
    // The host's own files, and those on a network file system, are in use by the project. A private SELinux label would lock it out.
    if (!isNamedVolume(mount)) return { ...plain, readOnly: true };
    const source = mount.target !== podMountPoint && directories.get(volumeId(nameOfMount(spec.name, mount)));
    return source
      ? { ...plain, source, relabel: "shared" }
      : { ...mount, ...(owner && { owner: renamed(owner) }) };
  };
  const volumes = spec.volumes.map(mountOf);
  const [port] = awaitedPortsOf(spec);
  const { routes: _routes, standby, reservedCpuMillis: _cpu, reservedMemoryBytes: _memory, ...rest } = spec;
  const copy = {
    ...rest,
    name: renamed(spec.name),
    project,
    replicas: 1,
    publish: [],
    volumes,
    sharedPaths: volumes.filter((mount) => !isNamedVolume(mount)).map(({ source }) => source),
    networks: (spec.networks ?? [{ name: "" }]).map((each) => ({
      ...each,
      name: `${project}_${networks.indexOf(each.name) + 1}`,
      internal: true,
    })),
    dependsOn: spec.dependsOn.filter((name) => all.some((each) => each.spec.name === name)).map(renamed),
    ...(spec.pod && { pod: renamed(spec.pod) }),
    ...(standby && { constraints: [`machine=${machine}`] }),
    ...(port && {
      health: { probe: { type: "tcp", port }, startPeriodMs: Math.min(spec.rollout.deadlineMs, 3_600_000) },
    }),
    rollout: {
      ...spec.rollout,
      healthyForMs: Math.max(spec.rollout.healthyForMs, healthyForMsMin),
      onFailure: "rollback",
      drainForMs: 0,
    },
    limitsOnly: true,
    backup: "off",
  };
  return readSpec(copy, copy.name);
}
