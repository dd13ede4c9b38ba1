/**
 * The directories that services write to and that have no volume record: the host paths of several replicas, of jobs and in
 * SharedPaths=, and the data in an image's VOLUME. Backups save them, and a project's status counts them as data.
 */
import { type RecordKey, recordIn } from "../../../../cluster/records/core/record.ts";
import { slotTemplate } from "../../../spec/model/container.ts";
import { isBelow, isData, isSystemPath } from "../../../spec/model/mounts.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../spec/model/spec.ts";
import { asPrefix, isSameName, nameOfMount } from "../../../spec/model/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { type Cluster, hostName } from "./observe.ts";
import type { ServiceState } from "./records.ts";

/** A path of one service, on whichever hosts. */
export interface WrittenPath {
  /** `web:/srv/uploads`, or `db:image:/var/lib/mysql` for an image's VOLUME. */
  readonly name: string;
  readonly service: string;
  /** Null for an image's VOLUME. */
  readonly mount: VolumeSpec | null;
  readonly target: string;
  readonly spec: ServiceSpec;
}

export interface Directory {
  /** The path's name, `@`, and its host, the slot of an image's VOLUME, or `shared`. */
  readonly id: string;
  readonly written: WrittenPath;
  readonly machine: string;
  readonly location: Location;
  /** Replicas on other hosts write to the same files. */
  readonly hasRemoteWriters?: boolean;
}

export type Location =
  | { readonly path: string; readonly hasData: boolean }
  /** The first of `units` that has a directory for `target` has the data. */
  | { readonly units: readonly string[]; readonly target: string; readonly hasData: boolean };

export interface DirectoryBackup {
  /** That of its WrittenPath. */
  readonly name: string;
  readonly machine: string;
  /** Absent for an image's VOLUME and a shared path, which are not left behind on a host. */
  readonly path?: string | undefined;
  readonly lastBackupAt: number | null;
  readonly problem: string | null;
}

export type DirectoryBackups = Readonly<Record<string, DirectoryBackup>>;

const backupStateKey = "backup/state" as RecordKey<{ readonly directories?: DirectoryBackups }>;

/** What lies below these may be a service's data, but as a whole they are the host's. */
const hostDirectories =
  `/ /bin /boot /etc /lib /lib/modules /lib64 /sbin /tmp /usr /usr/bin /usr/lib /usr/lib/modules /usr/local /var /var/cache
  /var/lib /var/lib/argosy-volumes /var/lib/containers /var/lib/docker /var/lib/docker/containers /var/lib/docker/volumes /var/log /var/tmp`
    .split(/\s+/)
    .map(asPrefix);

/** The agent's data directory has the recovery key, which must never reach a repository that workers can read. */
export function belongsToHost(given: string): boolean {
  const path = asPrefix(given);
  if (isBelow(path, "/run/media")) return false;
  return isSystemPath(path) || hostDirectories.includes(path) || isBelow(path, "/var/lib/argosy");
}

export function isExcluded({ backup, backupExclude = [] }: ServiceSpec, target: string): boolean {
  return backup === "off" || backupExclude.some((each) => asPrefix(each) === asPrefix(target));
}

export function directoryBackupsIn({ registry }: Catalog): DirectoryBackups {
  return recordIn(registry.records, backupStateKey).value?.directories ?? {};
}

export function writtenPathsIn(state: ServiceState, catalog: Catalog): WrittenPath[] {
  const service = state.name;
  const declared = new Set(state.imageData?.flatMap(({ paths }) => paths));
  const paths = (state.removing ? [] : catalog.specsInUse(state)).flatMap((spec): WrittenPath[] => {
    const written = spec.volumes.filter(({ readOnly }) => !readOnly);
    const ofHost = written
      .filter((mount) => !isNamedVolume(mount) && !mount.sharing && !belongsToHost(mount.source))
      .map((mount) => ({ name: `${service}:${mount.source}`, service, mount, target: mount.target, spec }));
    const ofImage = [...declared]
      .filter((path) => !written.some(({ target }) => isBelow(path, target)))
      .map((target) => ({ name: `${service}:image:${target}`, service, mount: null, target, spec }));
    return [...ofHost, ...ofImage];
  });
  // The later version decides.
  return [...new Map(paths.map((path) => [path.name, path])).values()];
}

