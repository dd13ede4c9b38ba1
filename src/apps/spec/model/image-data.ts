/** What the leader and the hosts both know of the data in an image's VOLUME paths. See docs/internals/format-volumes.md. */
import type { ServiceSpec, VolumeSpec } from "./spec.ts";
import { asPrefix, type VolumeName } from "./volumes.ts";

/** The unit that has, or last had, the data of one slot. */
export interface SlotData {
  readonly slot: number;
  readonly unit: string;
  readonly machine: string;
  /** The version that the unit names. */
  readonly version: number;
  readonly paths: readonly string[];
}

export function isSlotDataList(value: unknown): value is readonly SlotData[] {
  const isEntry = (entry: Partial<SlotData> | null): boolean =>
    Array.isArray(entry?.paths) &&
    [entry.unit, entry.machine, ...entry.paths].every((text) => typeof text === "string");
  return Array.isArray(value) && value.every(isEntry);
}

/** Every mount of a container but those of the image's VOLUME paths. */
export function mountPoints({
  volumes,
  files = [],
  container,
}: Pick<ServiceSpec, "volumes" | "files" | "container">): Pick<VolumeSpec, "target" | "readOnly">[] {
  return [
    ...volumes,
    ...(container?.remoteVolumes ?? []),
    ...files.filter(({ kind }) => kind !== "seed").map(({ target }) => ({ target, readOnly: true })),
    ...(container?.tmpfs ?? []).map((mount) => ({ target: mount.split(":")[0]!, readOnly: false })),
  ];
}

/**
 * The paths that an image declares with VOLUME and that need a directory of their own. Unlike in Docker, a writable mount also covers the
 * paths below it: a volume on /var/lib/postgresql then holds the database, and is not shadowed by one that goes with the replica.
 */
export function uncoveredPaths(
  declared: readonly string[],
  mounts: readonly Pick<VolumeSpec, "target" | "readOnly">[],
): string[] {
  const isCovered = (path: string): boolean =>
    mounts.some(({ target, readOnly }) =>
      readOnly ? path === asPrefix(target) : path.startsWith(asPrefix(target)),
    );
  // podman's --volume cannot express the other characters.
  const isMountable = (path: string): boolean =>
    /^\/[^\p{Cc}:,]{2,256}$/u.test(path) && !/\/\.\.\/|^\/run\/secrets\//.test(path);
  const paths = [...new Set(declared.map(asPrefix))].filter((path) => isMountable(path) && !isCovered(path));
  return paths
    .map((path) => path.slice(0, -1))
    .sort()
    .slice(0, imageVolumesMax);
}

const imageVolumesMax = 32;

/** The VOLUME paths in an image's configuration, or in a list from another host. Both are input. */
export function declaredPaths(volumes: unknown): string[] {
  const paths = Array.isArray(volumes) ? volumes : Object.keys(volumes instanceof Object ? volumes : {});
  return uncoveredPaths(
    paths.filter((path) => typeof path === "string" && !/[\u2028\u2029]/.test(path)),
    [],
  );
}

/** Keeping `node_modules` would keep the modules of the first image for ever. */
export function isCachePath({ cachePaths = [] }: Pick<ServiceSpec, "cachePaths">, path: string): boolean {
  return (
    path.endsWith("/node_modules") || cachePaths.some((each) => asPrefix(path).startsWith(asPrefix(each)))
  );
}

/** Such as `image-3-1798946482.var.lib.mysql`: the volume that keeps what replica 3 has left in that path. */
export function savedVolumeName(serial: number, seconds: number, path: string): string {
  return `image-${serial}-${seconds}${path.replaceAll("/", ".").replace(/[^\w.-]/g, "_")}`.slice(0, 63);
}

/** The part of such a name that stands for the path. Undefined for any other volume. */
export function savedPathOf({ name }: VolumeName): string | undefined {
  return /^image-\d+-\d{10}\.(.+)$/.exec(name)?.[1];
}
