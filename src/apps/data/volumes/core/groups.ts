/** Finds volumes, the services that mount them, and a host that can take them. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { isLate, isReporting } from "../../../../units/core/host-state.ts";
import { machineFits, unmet } from "../../../../units/core/requirements.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { siblingHosts, siblingsOf } from "../../../rollout/controller/core/members/replica-set.ts";
import { type Cluster, hostName, obstacleText } from "../../../rollout/controller/core/observe.ts";
import type { ServiceState } from "../../../rollout/controller/core/records.ts";
import { followsRecords, latestSpec } from "../../../rollout/controller/core/slots/placement.ts";
import { constraintsOf, trialUnit } from "../../../rollout/controller/core/template.ts";
import { podMountPoint, sharesVolume, sharingOf } from "../../../spec/model/mounts.ts";
import { localName, projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { poolFeature } from "../../../spec/model/standby.ts";
import {
  isHostPath,
  isRunning,
  isSameName,
  nameOfMount,
  overlaps,
  type Volume,
  type VolumeName,
  volumeId,
} from "../../../spec/model/volumes.ts";

/** `text` is an ID, or the name of a service or volume that has one match. Undefined if nothing matches. */
export function matchingVolume(text: string, catalog: Catalog): Volume | undefined {
  const all = catalog.allVolumes();
  const id = withoutDefaultProject(text).replace(/@1$/, "");
  const exact =
    all.find((volume) => volumeId(volume) === id) ??
    all.find((volume) =>
      successorsOf(volume, catalog).some((name) => volumeId({ ...volume, owner: name }) === id),
    );
  const matches = exact ? [exact] : candidates(text, all, catalog);
  if (matches.length <= 1) return matches[0];
  const ids = matches.map(volumeId).sort().slice(0, 10).join(", ");
  throw new ServiceError(
    "services.invalid",
    `${JSON.stringify(text)} matches several volumes; name one of ${ids}`,
  );
}

/** After a rename, the service's new name stands for the owner too. */
function successorsOf(volume: Volume, catalog: Catalog): string[] {
  return latestSpec(volume.owner, catalog)?.replicas ? [] : usersOf(volume, catalog).map(({ name }) => name);
}

/** `db.default/data` means `db/data`, and never the volume of a project. */
export function withoutDefaultProject(id: string): string {
  return id.replace(/^([\w-]+)\.default(?=[/:])/, "$1");
}

/** A name without its project counts only if the default project has no such service, and never had volumes of one. */
function candidates(text: string, all: readonly Volume[], catalog: Catalog): Volume[] {
  const named = all.filter(({ name, owner, services }) => [name, owner, ...services].includes(text));
  const [service = ""] = text.split(/[/:]/);
  if (named.length > 0 || catalog.names.has(service) || catalog.volumes(service)) return named;
  return all.filter((volume) =>
    [
      ...[volume.owner, ...successorsOf(volume, catalog)].map((owner) =>
        volumeId({ ...volume, owner: localName(owner) }),
      ),
      ...volume.services.map(localName),
    ].includes(text),
  );
}

export function findVolume(text: string, catalog: Catalog): Volume {
  const volume = matchingVolume(text, catalog);
  if (volume) return volume;
  throw new ServiceError(
    "services.not-found",
    `volume ${JSON.stringify(text)} not found; run agent volume list`,
  );
}

export function mounts(spec: ServiceSpec, name: VolumeName): boolean {
  return spec.volumes.some((mount) => isSameName(nameOfMount(spec.name, mount), name));
}

/** The services that mount a volume of this name, or would after a rollback. */
export function usersOf(volume: VolumeName & Pick<Volume, "services">, catalog: Catalog): ServiceState[] {
  const states = [...new Set([volume.owner, ...volume.services])].flatMap(
    (name) => catalog.state(name) ?? [],
  );
  return states.filter((state) => catalog.specsInUse(state).some((spec) => mounts(spec, volume)));
}

/** Those of them that have, or should have, a replica on this instance. Scaling down leaves the later instances unused; stopping a project does not. */
export function activeUsersOf(volume: Volume, catalog: Catalog, isHostRemoved = false): ServiceState[] {
  const isHere = ({ target }: { readonly target: string | null }): boolean => target === volume.machine;
  return usersOf(volume, catalog).filter((state) => {
    const isWanted = catalog.specsInUse(state).some((spec) => {
      const mount = spec.volumes.find((each) => isSameName(nameOfMount(spec.name, each), volume));
      const replicas = Math.max(1, Number(spec.replicas || state.stoppedFrom || 0));
      return mount && volume.slot <= (sharingOf(mount) === "shared" ? 1 : replicas);
    });
    if (state.removing) return false;
    return (
      isWanted ||
      (state.stoppedFrom === "all" && !isHostRemoved) ||
      catalog.replicasOf(state.name).some(isHere)
    );
  });
}

