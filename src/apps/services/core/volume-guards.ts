/** What a deploy does about existing data: which hosts its services use, why it is refused, and what it warns of. */

import { offers } from "../../../units/core/replica.ts";
import type { MachineDescription } from "../../../units/core/report.ts";
import { machineFits } from "../../../units/core/requirements.ts";
import { ServiceError } from "../../spec/errors.ts";
import { dataMountsOf, failsOver, keepsData, sharesVolume, writtenPathsOf } from "../../spec/mounts.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import {
  isHostPath,
  isRunning,
  isSameName,
  nameOfMount,
  rankOf,
  type VolumeName,
  volumeId,
} from "../../spec/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { invalid } from "./guards.ts";
import { type Cluster, hostName } from "./observe.ts";
import type { ServiceState } from "./records.ts";
import { constraintsOf } from "./template.ts";
import { followsRecords, volumeHostsOf } from "./volume-hosts.ts";
import { VolumeRecords } from "./volume-records.ts";

type Homes = Pick<ServiceState, "homes" | "abandoned">;

/** What the hosts have in the paths of `newPathsOf` and `createdPathsOf`. */
export interface PathSearch {
  /** For each path, the hosts that have files there. */
  readonly filled: ReadonlyMap<string, readonly string[]>;
  /** The names, by machine ID, of hosts whose search failed, and of those that have joined but do not report to this leader. */
  readonly unchecked: ReadonlyMap<string, string>;
}

function fits(spec: ServiceSpec, id: string, { table, catalog }: Cluster): boolean | null {
  const machine = table.machines.get(id)?.report.machine;
  return machine ? isEligible(spec, machine, catalog) : null;
}

function isEligible(spec: ServiceSpec, machine: MachineDescription, { registry }: Catalog): boolean {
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

function hasRecordedVolume(spec: ServiceSpec, records: VolumeRecords): boolean {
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
    // A later instance is another replica's, and rests while the service is scaled down.
    if (!away || !lacking || rankOf(away) > hosts.length) continue;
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

export function volumeWarnings(
  spec: ServiceSpec,
  { homes, abandoned }: Homes,
  search: PathSearch,
  cluster: Cluster,
): string[] {
  const { catalog } = cluster;
  const records = new VolumeRecords(catalog);
  const mounts = dataMountsOf(spec);
  const warnings: string[] = [];
  const main = mounts.find((name) => !isHostPath(name)) ?? mounts[0];
  if (abandoned && main)
    warnings.push(abandonedWarning(main, records.on(abandoned, main)?.host ?? hostName(abandoned, cluster)));
  warnings.push(...uncheckedHostWarnings(spec, search, cluster));
  if (homes[0] && hasRecordedVolume(spec, records))
    warnings.push(...distantPathWarnings(spec, homes[0], search, cluster));
  const before = catalog.state(spec.name);
  for (const mount of (before && catalog.goalVersion(before)?.spec.volumes) ?? []) {
    const old = nameOfMount(spec.name, mount);
    const isDropped = !spec.volumes.some((each) => isSameName(nameOfMount(spec.name, each), old));
    if (isDropped && records.instances(old).some(({ hasData }) => hasData))
      warnings.push(
        `it no longer mounts ${volumeId(old)} at ${mount.target}; that data is kept, and agent service rollback ${spec.name} returns to it`,
      );
  }
  const fresh = mounts.filter((name) => records.instances(name).length === 0);
  for (const name of fresh) {
    const unused = catalog
      .allVolumes()
      .find(
        (other) =>
          other.name === name.name && other.hasData && !other.services.some((each) => catalog.state(each)),
      );
    if (unused && !isHostPath(name))
      warnings.push(
        `${volumeId(name)} starts empty; to use the data of ${volumeId(unused)}, export and import it`,
      );
  }
  const [path] = writtenPathsOf(spec);
  if (!path) return warnings;
  const optOut = `if every host has the same ${path.source}, add it to SharedPaths=`;
  const candidates = fresh.flatMap(({ name }) => search.filled.get(name) ?? []);
  const others = new Set(candidates.filter((id) => id !== homes[0]).map((id) => hostName(id, cluster)));
  if (failsOver(spec))
    warnings.push(`with Lost=, it may start on a host that lacks its data in ${path.source}; ${optOut}`);
  else if (spec.rollout.order === "start-first")
    warnings.push(`it stops first, because it writes to ${path.source}; ${optOut}`);
  else if (others.size > 0 && homes.length > 0 && !hasRecordedVolume(spec, records))
    warnings.push(
      `it uses the files in ${path.source} of one host, and not those on ${[...others].sort().slice(0, 5).join(", ")}; to choose the host, add a placement constraint; ${optOut}`,
    );
  return warnings;
}

function abandonedWarning(name: VolumeName, host: string): string {
  const id = volumeId(name);
  const outcome = isHostPath(name)
    ? `it uses the files in ${name.name} of its new host, if there are any`
    : `it starts empty; agent volume status ${id} lists the kept copies, and agent volume restore ${id} restores a backup or, with --copy N, a copy`;
  return `its earlier volume on ${host} is not used, because that host is down or not eligible; ${outcome}`;
}

/** A service stays on `machine` with its recorded volumes, even if a new host path has its files elsewhere. */
function distantPathWarnings(
  spec: ServiceSpec,
  machine: string,
  { filled }: PathSearch,
  cluster: Cluster,
): string[] {
  return newPathsOf(spec, cluster.catalog).flatMap((path) => {
    const [other] = (filled.get(path) ?? [])
      .filter((id) => id !== machine && fits(spec, id, cluster))
      .map((id) => hostName(id, cluster))
      .sort();
    if (!other) return [];
    return `it uses ${path} on ${hostName(machine, cluster)}, which has its other volumes; to use the files on ${other}, run agent volume move ${spec.name}:${path} --to ${other} --already-copied`;
  });
}

function uncheckedHostWarnings(
  spec: ServiceSpec,
  { filled, unchecked }: PathSearch,
  cluster: Cluster,
): string[] {
  const { table, catalog, now } = cluster;
  const paths = newPathsOf(spec, catalog);
  const empty = paths.find((each) => !filled.get(each)?.length);
  const path = empty ?? paths[0];
  if (path === undefined) return [];
  const known = [...table.machines.keys()].filter((id) => fits(spec, id, cluster));
  if (!known.some((id) => table.conditionOf(id, now) === "live")) return [];
  const lost = new Map(table.lost(now).map(({ machine }) => [machine.id, machine]));
  const isPinned =
    constraintsOf(spec).machineId !== null || spec.constraints?.some((each) => each.startsWith("host="));
  const names = [...new Set([...unchecked.keys(), ...lost.keys()])]
    .filter((id) => {
      const machine = table.machines.get(id)?.report.machine ?? lost.get(id);
      return machine ? isEligible(spec, machine, catalog) : !isPinned;
    })
    .map((id) => unchecked.get(id) ?? hostName(id, cluster))
    .sort();
  if (names.length === 0) return [];
  return [
    `it may start with ${empty ? "an empty" : "the wrong"} ${path}, because some hosts could not be checked for its files (${names.slice(0, 5).join(", ")}); if the files are there, run agent volume move ${spec.name}:${path} --to HOST --already-copied when that host is up`,
  ];
}
