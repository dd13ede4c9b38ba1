/** What a deploy records before its replicas are placed: the hosts on which data exists that is no volume yet. */
import { isGone } from "../../../../../units/core/host-state.ts";
import { slotTemplate } from "../../../../spec/model/container.ts";
import { dataMountsOf, slotPathsOf } from "../../../../spec/model/mounts.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { asPrefix, isHostPath, type Volume } from "../../../../spec/model/volumes.ts";
import type { Catalog } from "../catalog.ts";
import type { Cluster } from "../observe.ts";
import { VolumeRecords } from "../volume-records.ts";
import { imageDataHost } from "./image-data.ts";
import { fits, followsRecords, type Placement, type SlotMount, slotsUpTo } from "./placement.ts";
import { adoptRemoved } from "./unrecorded.ts";

/** What the hosts have in the paths of `pathsToSearch`. */
export interface PathSearch {
  /** For each path, the hosts that have files there. */
  readonly filled: ReadonlyMap<string, readonly string[]>;
  /** The names, by machine ID, of hosts whose search failed, and of those that have joined but do not report to this leader. */
  readonly unchecked: ReadonlyMap<string, string>;
}

export function pathOf({ name, slot }: Pick<SlotMount, "name" | "slot">): string {
  return name.replaceAll(slotTemplate, `${slot}`);
}

/** The host paths without known data, the read-only ones that a host would create, and the imported ones. */
export function pathsToSearch(spec: ServiceSpec, catalog: Catalog): string[] {
  const records = new VolumeRecords(catalog);
  const paths = dataMountsOf(spec).filter(
    (mount) => isHostPath(mount) && records.instances(mount).every((each) => isUnproven(each, catalog)),
  );
  const created = spec.volumes.filter(({ create, readOnly }) => create && readOnly);
  return [
    ...paths.flatMap(({ name }) =>
      slotsUpTo(Number(spec.replicas) || 1).map((slot) => pathOf({ name, slot })),
    ),
    ...created.map(({ source }) => source),
    ...spec.volumes.flatMap(({ importFrom }) => importFrom ?? []),
  ];
}

/** Where one host has such a path, an empty directory on another would be the wrong configuration, so the replica fails there instead. */
export function withoutEmptyCopies(spec: ServiceSpec, { filled }: PathSearch): ServiceSpec {
  const volumes = spec.volumes.map((mount) => {
    const { create: _create, ...plain } = mount;
    return mount.readOnly && filled.get(mount.source)?.length ? plain : mount;
  });
  return { ...spec, volumes };
}

/** Only a first deploy that failed has used it. */
function isUnproven({ hasData, task, copies, services }: Volume, catalog: Catalog): boolean {
  const hasRun = (service: string): boolean =>
    Boolean(catalog.state(service)?.stable) || catalog.unitsOf(service).length > 0;
  return !hasData && !task && copies.length === 0 && !services.some(hasRun);
}

export function recordFirstHosts(
  specs: readonly ServiceSpec[],
  search: PathSearch,
  placement: Placement,
): void {
  const { cluster, records } = placement;
  const slots = specs
    .filter(({ volumes }) => volumes.length > 0)
    .flatMap((spec) => slotsUpTo(Number(spec.replicas) || 0).map((slot) => ({ spec, slot })));
  for (const { spec, slot } of slots) releaseUnproven(spec, slot, placement);
  for (const mount of specs.flatMap(dataMountsOf)) adoptRemoved(mount, records, cluster);
  for (const { spec, slot } of slots) {
    const mounts = placement.mountsOf(spec, slot);
    if (mounts.length === 0 || placement.hostOf(spec, slot)) continue;
    const withImageData = imageDataHost(spec, slot, placement);
    const machine =
      (withImageData && !isGone(withImageData, cluster) ? withImageData : undefined) ??
      hostInUse(spec, slot, placement) ??
      hostWithFiles(spec, slot, search, placement);
    if (machine) placement.place(spec, slot, machine);
  }
}

/** A corrected file may choose another host. The next survey lists what the failed deploy has written as a kept copy. */
function releaseUnproven(spec: ServiceSpec, slot: number, placement: Placement): void {
  const { cluster, records } = placement;
  const { directories } = placement.groupOf(spec, slot);
  const mayLeave = (volume: Volume): boolean =>
    isUnproven(volume, cluster.catalog) &&
    (isHostPath(volume) || fits(spec, volume.machine, cluster) === false);
  if (!directories.every(mayLeave)) return;
  for (const volume of directories) {
    records.delete(volume);
    if (!isHostPath(volume)) records.newGeneration([volume.owner], cluster.wallMs);
  }
}

/** The host on which the slot has a VOLUME of its image that the mount covers. That data seeds a new volume. */
export function hostOfImageData(service: string, mount: SlotMount, cluster: Cluster): string | undefined {
  const recorded = cluster.catalog.state(service)?.imageData?.find(({ slot }) => slot === mount.slot);
  const isCovered = recorded?.paths.some((path) => asPrefix(path).startsWith(asPrefix(mount.target)));
  return recorded && isCovered && !isGone(recorded.machine, cluster) ? recorded.machine : undefined;
}

/** A slot gets its first volume on the host where it has written to a host path. The other hosts have the files of other slots. */
function hostInUse(spec: ServiceSpec, slot: number, placement: Placement): string | undefined {
  const { cluster } = placement;
  const { pathHosts } = cluster.catalog.state(spec.name) ?? cluster.catalog.remains(spec.name) ?? {};
  const machine = slotPathsOf(spec).length > 0 ? pathHosts?.[slot] : undefined;
  if (!machine || !fits(spec, machine, cluster) || isGone(machine, cluster)) return undefined;
  return placement.unsuitableHosts(spec, slot).includes(machine) ? undefined : machine;
}

/** A service that comes from Docker has its files on one host already. */
function hostWithFiles(
  spec: ServiceSpec,
  slot: number,
  { filled }: PathSearch,
  placement: Placement,
): string | undefined {
  const { cluster } = placement;
  const { machines } = cluster.table;
  const paths = new Set(placement.groupOf(spec, slot).mounts.map(pathOf));
  const hosts = [...paths].flatMap((path) => filled.get(path) ?? []);
  if (hosts.length === 0) return undefined;
  const unsuitable = placement.unsuitableHosts(spec, slot);
  const drained = (id: string): number => Number(machines.get(id)?.report.machine.draining);
  const [best] = [...Map.groupBy(hosts, (id) => id)]
    .filter(([id]) => !unsuitable.includes(id))
    .sort(([a, one], [b, other]) => other.length - one.length || drained(a) - drained(b) || (a < b ? -1 : 1));
  // Where all hosts have the files, the scheduler chooses.
  const asked = [...machines.keys()].filter((id) => followsRecords(id, cluster)).length;
  return best && (asked === 1 || hosts.length < asked * best[1].length) ? best[0] : undefined;
}
