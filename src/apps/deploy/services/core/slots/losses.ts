/**
 * For each directory that has data today, where is that data after a command? It is lost to the application if the answer is "on a host
 * that has left the cluster", or "no longer mounted where it was". Such a command needs the user's word.
 *
 * 1. A service keeps each directory that it writes to, in the same slot and at the same path, or hands it to a new user there.
 *    It may give up the volume for an image's VOLUME by calling that a cache.
 * 2. A reader may drop a directory that another service still mounts.
 * 3. A service that leaves hands its directories to a successor. With --prune it may also leave them, unless empty ones take their place.
 * 4. The members of a database have each other's data, so some of them may go. A stop loses nothing.
 */

import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { isGone } from "../../../../../units/core/host-state.ts";
import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { belongsToHost } from "../../../../rollout/controller/core/directories.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { repositoryOf } from "../../../../rollout/controller/core/slots/handover.ts";
import { dataPathsOf } from "../../../../rollout/controller/core/slots/image-data.ts";
import {
  fits,
  latestSpec,
  type Placement,
  slotsUpTo,
} from "../../../../rollout/controller/core/slots/placement.ts";
import type { SlotData } from "../../../../spec/model/image-data.ts";
import { isNamedLikeFile } from "../../../../spec/model/imported-paths.ts";
import {
  dataMountsOf,
  isBelow,
  isData,
  isReplicated,
  podMountPoint,
  slotPathsOf,
} from "../../../../spec/model/mounts.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import {
  asPrefix,
  isHostPath,
  isSameName,
  nameOfMount,
  type Volume,
  volumeId,
} from "../../../../spec/model/volumes.ts";
import { isGivenUpAsCache } from "./image-volumes.ts";

/** What a command changes. */
export interface Change {
  /** The services of the command, as it leaves them. */
  readonly specs?: readonly ServiceSpec[];
  /** For those that stay stopped, the number of replicas that a start gives them. */
  readonly stoppedFrom?: ReadonlyMap<string, ServiceSpec["replicas"] | undefined>;
  /** The services that its files no longer define. */
  readonly orphans?: readonly string[];
  /** The services that it removes, although the user has not asked for their removal. */
  readonly removed?: readonly string[];
  /** The user has said that imported volumes give way to their host paths again. */
  readonly returnsToPaths?: boolean | undefined;
  /** The machine that leaves the cluster. */
  readonly machine?: string;
}

export interface Loss {
  /** The ID of a volume, or a path. */
  readonly id: string;
  /** Absent if it is unknown. */
  readonly host?: string;
  /** Absent for a volume that no service mounts. */
  readonly service?: string;
  readonly target?: string;
  /** As a file writes it: SOURCE:TARGET. */
  readonly mount?: string;
}

/** One slot's mount of a directory. A host path that is no volume has no `volume`. */
interface Use {
  readonly service: string;
  /** False for a job, and for a service without replicas. */
  readonly isServing: boolean;
  readonly slot: number;
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
  readonly volume: Volume | undefined;
  /** The slot has, or gets, a directory of its own. */
  readonly isOwn: boolean;
  /** The machine on which it has data, if it has any. */
  readonly machine: string | undefined;
}

const listedMax = 5;

export function lossesOf(change: Change, placement: Placement): Loss[] {
  const { specs = [], orphans = [], removed = [], machine } = change;
  const losses = [
    ...specs.flatMap((spec) => lossesOfService(spec, change, placement)),
    ...[...new Set([...orphans, ...removed])].flatMap((name) => [
      ...lossesOfOrphan(name, change, placement),
      ...lossesOfOrphanImage(name, change, placement),
    ]),
    ...(machine === undefined ? [] : lossesOfHost(machine, placement)),
  ];
  return [...new Map(losses.map((loss) => [`${loss.id} ${loss.host} ${loss.target}`, loss])).values()];
}

