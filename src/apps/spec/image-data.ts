/** What the leader and the hosts both know of the data in an image's VOLUME paths. See docs/internals/format-volumes.md. */
import type { Build, ImagePin } from "./image.ts";
import type { VolumeName } from "./volumes.ts";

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

/** The fields of a version that identify its image. */
export interface ImageOfVersion {
  readonly image?: ImagePin | undefined;
  readonly builds?: readonly Build[];
}

/** Only then can a version take over the data. Another image may ship other files in its VOLUME, such as its code. */
export function haveSameImage(one: ImageOfVersion | undefined, other: ImageOfVersion | undefined): boolean {
  if (one?.image && other?.image) return one.image.digest === other.image.digest;
  if (!one?.builds?.length || !other?.builds) return false;
  return one.builds.every(({ digest }) => other.builds!.some((build) => build.digest === digest));
}

/** Such as `image-3-1798946482.var.lib.mysql`: the volume that keeps what replica 3 has left in that path. */
export function savedVolumeName(serial: number, seconds: number, path: string): string {
  return `image-${serial}-${seconds}${path.replaceAll("/", ".").replace(/[^\w.-]/g, "_")}`.slice(0, 63);
}

/** The part of such a name that stands for the path. Undefined for any other volume. */
export function savedPathOf({ name }: VolumeName): string | undefined {
  return /^image-\d+-\d{10}\.(.+)$/.exec(name)?.[1];
}
