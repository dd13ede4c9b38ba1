/** Which of a service's mounts are its data. `spec.replicas` must be the present count, which scaling changes without a new version. */
import { requirementsOf } from "../../../units/core/requirements.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "./spec.ts";
import { nameOfMount, overlaps, type Sharing, type VolumeName, volumeId } from "./volumes.ts";

/** Sockets, devices and settings of the host, which files often mount without `ro`. */
const systemPaths = ["/dev", "/proc", "/run", "/sys", "/var/run", "/etc/localtime", "/etc/timezone"];

export function isBelow(path: string, directory: string): boolean {
  return `${path}/`.startsWith(directory.replace(/\/*$/, "/"));
}

export function isSystemPath(path: string): boolean {
  return systemPaths.some((each) => isBelow(path, each));
}

/** False for the host's own files, and for SharedPaths=. */
export function mayHoldData({ sharedPaths = [] }: ServiceSpec, { source }: VolumeSpec): boolean {
  return !isSystemPath(source) && !sharedPaths.some((each) => isBelow(source, each));
}

/** The host paths in which each directory has one writer at a time: those of a single replica, and those of the members of a database. */
export function writtenPathsOf(spec: ServiceSpec): VolumeSpec[] {
  const { mode, replicas, volumes } = spec;
  if (mode === "job" || replicas === "all") return [];
  if (replicas > 1 && (!isReplicated(spec) || sharesVolume(spec))) return [];
  return volumes.filter((mount) => !isNamedVolume(mount) && !mount.readOnly && mayHoldData(spec, mount));
}

/** The file has Lost=run or Lost=stop, and so asks for its replica to start elsewhere when its host is lost. */
export function failsOver({ name, unit }: ServiceSpec): boolean {
  return (requirementsOf(`${name}.service`, unit).lost ?? "wait") !== "wait";
}

export interface DataMount extends VolumeName {
  readonly target: string;
  readonly sharing: Sharing;
}

/** A spec names the sharing only where it differs from what `owner` implies. */
export function sharingOf(mount: VolumeSpec): Sharing {
  return mount.sharing ?? (mount.owner && isNamedVolume(mount) ? "shared" : "per-replica");
}

/** True if the mount ties a replica to its host. */
export function isData(spec: ServiceSpec, mount: VolumeSpec): boolean {
  if (isNamedVolume(mount) || mount.sharing) return true;
  return writtenPathsOf(spec).includes(mount) && !failsOver(spec);
}

/** The host paths that the slots of a service or a job write to. */
export function slotPathsOf(spec: ServiceSpec): VolumeSpec[] {
  return spec.replicas === "all" ? [] : writtenPathsOf({ ...spec, mode: "service", replicas: 1 });
}

/** The host paths that replicas write to without being tied to their hosts. */
export function plainPathsOf(spec: ServiceSpec): VolumeSpec[] {
  return slotPathsOf(spec).filter((mount) => !isData(spec, mount));
}

/** Each volume once, the named ones first. */
export function dataMountsOf(spec: ServiceSpec): DataMount[] {
  const mounts = spec.volumes
    .filter((mount) => isData(spec, mount))
    .sort((a, b) => Number(isNamedVolume(b)) - Number(isNamedVolume(a)))
    .map((mount) => ({ ...nameOfMount(spec.name, mount), target: mount.target, sharing: sharingOf(mount) }));
  return [...new Map(mounts.map((mount) => [volumeId(mount), mount])).values()];
}

export function writtenVolumesOf(spec: ServiceSpec): VolumeName[] {
  const written = spec.volumes.filter((mount) => !mount.readOnly && mayHoldData(spec, mount));
  return written.map((mount) => nameOfMount(spec.name, mount));
}

/** The part of a version that says who may write beside it. */
export interface Writer {
  readonly spec: ServiceSpec;
  readonly createdAt: number;
  /** By volume ID, the other services that the deployed files let write there. Absent in old versions. */
  readonly sharesWith?: Readonly<Record<string, readonly string[]>> | undefined;
}

/** A volume that both write to, although no deploy allowed that. The later version decides, because it knew of the other. */
export function contestedVolume(one: Writer, other: Writer): VolumeName | undefined {
  const [earlier, { spec, sharesWith }] = one.createdAt <= other.createdAt ? [one, other] : [other, one];
  if (!sharesWith || spec.name === earlier.spec.name) return undefined;
  const theirs = writtenVolumesOf(earlier.spec);
  // The writers of a host path stop before it is copied.
  const imports = spec.volumes.flatMap(({ importFrom }) =>
    importFrom ? { owner: spec.name, name: importFrom } : [],
  );
  const imported = imports.find((path) => theirs.some((each) => overlaps(each, path)));
  if (imported) return imported;
  return writtenVolumesOf(spec).find(
    (name) =>
      theirs.some((each) => overlaps(each, name)) && !sharesWith[volumeId(name)]?.includes(earlier.spec.name),
  );
}

/** The file says that the replicas are members of a database, which each need a directory of their own. */
export function isReplicated({ primary, replicaSet }: ServiceSpec): boolean {
  return primary !== undefined || replicaSet !== undefined;
}

export function keepsData(spec: ServiceSpec): boolean {
  return spec.volumes.some((mount) => isData(spec, mount));
}

export function sharesVolume({ volumes }: ServiceSpec): boolean {
  return volumes.some((mount) => sharingOf(mount) === "shared");
}

/** Why the service cannot have that many replicas; null if it can. */
export function sharingProblem(spec: ServiceSpec, replicas: ServiceSpec["replicas"]): string | null {
  if (spec.pod && replicas !== 0 && replicas !== 1)
    return "a service that shares a network namespace has one replica";
  if (!sharesVolume(spec)) return null;
  if (replicas === "all") return "Replicas=all cannot be used with a shared volume, which is on one host";
  const own = spec.volumes.find(
    (mount) => (isNamedVolume(mount) || mount.sharing) && sharingOf(mount) !== "shared",
  );
  if (replicas <= 1 || !own) return null;
  return `its shared volume keeps all replicas on one host, where only one can use the volume ${own.source}; run one replica, or give both volumes the same Sharing`;
}

/** The services of a pod share an empty volume, which keeps them on one host and moves them together. It is not mounted. */
export const podMountPoint = "/.argosy-pod";