/** Throws ServiceError. `flag` is the one that goes on. `hasFile` is true for a deploy, whose file can also keep the mount. */
export function assertNoLoss(change: Change, placement: Placement, flag: string, hasFile = false): void {
  const losses = lossesOf(change, placement);
  if (losses.length === 0) return;
  const mount = hasFile && losses.find((each) => each.mount)?.mount;
  const advice = `${mount ? `keep using ${mount} as before, or ` : ""}pass ${flag} to go on without it`;
  throw conflict(`this would leave data unused: ${lossesText(losses)}; ${advice}`);
}

export function lossesText(losses: readonly Loss[]): string {
  const texts = losses.slice(0, listedMax).map(({ id, host, service, target }) => {
    const user = target === undefined ? "" : ` (${target} in ${service})`;
    return host === undefined ? `${id}${user}` : `${id} on ${host}${user}`;
  });
  return texts.join(", ") + (losses.length > listedMax ? ` and ${losses.length - listedMax} more` : "");
}

/** Rules 1, 2 and 4. */
function lossesOfService(spec: ServiceSpec, change: Change, placement: Placement): Loss[] {
  const after = { ...spec, replicas: spec.replicas || (change.stoppedFrom?.get(spec.name) ?? 0) };
  const { catalog } = placement.cluster;
  if (!catalog.state(after.name)?.stable) return lossesOfReturn(after, change, placement);
  const present = presentUses(after.name, placement);
  const isKept = (use: Use): boolean => {
    const slot = successorOf(use, after);
    if (isGivenUpAsCache(after, use.target, catalog)) return true;
    if (slot === null) return false;
    const next = usesIn(after, slot, placement);
    const hasData = (each: Use): boolean =>
      slot === use.slot ? hasDataOf(each, use, after, placement) : each.source === use.source;
    if (next.some(hasData)) return !isCovered(use, after, catalog);
    if (use.volume?.imported && change.returnsToPaths) return true;
    if (use.readOnly) return isMounted(use, change, placement);
    if (next.some((each) => haveSameTarget(each, use))) return false;
    // A stopped service that the command starts would serve without the data, just as a running one.
    return isHandedOver({ ...use, isServing: use.isServing || isServing(spec) }, change, placement);
  };
  return [
    ...present.filter((use) => !isKept(use)).map((use) => lossOf(use, placement)),
    ...lossesOfUnrecorded(after, catalog),
    ...lossesOfImageSlots(after, placement),
  ];
}

/** No record says where an NFS volume, a path in SharedPaths= or one of Replicas=all has data, so only the mounts are compared. */
function lossesOfUnrecorded(after: ServiceSpec, catalog: Catalog): Loss[] {
  const before = catalog.stableVersion(after.name)?.spec;
  if (!before) return [];
  const remoteOf = ({ container }: ServiceSpec): Pick<VolumeSpec, "source" | "target" | "readOnly">[] =>
    (container?.remoteVolumes ?? []).flatMap((each) =>
      each.type === "tmpfs" ? [] : { ...each, source: each.device },
    );
  const paths = before.volumes.filter(
    (mount) => !isNamedVolume(mount) && !belongsToHost(mount.source) && !isData(before, mount),
  );
  const unrecorded = [...remoteOf(before), ...paths.filter((mount) => !slotPathsOf(before).includes(mount))];
  const next = [
    ...remoteOf(after),
    ...after.volumes.map((mount) => ({ ...mount, source: mount.importFrom ?? mount.source })),
  ];
  return unrecorded
    .filter(({ readOnly }) => !readOnly)
    .filter(
      ({ source, target }) =>
        !next.some((each) => each.source === source && haveSameTarget(each, { target })),
    )
    .map(({ source, target }) => ({ id: source, service: after.name, target }));
}

/** The data in an image's VOLUME of the slots that go. image-data-refusals.ts checks those that stay. */
function lossesOfImageSlots(after: ServiceSpec, placement: Placement): Loss[] {
  const { stable, stoppedFrom } = placement.cluster.catalog.state(after.name)!;
  const count = Number(after.replicas);
  if (!(count > 0) || isReplicated(after)) return [];
  const goes = ({ slot }: SlotData): boolean =>
    slot > count && slot <= Number(stable!.replicas || stoppedFrom);
  return imageLosses(after, goes, placement);
}

