/** What a deploy does about existing data: which hosts its services use, and why it is refused. */

import { offers } from "../../../units/core/replica.ts";
import type { MachineDescription } from "../../../units/core/report.ts";
import { machineFits } from "../../../units/core/requirements.ts";
import { ServiceError } from "../../spec/errors.ts";
import { dataMountsOf, keepsData, sharesVolume } from "../../spec/mounts.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import { isHostPath, isRunning, rankOf, type VolumeName, volumeId } from "../../spec/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { invalid } from "./guards.ts";
import { type Cluster, hostName } from "./observe.ts";
import type { ServiceState } from "./records.ts";
import { constraintsOf } from "./template.ts";
import { followsRecords, hasCopyOn, volumeHostsOf } from "./volume-hosts.ts";
import { VolumeRecords } from "./volume-records.ts";

export type Homes = Pick<ServiceState, "homes" | "abandoned">;

/** What the hosts have in the paths of `newPathsOf` and `createdPathsOf`. */
export interface PathSearch {
  /** For each path, the hosts that have files there. */
  readonly filled: ReadonlyMap<string, readonly string[]>;
  /** The names, by machine ID, of hosts whose search failed, and of those that have joined but do not report to this leader. */
  readonly unchecked: ReadonlyMap<string, string>;
}

/** Null if the host does not report to this leader. */
export function fits(spec: ServiceSpec, id: string, { table, catalog }: Cluster): boolean | null {
  const machine = table.machines.get(id)?.report.machine;
  return machine ? isEligible(spec, machine, catalog) : null;
}

export function isEligible(spec: ServiceSpec, machine: MachineDescription, { registry }: Catalog): boolean {
  return (
    (spec.constraints ?? []).every((each) => !machine.offer || offers(machine.offer, each)) &&
    machineFits(constraintsOf(spec), { id: machine.id, metadata: registry.metadataOf(machine) })
  );
}

/**
 * The volume hosts of a service that is created, which has those of a removed one of its name. Removing a service and deploying it again
 * is a way to leave a host that is down or excluded, if it had one replica and no other service needs the data. After a failed first
 * deploy, nobody has asked for that, so the service leaves only volumes that never had data.
 */
export function inheritedHosts(spec: ServiceSpec, cluster: Cluster): Homes {
  const { catalog } = cluster;
  if (!keepsData(spec)) return { homes: [], abandoned: undefined };
  const records = new VolumeRecords(catalog);
  const earlier = earlierOrder(spec, records, catalog);
  const homes = volumeHostsOf({ homes: withoutFormerPaths(earlier, spec, records) }, spec, records, catalog);
  const volumes = dataMountsOf(spec).flatMap((name) => records.instances(name));
  const isOwn = !sharesVolume(spec) && volumes.every(({ services }) => `${services}` === spec.name);
  const state = catalog.state(spec.name);
  const wasRemoved = !state || state.removing || state.abandoned === homes[0];
  const mayLeave = isOwn && (wasRemoved || !volumes.some(({ hasData }) => hasData));
  const leaves = mayLeave && homes.length === 1 && spec.replicas !== "all" && !fits(spec, homes[0]!, cluster);
  return leaves ? { homes: [], abandoned: homes[0] } : { homes, abandoned: undefined };
}

/** The hosts of the removed service's replicas, in their order. Empty if the volume records are the better source. */
function earlierOrder(spec: ServiceSpec, records: VolumeRecords, catalog: Catalog): readonly string[] {
  const homes = catalog.remains(spec.name)?.homes ?? [];
  // Until a task has changed the records, some hosts of an earlier release's service may be missing from them.
  if (records.of(spec.name).lastGeneration === 0) return homes;
  const volumes = dataMountsOf(spec).flatMap((name) => records.instances(name));
  // A volume whose instances match the last replicas confirms their order, whatever an unmounted volume left elsewhere.
  const matches = (name: VolumeName): boolean =>
    `${records.instances(name).map(({ machine }) => machine)}` === `${homes}`;
  if (dataMountsOf(spec).some(matches)) return homes;
  if (volumes.some(({ rank }) => rank !== undefined)) return [];
  // An earlier release may have reused an instance number without recording a rank.
  const haveStayed = volumes.every(
    ({ machine, task, copies }) => homes.includes(machine) && !task && copies.length === 0,
  );
  return haveStayed ? homes.filter((id) => volumes.some(({ machine }) => machine === id)) : [];
}

/** The volume hosts of a service that is updated. */
export function keptHosts({ homes, abandoned }: Homes, spec: ServiceSpec, { catalog }: Cluster): Homes {
  return { homes: withoutFormerPaths(homes, spec, new VolumeRecords(catalog)), abandoned };
}

/** A host path that the service no longer has does not tie its new volumes to that host. */
function withoutFormerPaths(
  homes: readonly string[],
  spec: ServiceSpec,
  records: VolumeRecords,
): readonly string[] {
  const isFormer = (volume: VolumeName): boolean =>
    isHostPath(volume) && !spec.volumes.some(({ source }) => source === volume.name);
  return homes.filter((id) => {
    const here = records.of(spec.name).volumes.filter(({ machine }) => machine === id);
    return here.length === 0 || !here.every(isFormer);
  });
}

