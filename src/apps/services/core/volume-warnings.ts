/** The warnings of a change whose replicas may not find the data that the user expects. */
import { dataMountsOf, failsOver, writtenPathsOf } from "../../spec/mounts.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import { isHostPath, isSameName, nameOfMount, type VolumeName, volumeId } from "../../spec/volumes.ts";
import { type Cluster, hostName } from "./observe.ts";
import { constraintsOf } from "./template.ts";
import {
  fits,
  type Homes,
  hasRecordedVolume,
  isEligible,
  newPathsOf,
  type PathSearch,
} from "./volume-guards.ts";
import { hasCopyOn, volumeHostsOf } from "./volume-hosts.ts";
import { VolumeRecords } from "./volume-records.ts";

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
  warnings.push(...unusedInstanceWarnings(spec, { homes, abandoned }, cluster));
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
  // The volumes of a service that an earlier release removed have no records until their hosts are surveyed.
  const mayExist =
    catalog.remains(spec.name)?.homes.some((id) => homes.includes(id)) && !hasRecordedVolume(spec, records);
  for (const name of mayExist ? [] : fresh) {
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

/** A replica's volumes are on one host, so one of them can keep it from the data of another. */
export function unusedInstanceWarnings(spec: ServiceSpec, homes: Homes, cluster: Cluster): string[] {
  const mounts = dataMountsOf(spec);
  if (spec.replicas === "all" || mounts.length < 2) return [];
  const records = new VolumeRecords(cluster.catalog);
  const used = volumeHostsOf(homes, spec, records, cluster.catalog).slice(0, spec.replicas);
  return mounts.flatMap((name) => {
    const instances = records.instances(name);
    const unused = instances.filter(({ machine, hasData }) => hasData && !used.includes(machine));
    const [first] = unused;
    if (!first || isHostPath(name)) return [];
    const lacking = used.find((id) => !records.on(id, name) && mounts.some((other) => records.on(id, other)));
    const later = instances.slice(instances.indexOf(first)).find(({ machine }) => used.includes(machine));
    const machine = lacking ?? later?.machine;
    if (!machine) return [];
    // A move leaves a copy behind, which tells whose data the instance is.
    const source = unused.find((volume) => hasCopyOn(machine, [volume])) ?? first;
    const outcome = lacking ? `its volume named ${name.name} starts empty` : `uses ${volumeId(later!)}`;
    return `the replica on ${hostName(machine, cluster)} stays with its other volumes, and ${outcome}; to use the data of ${volumeId(source)}, copy it with agent volume export and agent volume import`;
  });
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
    return `it uses ${path} on ${hostName(machine, cluster)}, which has its other volumes; to use the files on ${other}, run agent volume move ${spec.name}:${path} --to ${other} --already-copied${otherPathsText(spec, path)}`;
  });
}

/** A move takes all of a replica's host paths to the new host, and copies none. */
function otherPathsText(spec: ServiceSpec, path: string): string {
  const others = dataMountsOf(spec).filter((each) => isHostPath(each) && each.name !== path);
  if (others.length === 0) return "";
  return `; first make sure that it also has the current files of ${others.map(({ name }) => name).join(", ")}, which the move does not copy`;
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
    `it may start with ${empty ? "an empty" : "the wrong"} ${path}, because some hosts could not be checked for its files (${names.slice(0, 5).join(", ")}); if the files are there, run agent volume move ${spec.name}:${path} --to HOST --already-copied when that host is up${otherPathsText(spec, path)}`,
  ];
}