function imageLosses(spec: ServiceSpec, isLost: (data: SlotData) => boolean, { cluster }: Placement): Loss[] {
  const recorded = cluster.catalog.state(spec.name)?.imageData ?? [];
  return recorded.filter(isLost).flatMap(({ machine, paths }) =>
    dataPathsOf(spec, paths).map((target) => ({
      id: "the image's VOLUME",
      host: hostName(machine, cluster),
      service: spec.name,
      target,
    })),
  );
}

/** A service that leaves cannot hand such data to a successor with its image. */
function lossesOfOrphanImage(
  name: string,
  { specs = [], removed = [] }: Change,
  placement: Placement,
): Loss[] {
  const { catalog } = placement.cluster;
  const spec = latestSpec(name, catalog);
  if (!spec) return [];
  const isRenamed = specs.some(
    (each) => !catalog.state(each.name)?.stable && repositoryOf(each) === repositoryOf(spec),
  );
  return imageLosses(spec, () => isRenamed || removed.includes(name), placement);
}

/** The slot that must have the data afterwards. Null if the service has no such slot. */
function successorOf({ slot, volume }: Use, after: ServiceSpec): number | null {
  const { replicas } = after;
  if (replicas === "all" || replicas === 0 || slot <= replicas) return slot;
  const isCopy = isReplicated(after) || (volume !== undefined && volume.slot !== slot);
  return isCopy ? 1 : null;
}

/** True if `next` shows the files of `use` at the path where they were. */
function hasDataOf(next: Use, use: Use, after: ServiceSpec, placement: Placement): boolean {
  if (!isBelow(use.target, next.target)) return false;
  const inner = asPrefix(use.target).slice(asPrefix(next.target).length);
  if (!use.source.startsWith("/")) return inner === "" && isSameVolume(next.volume, use.volume);
  const leavesSharedPath = use.volume !== undefined && use.volume.slot !== use.slot && next.isOwn;
  if (leavesSharedPath) return false;
  const path = next.volume?.imported?.path ?? next.source;
  const machine = next.volume?.machine ?? placement.hostOf(after, use.slot) ?? use.machine!;
  const isExcluded = slotPathsOf(after).length > 0 && fits(after, machine, placement.cluster) === false;
  return asPrefix(path) + inner === asPrefix(use.source) && machine === use.machine && !isExcluded;
}

/** True if `after` mounts a new directory over a part of `use`. A single file of the host hides nothing that matters. */
function isCovered(use: Use, after: ServiceSpec, catalog: Catalog): boolean {
  const directoriesOf = ({ volumes, container }: ServiceSpec): string[] => [
    ...volumes
      .filter((mount) => !mount.readOnly && !isNamedLikeFile(mount.target) && !belongsToHost(mount.source))
      .map(({ target }) => target),
    ...(container?.tmpfs ?? []).map((mount) => mount.split(":")[0]!),
    ...(container?.remoteVolumes ?? []).map(({ target }) => target),
  ];
  const present = catalog
    .specsInUse(catalog.state(after.name)!)
    .flatMap((spec) => [...directoriesOf(spec), ...spec.volumes.map(({ target }) => target)])
    .map(asPrefix);
  return directoriesOf(after).some(
    (target) => isBelow(target, use.target) && !present.includes(asPrefix(target)),
  );
}

/** A service that returns after its removal must not get an empty volume while its earlier one stays unused. */
function lossesOfReturn(after: ServiceSpec, change: Change, placement: Placement): Loss[] {
  if (usesIn(after, 1, placement).every(({ machine }) => machine !== undefined)) return [];
  return placement.cluster.catalog
    .volumesIn(projectOf(after.name))
    .filter(({ hasData, slot, services }) => hasData && slot === 1 && services.at(-1) === after.name)
    .filter((volume) => !isMounted({ service: after.name, volume }, change, placement))
    .map((volume) => ({ id: volumeId(volume), host: volume.host }));
}