/** The volumes that must stay on one host with this one, which comes first: a chain of replicas mounts them or last did, or they share a pool. */
export function groupOf(volume: Volume, catalog: Catalog): Volume[] {
  const linksOf = (each: Volume): readonly string[] => {
    const users = usersOf(each, catalog).map(({ name }) => name);
    const removed = [each.owner, ...each.services].filter((name) => !catalog.state(name));
    return users.length > 0 ? users : removed.map((name) => `${name} ${each.slot}`);
  };
  const others = new Set(
    catalog
      .allVolumes()
      .filter((each) => each.machine === volume.machine && volumeId(each) !== volumeId(volume)),
  );
  const group = [volume];
  for (const member of group) {
    const links = linksOf(member);
    const isNested = (other: Volume): boolean =>
      other.name === member.name
        ? isHostPath(other)
        : other.owner === member.owner && overlaps(other, member);
    const sharesPool = (other: Volume): boolean =>
      Boolean(member.subvolume && other.subvolume) && projectOf(other.owner) === projectOf(member.owner);
    for (const other of others)
      if (
        (isNested(other) || sharesPool(other) || linksOf(other).some((name) => links.includes(name))) &&
        others.delete(other)
      )
        group.push(other);
  }
  return group;
}

/** The services of a pod count as writers of its empty volume, which makes them one replica. */
export function writersOf(volume: Volume, catalog: Catalog): string[] {
  const writes = ({ name, volumes }: ServiceSpec): boolean =>
    volumes.some(
      (mount) =>
        (!mount.readOnly || mount.target === podMountPoint) && isSameName(nameOfMount(name, mount), volume),
    );
  return usersOf(volume, catalog).flatMap((state) =>
    catalog.specsInUse(state).some(writes) ? state.name : [],
  );
}

/**
 * The part of the volume's group that is restored with it: a chain of writers mounts them. A record does not say which of its removed
 * services only read, so volumes without a writer belong together only if they had the same services.
 */
export function writtenWith(volume: Volume, catalog: Catalog): Volume[] {
  const areLinked = (one: Volume, other: Volume): boolean => {
    const [ours, theirs] = [writersOf(one, catalog), writersOf(other, catalog)];
    if (ours.length > 0 && theirs.length > 0)
      return overlaps(one, other) || ours.some((name) => theirs.includes(name));
    return (
      ours.length === theirs.length &&
      one.services.some((name) => !catalog.state(name)) &&
      one.services.length === other.services.length &&
      one.services.every((name) => other.services.includes(name))
    );
  };
  const group = groupOf(volume, catalog);
  const linked = new Set([volume]);
  for (const member of linked) for (const other of group) if (areLinked(member, other)) linked.add(other);
  return [...linked];
}

/** The data of other writers that a reader keeps on the volume's host. */
export function tiedByReaders(volume: Volume, catalog: Catalog): Volume[] {
  const own = writtenWith(volume, catalog).map(volumeId);
  return groupOf(volume, catalog).filter(
    (each) => each.hasData && !own.includes(volumeId(each)) && writersOf(each, catalog).length > 0,
  );
}