/** The host paths of `spec` that have no recorded host yet. */
export function newPathsOf(spec: ServiceSpec, catalog: Catalog): string[] {
  const records = new VolumeRecords(catalog);
  return dataMountsOf(spec)
    .filter((name) => isHostPath(name) && records.instances(name).length === 0)
    .map(({ name }) => name);
}

export function hasRecordedVolume(spec: ServiceSpec, records: VolumeRecords): boolean {
  return dataMountsOf(spec).some((name) => records.instances(name).length > 0);
}

/** The read-only host paths that a host would create if it lacked them. */
export function createdPathsOf({ volumes }: ServiceSpec): string[] {
  return volumes.filter(({ create, readOnly }) => create && readOnly).map(({ source }) => source);
}

/** Where one host has such a path, an empty directory on another would be the wrong configuration, so the replica fails there instead. */
export function withoutEmptyCopies(
  spec: ServiceSpec,
  filled: ReadonlyMap<string, readonly string[]>,
): ServiceSpec {
  const volumes = spec.volumes.map((mount) => {
    const { create: _create, ...plain } = mount;
    return mount.readOnly && filled.get(mount.source)?.length ? plain : mount;
  });
  return { ...spec, volumes };
}

/** A service that comes from Docker has its files on one host already. `filled` are the hosts that have files in each path. */
export function withFilledHost(
  state: Homes,
  spec: ServiceSpec,
  filled: ReadonlyMap<string, readonly string[]>,
  cluster: Cluster,
): Homes {
  const records = new VolumeRecords(cluster.catalog);
  if (hasRecordedVolume(spec, records)) return state;
  const hosts = newPathsOf(spec, cluster.catalog).flatMap((path) => filled.get(path) ?? []);
  const counts = [...Map.groupBy(hosts, (id) => id)].filter(([id]) => fits(spec, id, cluster));
  const drained = (id: string): number => Number(cluster.table.machines.get(id)?.report.machine.draining);
  const [best] = counts.sort(
    ([a, one], [b, other]) => other.length - one.length || drained(a) - drained(b) || (a < b ? -1 : 1),
  );
  if (!best || state.homes.length > 0) return state;
  // Where all hosts that were asked have the files, the scheduler chooses.
  const asked = [...cluster.table.machines.keys()].filter((id) => followsRecords(id, cluster));
  const isEverywhere = asked.length > 1 && hosts.length === asked.length * best[1].length;
  return isEverywhere ? state : { ...state, homes: [best[0]] };
}

/** The hosts that the replicas of `spec` must use. Throws ServiceError if they could not all reach their data. */
export function checkedVolumeHosts(state: Homes, spec: ServiceSpec, cluster: Cluster): string[] {
  const records = new VolumeRecords(cluster.catalog);
  const mounts = dataMountsOf(spec);
  if (mounts.length === 0) return [];
  const unreadable = mounts.find(({ owner }) => !records.isReadable(owner));
  if (unreadable)
    throw new ServiceError(
      "services.conflict",
      `${volumeId(unreadable)} has a record that this release cannot read; upgrade all servers`,
    );
  const busy = mounts.flatMap((name) => records.instances(name)).find(({ task }) => isRunning(task));
  if (busy)
    throw new ServiceError(
      "services.conflict",
      `the ${busy.task!.kind} of volume ${volumeId(busy)} is still running; see agent volume status ${volumeId(busy)}`,
    );
  const all = volumeHostsOf(state, spec, records, cluster.catalog);
  if (spec.replicas === "all") return all;
  const hosts = all.slice(0, Math.max(1, spec.replicas));
  for (const name of mounts) {
    const instances = records.instances(name).filter(({ machine }) => machine !== state.abandoned);
    const away = instances.find(({ machine }) => !hosts.includes(machine));
    const lacking = hosts.find((id) => !records.on(id, name));
    if (!away || !lacking) continue;
    // A later instance is another replica's, and rests while the service is scaled down. The volumes then have a host in common.
    const others = mounts.filter((other) => records.on(lacking, other));
    // An instance that was moved from this host is this replica's, unless other volumes are beside it.
    const candidates = hasCopyOn(lacking, [away]) ? [away] : instances;
    const isResting =
      others.length === 0 ||
      candidates.some(({ machine }) => others.some((other) => records.on(machine, other)));
    if (rankOf(away) > hosts.length && isResting) continue;
    const host = hostName(lacking, cluster);
    throw invalid(
      spec,
      "volumes",
      `${spec.name} needs volumes on both ${host} and ${away.host}; first run agent volume move ${volumeId(away)} --to ${host}`,
    );
  }
  const excluded = hosts.find((id) => fits(spec, id, cluster) === false);
  if (excluded === undefined) return hosts;
  const volume = mounts.flatMap((name) => records.on(excluded, name) ?? [])[0] ?? mounts[0]!;
  const move = `agent volume move ${volumeId(volume)} --to HOST${isHostPath(volume) ? " --already-copied" : ""}`;
  const record = records.on(excluded, volume);
  const isUnused = record && !isHostPath(record) && !record.hasData && record.copies.length === 0;
  const remove = isUnused
    ? `; or, if you do not need its files, run agent volume remove ${volumeId(volume)}`
    : "";
  throw invalid(
    spec,
    "volumes",
    `${spec.name} has its volume on ${hostName(excluded, cluster)}, which the placement constraints exclude; allow both hosts, run ${move}, and deploy this again${remove}`,
  );
}