export function directoriesOf(state: ServiceState, cluster: Cluster): Directory[] {
  const directories = writtenPathsIn(state, cluster.catalog).flatMap((written) =>
    written.mount
      ? hostDirectoriesOf(written, written.mount, state, cluster)
      : imageDirectoriesOf(written, state, cluster),
  );
  return directories.filter(({ machine }) => !cluster.table.isRemoved(machine));
}

function placesOf(
  state: ServiceState,
  catalog: Catalog,
): { readonly unit: string; readonly slot: number; readonly machine: string }[] {
  return catalog.replicasOf(state.name).flatMap(({ name, target, requirements }) => {
    const slot = state.slots?.[name] ?? requirements.replica!.slot ?? 1;
    return target === null ? [] : { unit: name, slot, machine: target };
  });
}

/** Where replicas run, where each slot last ran, and where an earlier backup found the path. */
function hostDirectoriesOf(
  written: WrittenPath,
  mount: VolumeSpec,
  state: ServiceState,
  cluster: Cluster,
): Directory[] {
  const { catalog, table } = cluster;
  const { name, service, spec } = written;
  const volumeName = nameOfMount(service, mount);
  const records = catalog.volumes(volumeName.owner)?.volumes.filter((each) => isSameName(each, volumeName));
  const running = placesOf(state, catalog);
  const former = Object.entries(state.pathHosts ?? {}).map(([slot, machine]) => ({ slot: +slot, machine }));
  const current = [...running, ...former]
    .filter(({ slot }) => !(isData(spec, mount) && records?.some((each) => each.slot === slot)))
    .map(({ slot, machine }) => ({ machine, path: mount.source.replaceAll(slotTemplate, `${slot}`) }));
  const earlier = Object.values(directoryBackupsIn(catalog)).flatMap((each) =>
    each.name === name && each.path ? { machine: each.machine, path: each.path } : [],
  );
  const isShared = spec.sharedPaths?.some((each) => isBelow(mount.source, each));
  const places = [...current, ...(isShared ? [] : earlier)].filter(
    ({ machine }) => !table.isRemoved(machine) && !records?.some((each) => each.machine === machine),
  );
  const byId = Map.groupBy(
    places,
    ({ machine, path }) => `${service}:${path}@${isShared ? "shared" : hostName(machine, cluster)}`,
  );
  return [...byId].map(([id, same]) => {
    const { machine, path } = same[0]!;
    const hasRemoteWriters = same.some(
      (each) => each.machine !== machine && running.some((other) => other.machine === each.machine),
    );
    return { id, written, machine, location: { path, hasData: false }, hasRemoteWriters };
  });
}

/** A state records only some slots, and a replica takes the data over before the record passes to it. */
function imageDirectoriesOf(written: WrittenPath, state: ServiceState, cluster: Cluster): Directory[] {
  const { name, target, spec } = written;
  const recorded = state.imageData?.filter(({ paths }) => paths.includes(target)) ?? [];
  const running = placesOf(state, cluster.catalog);
  const holders = recorded.filter(({ unit }) => running.some((each) => each.unit === unit));
  const isPerHost = (spec.replicas || state.stoppedFrom) === "all";
  const byId = Map.groupBy(
    [...holders, ...running, ...recorded],
    ({ slot, machine }) => `${name}@${isPerHost ? hostName(machine, cluster) : slot}`,
  );
  return [...byId].map(([id, same]) => {
    const { machine } = same[0]!;
    const units = [...new Set(same.flatMap((each) => (each.machine === machine ? each.unit : [])))];
    const hasData = recorded.some(({ unit }) => units.includes(unit));
    return { id, written, machine, location: { units, target, hasData } };
  });
}