/** Replacing a volume on another host would replace the `tied` ones too, which the user has not asked for. */
export function assertNotTied(
  volume: Volume,
  tied: readonly Volume[],
  cluster: Cluster,
  suggestsAll = true,
): void {
  if (tied.length === 0) return;
  const { catalog } = cluster;
  const id = volumeId(volume);
  if (volume.subvolume)
    throw conflict(
      `${id} shares a pool with ${tied.map(volumeId).join(", ")}, whose data would be replaced too; ${
        isLive(volume.machine, cluster)
          ? `restore it in place, then use agent volume move ${id}`
          : hasLiveStandby(volume, cluster)
            ? `first run agent volume promote ${id}`
            : `restore them all with agent volume restore --all, or start them all empty with agent volume restore ${id} --empty`
      }`,
    );
  const group = groupOf(volume, catalog);
  const readers = usersOfAll(group, catalog).flatMap((state) => {
    const mounted = group.filter((each) => usersOf(each, catalog).includes(state));
    const reads = mounted.some((each) => !writersOf(each, catalog).includes(state.name));
    return reads && mounted.length > 1 ? state.name : [];
  });
  const separately = `run agent service remove ${readers.join(" ")}, restore each volume with the same --to, and deploy again`;
  const hasBackups = suggestsAll && [volume, ...tied].every(({ lastBackupAt }) => lastBackupAt !== null);
  const afterLoss = hasBackups
    ? `restore them all with agent volume restore --all, or ${separately}`
    : separately;
  const advice = isLive(volume.machine, cluster)
    ? `restore it in place, then use agent volume move ${id}`
    : afterLoss;
  throw conflict(
    `${id} must stay with ${tied.map(volumeId).join(", ")}, whose data would be replaced too, because of the read-only mounts of ${readers.join(", ")}; ${advice}`,
  );
}

/** True if the volume is in a pool whose standby is up. */
export function hasLiveStandby({ owner, subvolume }: Volume, cluster: Cluster): boolean {
  const { standby } = (subvolume && cluster.catalog.standby(projectOf(owner))) || {};
  return typeof standby === "string" && isLive(standby, cluster);
}

export function usersOfAll(volumes: readonly Volume[], catalog: Catalog): ServiceState[] {
  return [...new Set(volumes.flatMap((volume) => usersOf(volume, catalog)))];
}

/** Siblings may be unrelated databases, so sharing a host is allowed. */
export function siblingWarnings(volumes: readonly Volume[], to: string, cluster: Cluster): string[] {
  const { catalog } = cluster;
  if (volumes[0]?.machine === to) return [];
  return usersOfAll(volumes, catalog).flatMap((state) => {
    const sibling = siblingsOf(state, catalog).find((each) => siblingHosts([each], catalog).includes(to));
    return sibling
      ? `${state.name} will share ${hostName(to, cluster)} with ${sibling.name}; if they are members of one database, run agent volume move ${volumeId(volumes[0]!)} once another host is available`
      : [];
  });
}

/** A removed host is out of reach at once, although its last report is still fresh. */
export function isLive(machine: string, { table, now }: Cluster): boolean {
  return isReporting(machine, { table, now }) && !table.isRemoved(machine);
}

/** A rejection that a host's next report may end: the host is late, is starting, or has not yet reported to a new leader. */
export class LateHostError extends ServiceError {}

function hostError(error: ServiceError, mayPass: boolean): ServiceError {
  return mayPass ? new LateHostError(error.detail.code, error.message) : error;
}

/** Throws unless the host can work on its volumes now. */
export function assertReachable(
  machine: string,
  host: string,
  cluster: Cluster,
  advice = cluster.table.isRemoved(machine) ? "see agent volume list" : "try again when it is up",
): void {
  if (cluster.table.isRemoved(machine)) throw conflict(`${host} was removed from the cluster; ${advice}`);
  if (!isLive(machine, cluster))
    throw hostError(conflict(`${host} is down or not responding; ${advice}`), isLate(machine, cluster));
  if (!followsRecords(machine, cluster))
    throw conflict(`${host} cannot manage volumes; run its agent as root, and outside a container`);
}

