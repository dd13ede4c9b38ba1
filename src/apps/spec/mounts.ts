/** Which of a service's mounts are its data. `spec.replicas` must be the present count, which scaling changes without a new version. */
import { requirementsOf } from "../../units/core/requirements.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "./spec.ts";
import { nameOfMount, type VolumeName } from "./volumes.ts";

/** Sockets, devices and settings of the host, which files often mount without `ro`. */
const systemPaths = ["/dev", "/proc", "/run", "/sys", "/var/run", "/etc/localtime", "/etc/timezone"];

function isBelow(path: string, directory: string): boolean {
  return `${path}/`.startsWith(directory.replace(/\/*$/, "/"));
}

/** The host paths that only one replica writes to at a time. */
export function writtenPathsOf({ mode, replicas, volumes, sharedPaths = [] }: ServiceSpec): VolumeSpec[] {
  if (mode === "job" || replicas === "all" || replicas > 1) return [];
  const isShared = (path: string): boolean =>
    [...systemPaths, ...sharedPaths].some((each) => isBelow(path, each));
  return volumes.filter((mount) => !isNamedVolume(mount) && !mount.readOnly && !isShared(mount.source));
}

/** The file has Lost=run or Lost=stop, and so asks for its replica to start elsewhere when its host is lost. */
export function failsOver({ name, unit }: ServiceSpec): boolean {
  return (requirementsOf(`${name}.service`, unit).lost ?? "wait") !== "wait";
}

/** The mounts that tie a replica to its host. */
export function dataMountsOf(spec: ServiceSpec): VolumeName[] {
  const paths = writtenPathsOf(spec);
  const mounts = [
    ...spec.volumes.filter(isNamedVolume),
    ...(paths.length > 0 && failsOver(spec) ? [] : paths),
  ];
  return [
    ...new Map(
      mounts.map((mount) => [`${mount.owner} ${mount.source}`, nameOfMount(spec.name, mount)]),
    ).values(),
  ];
}

export function keepsData(spec: ServiceSpec): boolean {
  return dataMountsOf(spec).length > 0;
}

export function sharesVolume({ volumes }: ServiceSpec): boolean {
  return volumes.some(({ owner }) => owner !== undefined);
}

/** Why the service cannot have that many replicas; null if it can. */
export function sharingProblem(spec: ServiceSpec, replicas: ServiceSpec["replicas"]): string | null {
  if (spec.pod && replicas !== 0 && replicas !== 1)
    return "a service that shares a network namespace has one replica";
  if (!sharesVolume(spec)) return null;
  if (replicas === "all") return "Replicas=all cannot be used with a shared volume, which is on one host";
  const own = spec.volumes.find((mount) => isNamedVolume(mount) && !mount.owner);
  if (replicas <= 1 || !own) return null;
  return `its shared volume keeps all replicas on one host, where only one can use the volume ${own.source}; run one replica`;
}

/** The services of a pod share an empty volume, which keeps them on one host and moves them together. It is not mounted. */
export const podMountPoint = "/.argosy-pod";