/** Rule 3. */
function lossesOfOrphan(name: string, change: Change, placement: Placement): Loss[] {
  const { specs = [], removed = [] } = change;
  const written = presentUses(name, placement).filter(({ readOnly }) => !readOnly);
  if (written.length === 0) return [];
  const shared = specs.flatMap((spec) => presentUses(spec.name, placement));
  const gained = gainedUses(change, placement);
  const isLost = (use: Use): boolean => {
    if (isHandedOver(use, change, placement) || shared.some((each) => haveSameSource(each, use)))
      return false;
    const isMoved = gained.some((each) => haveSameSource(each, use));
    const isReplaced = gained.some(
      (each) => haveSameTarget(each, use) && (!each.machine || each.slot === use.slot),
    );
    return isMoved || isReplaced || (removed.includes(name) && !isMounted(use, change, placement));
  };
  return written.filter(isLost).map((use) => lossOf(use, placement));
}

function isHandedOver(use: Use, change: Change, placement: Placement): boolean {
  return gainedUses(change, placement).some(
    (each) => haveSameSource(each, use) && haveSameTarget(each, use) && (each.isServing || !use.isServing),
  );
}

/** The mounts that the services of the command do not have yet. */
function gainedUses({ specs = [] }: Change, placement: Placement): Use[] {
  return specs.flatMap((spec) => {
    const present = presentUses(spec.name, placement);
    return usesOf(spec, placement).filter(
      (use) => !present.some((each) => haveSameSource(each, use) && haveSameTarget(each, use)),
    );
  });
}

/** All data on the host, unless a standby or another member of a database has it too. */
function lossesOfHost(machine: string, placement: Placement): Loss[] {
  const { cluster, records } = placement;
  const { catalog } = cluster;
  const host = hostName(machine, cluster);
  const isCopied = (volume: Volume): boolean => {
    // A live host hands its pool over first, or its removal is refused.
    if (volume.subvolume)
      return !isGone(machine, cluster) || Boolean(catalog.standby(projectOf(volume.owner))?.standby);
    return volume.services.some((name) => {
      const spec = latestSpec(name, catalog);
      const isOfMember = (other: Volume): boolean =>
        other.hasData && other.slot <= Number(spec?.replicas) && !cluster.table.isRemoved(other.machine);
      const others = records.instances(volume).filter((other) => other.machine !== machine);
      return spec !== undefined && isReplicated(spec) && others.some(isOfMember);
    });
  };
  const anchors = catalog
    .states()
    .flatMap((state) => catalog.specsInUse(state).flatMap(dataMountsOf))
    .filter(({ target }) => target === podMountPoint);
  const volumes = catalog
    .allVolumes()
    .filter((volume) => volume.machine === machine && volume.hasData && !isCopied(volume))
    .filter((volume) => !isImportedAway(volume, catalog))
    .filter((volume) => !anchors.some((anchor) => isSameName(anchor, volume)));
  const paths = catalog
    .states()
    .flatMap(({ name }) => presentUses(name, placement))
    .filter((use) => use.machine === machine && !use.volume);
  const inImages = catalog
    .states()
    .flatMap(({ name }) => latestSpec(name, catalog) ?? [])
    .flatMap((spec) => imageLosses(spec, (data) => data.machine === machine, placement));
  return [
    ...volumes.map((volume) => ({ id: volumeId(volume), host })),
    ...paths.map((use) => lossOf(use, placement)),
    ...inImages,
  ];
}

/** True for the outdated original of a host path that a volume has replaced. */
export function isImportedAway(path: Volume, catalog: Catalog): boolean {
  const isInUse = path.services.some((name) =>
    latestSpec(name, catalog)?.volumes.some(({ source }) => source === path.name),
  );
  const isCopy = ({ imported, hasData }: Volume): boolean =>
    hasData && imported?.path === path.name && imported.machine === path.machine;
  return isHostPath(path) && !isInUse && catalog.allVolumes().some(isCopy);
}