/** Why a host that does not have these volumes cannot take them with their replicas. */
export function obstacleOn(
  machine: string,
  volumes: readonly Volume[],
  cluster: Cluster,
  users: readonly ServiceState[] = usersOfAll(volumes, cluster.catalog),
): string | null {
  const { catalog, table, engine } = cluster;
  const described = table.machines.get(machine)?.report.machine;
  if (!described || !isLive(machine, cluster)) return "down or not responding";
  if (described.draining) return `draining; run agent machine undrain ${described.name}`;
  if (!followsRecords(machine, cluster))
    return "cannot manage volumes; run its agent as root, and outside a container";
  const isTaken = (other: Volume): boolean =>
    other.machine === machine || (isRunning(other.task) && other.task.to === machine);
  const twin = catalog
    .allVolumes()
    .find(
      (other) =>
        isTaken(other) && volumes.some((each) => isSameName(each, other) && each.instance !== other.instance),
    );
  if (twin) return `already has ${volumeId(twin)}`;
  const versions = users.flatMap(
    (state) =>
      catalog.goalVersion(state) ??
      catalog
        .versionsInUse(state)
        .slice(-1)
        .filter(({ spec }) => spec.standby),
  );
  const needsPool = volumes.some(({ subvolume }) => subvolume) || versions.some(({ spec }) => spec.standby);
  const lacksPool = needsPool && poolObstacleOn(machine, cluster);
  if (lacksPool) return lacksPool;
  const host = { id: machine, metadata: catalog.registry.metadataOf(described) };
  for (const { spec } of versions) {
    if (spec.replicas === "all") return `${spec.name} has Replicas=all, so each host has its own volume`;
    if (!machineFits(constraintsOf(spec), host))
      return `${unmet(constraintsOf(spec), host)}; change that constraint of ${spec.name} first`;
  }
  const units = versions.flatMap((version) => {
    const length = Math.min(
      Number(version.spec.replicas),
      sharesVolume(version.spec) ? Number.POSITIVE_INFINITY : 1,
    );
    return Array.from({ length }, (_, index) => trialUnit(version, index, { machine }));
  });
  const without = users
    .flatMap(({ name }) => catalog.replicasOf(name))
    .flatMap(({ name, target }) => (needsPool && target === machine ? name : []));
  const refused = engine.tryPlacing({ units, without }).find((result) => result.machine === null);
  return refused
    ? obstacleText(refused.verdicts.find(({ id }) => id === machine)?.obstacle ?? "not eligible")
    : null;
}

export function poolObstacleOn(machine: string, { table }: Cluster): string | null {
  const isOffered = table.machines.get(machine)?.report.machine.offer?.features.includes(poolFeature);
  return isOffered ? null : "btrfs-progs is not installed";
}

export function machineNamed(text: string, cluster: Cluster): string {
  const machines = [...cluster.table.machines.values()].map(({ report }) => report.machine);
  const named = machines.filter(({ name }) => name === text);
  const [machine, other] =
    named.length > 0 ? named : machines.filter(({ id }) => text.length >= 4 && id.startsWith(text));
  if (machine && !other) return machine.id;
  const problem = other
    ? "matches several hosts; use a machine ID"
    : "is not a running host; run agent machine list";
  throw hostError(
    new ServiceError("services.invalid", `${JSON.stringify(text)} ${problem}`),
    cluster.table.awaitsFirstReports(cluster.now),
  );
}

/** The host that the user named, or else the standby, or else the eligible one with the fewest siblings, volumes and units. Throws ServiceError. */
export function targetFor(volumes: readonly Volume[], to: string | undefined, cluster: Cluster): string {
  const { table, catalog } = cluster;
  const all = catalog.allVolumes();
  const load = (id: string): number =>
    all.filter(({ machine, task }) => machine === id || task?.to === id).length +
    catalog.registry.assignedTo(id).size;
  const siblings = usersOfAll(volumes, catalog).flatMap((state) => siblingsOf(state, catalog));
  const taken = siblingHosts(siblings, catalog).reverse();
  const others = [...table.machines.keys()].filter((id) => id !== volumes[0]?.machine);
  const pooled = volumes.find(({ subvolume }) => subvolume);
  const standby = pooled && catalog.standby(projectOf(pooled.owner))?.standby;
  const candidates =
    to === undefined
      ? others.sort(
          (a, b) =>
            Number(b === standby) - Number(a === standby) ||
            taken.indexOf(a) - taken.indexOf(b) ||
            load(a) - load(b) ||
            (a < b ? -1 : 1),
        )
      : [machineNamed(to, cluster)];
  const obstacles: string[] = [];
  for (const id of candidates) {
    const obstacle = id === volumes[0]?.machine ? null : obstacleOn(id, volumes, cluster);
    if (obstacle === null) return id;
    obstacles.push(`${hostName(id, cluster)}: ${obstacle}`);
  }
  const subject = volumes[0] ? volumeId(volumes[0]) : "the volume";
  const reasons = obstacles.slice(0, 4).join("; ") || "no other host is up";
  const mayGainHosts = to === undefined && table.awaitsFirstReports(cluster.now);
  throw hostError(
    conflict(`no host can take ${subject} (${reasons})`),
    mayGainHosts || candidates.some((id) => isLate(id, cluster)),
  );
}

/** For data that replaces the volumes: their own host while it is up. */
export function placeFor(volumes: readonly Volume[], to: string | undefined, cluster: Cluster): string {
  const { machine } = volumes[0]!;
  return to === undefined && isLive(machine, cluster) ? machine : targetFor(volumes, to, cluster);
}
