/**
 * The directories of named volumes on a host, and the steps that make them match the records. Below ROOT/OWNER:
 *
 *     NAME                the active directory, which replicas mount
 *     .NAME.generation    its generation; 0 if the file is missing
 *     .NAME.seed          the unit whose image's VOLUME it was seeded from, and the generation
 *     .NAME.staged-G      filled by a task, and active only once the record names this machine and G
 *     .NAME.filling-G     an empty directory that exists while a transfer writes to the staged one
 *     .NAME.kept-G        a former active directory, or a staged one that was replaced before it became active
 *     .NAME.partial-G     the image's files while they are copied
 *     .NAME.image-G       the same when complete, on their way into an empty active directory
 *     .NAME.sent-G        the listings of a copy to another host
 *     .NAME.trash-G       being deleted
 */
import { isSameName, type Volume, type VolumeName } from "../../../spec/model/volumes.ts";

export type SideKind = "staged" | "filling" | "kept" | "partial" | "image" | "sent" | "trash";

export interface Side {
  readonly kind: SideKind;
  readonly generation: number;
}

/** What a host has of one volume. */
export interface OnDisk {
  readonly hasActive: boolean;
  readonly marker: number;
  readonly sides: readonly Side[];
}

export type SettleStep =
  /** Renames the active directory to a kept one. */
  | { readonly type: "keep"; readonly generation: number }
  | { readonly type: "mark"; readonly generation: number }
  /** Renames a staged directory to the active one. */
  | { readonly type: "activate"; readonly generation: number }
  /** Renames a staged directory to a kept one. Its task was done, but the volume had other data again before this host activated it. */
  | { readonly type: "keep-staged"; readonly generation: number };

export function activePath(root: string, { owner, name }: VolumeName): string {
  return `${root}/${owner}/${name}`;
}

export function markerPath(root: string, { owner, name }: VolumeName): string {
  return `${root}/${owner}/.${name}.generation`;
}

export function seedMarkerPath(root: string, { owner, name }: VolumeName): string {
  return `${root}/${owner}/.${name}.seed`;
}

export function sidePath(root: string, { owner, name }: VolumeName, { kind, generation }: Side): string {
  return `${root}/${owner}/.${name}.${kind}-${generation}`;
}

export function parseSide(entry: string): (Side & { readonly name: string }) | null {
  const [, name, kind, generation] =
    /^\.(.+)\.(staged|filling|kept|partial|image|sent|trash)-(\d{1,15})$/.exec(entry) ?? [];
  return name ? { name, kind: kind as SideKind, generation: Number(generation) } : null;
}

/** As in a service's spec. Such a name is one path component, and never that of a hidden file. */
export function isDirectoryName(name: unknown): name is string {
  return typeof name === "string" && /^\w[\w.-]{0,126}$/.test(name);
}

export function hasSide({ sides }: OnDisk, kind: SideKind, generation: number): boolean {
  return sides.some((side) => side.kind === kind && side.generation === generation);
}

/**
 * The next step, or null when the directories match `volumes`, the owner's records. Each step is atomic and depends only on what is on
 * disk, so settling continues after a crash. No step deletes or creates data.
 */
export function nextSettleStep(
  disk: OnDisk,
  { volumes, name, machine }: { volumes: readonly Volume[]; name: VolumeName; machine: string },
): SettleStep | null {
  const { hasActive, marker } = disk;
  const instances = volumes.filter((volume) => isSameName(volume, name));
  const here = instances.find((volume) => volume.machine === machine);
  const copies = instances.flatMap((volume) => volume.copies).filter((copy) => copy.machine === machine);
  const skipped = copies.find(
    ({ generation }) => hasSide(disk, "staged", generation) && !hasSide(disk, "kept", generation),
  );
  if (skipped) return { type: "keep-staged", generation: skipped.generation };
  if (!here) return hasActive && copies.length > 0 ? { type: "keep", generation: marker } : null;
  // A marker above the record's generation means that the store was restored from an older snapshot. The newer data stays,
  // unless a task has since staged its replacement.
  if (marker < here.generation || (marker > here.generation && hasSide(disk, "staged", here.generation)))
    return hasActive ? { type: "keep", generation: marker } : { type: "mark", generation: here.generation };
  return !hasActive && hasSide(disk, "staged", marker) ? { type: "activate", generation: marker } : null;
}