/** The mounts of the service that have data. A stopped service counts with the replicas that a start gives it. */
function presentUses(name: string, placement: Placement): Use[] {
  const { catalog } = placement.cluster;
  const state = catalog.state(name);
  if (!state?.stable || state.removing) return [];
  const uses = catalog.specsInUse(state).flatMap((spec) => {
    if (spec.replicas !== 0) return usesOf(spec, placement);
    const started = usesOf({ ...spec, replicas: state.stoppedFrom ?? 0 }, placement);
    return started.map((use) => ({ ...use, isServing: false }));
  });
  return uses.filter(({ machine }) => machine !== undefined);
}

function usesOf(spec: ServiceSpec, placement: Placement): Use[] {
  const slots =
    spec.replicas === "all"
      ? dataMountsOf(spec).flatMap((mount) => placement.records.instances(mount).map(({ slot }) => slot))
      : slotsUpTo(spec.replicas || 1);
  return spec.volumes.length === 0
    ? []
    : [...new Set(slots)].flatMap((slot) => usesIn(spec, slot, placement));
}

function usesIn(spec: ServiceSpec, slot: number, placement: Placement): Use[] {
  const mounts = placement.mountsOf(spec, slot);
  const pathHost = pathHostsOf(spec.name, placement.cluster.catalog)[slot];
  const paths = slotPathsOf(spec);
  return spec.volumes
    .filter(({ target }) => target !== podMountPoint)
    .map((mount) => {
      const { source, target, readOnly } = mount;
      const data = mounts.find((each) => isSameName(each, nameOfMount(spec.name, mount)));
      const volume = data?.directory;
      const use = {
        service: spec.name,
        isServing: isServing(spec),
        slot,
        source,
        target,
        readOnly,
        volume,
        isOwn: data?.sharing === "per-replica",
      };
      if (volume) return { ...use, machine: volume.hasData ? volume.machine : undefined };
      return { ...use, machine: paths.includes(mount) ? pathHost : undefined };
    });
}

function isServing({ mode, replicas }: ServiceSpec): boolean {
  return mode === "service" && replicas !== 0;
}

function pathHostsOf(service: string, catalog: Catalog): Readonly<Record<number, string>> {
  return (catalog.state(service) ?? catalog.remains(service))?.pathHosts ?? {};
}

/** True if some service of the project mounts the volume after the command. */
function isMounted(
  { service, volume }: Pick<Use, "service" | "volume">,
  { specs = [], orphans = [], removed = [] }: Change,
  placement: Placement,
): boolean {
  const { catalog } = placement.cluster;
  const changed = [...specs.map(({ name }) => name), ...orphans, ...removed];
  const others = [...catalog.inProject(projectOf(service)), ...(volume?.services ?? [])]
    .filter((name) => !changed.includes(name))
    .flatMap((name) => latestSpec(name, catalog) ?? []);
  const isThatVolume = (use: Use): boolean =>
    isSameVolume(use.volume, volume) ||
    (volume !== undefined && isHostPath(volume) && use.volume?.imported?.path === volume.name);
  return [...specs, ...others].some((spec) => usesOf(spec, placement).some(isThatVolume));
}

function haveSameSource(one: Use, other: Use): boolean {
  return other.volume ? isSameVolume(one.volume, other.volume) : one.source === other.source;
}

function haveSameTarget(one: Pick<Use, "target">, other: Pick<Use, "target">): boolean {
  return asPrefix(one.target) === asPrefix(other.target);
}

function isSameVolume(one: Volume | undefined, other: Volume | undefined): boolean {
  return one !== undefined && other !== undefined && volumeId(one) === volumeId(other);
}

function lossOf({ service, source, target, volume, machine }: Use, { cluster }: Placement): Loss {
  const id = volume ? volumeId(volume) : source;
  return {
    id,
    host: volume?.host ?? hostName(machine!, cluster),
    service,
    target,
    mount: `${source}:${target}`,
  };
}
