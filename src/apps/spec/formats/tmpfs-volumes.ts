/** Named volumes of the type tmpfs. As in Compose, the services that mount one see the same files, so they run on one host. */
import { podMountPoint } from "../model/mounts.ts";
import type { VolumeSpec } from "../model/spec.ts";
import { readTmpfs } from "./container-options.ts";
import type { Draft } from "./draft.ts";
import { volumeName } from "./mounts.ts";
import { bytes } from "./values.ts";

const pageBytes = 4096;

type Use = Draft["tmpfsVolumes"][number] & { readonly draft: Draft };

/** `drafts` are those of one file. */
export function addTmpfsVolumes(drafts: readonly Draft[]): void {
  const uses = drafts.flatMap((draft) => draft.tmpfsVolumes.map((use) => ({ ...use, draft })));
  for (const group of Map.groupBy(uses, ({ name }) => name).values()) {
    const stated = group.find(({ volume }) => volume.sharing)?.volume.sharing;
    if (stated ? stated === "shared" : group.length > 1) share(group, drafts);
    else
      for (const { draft, origin, volume, options } of group)
        readTmpfs(`${volume.target}:${options}`, draft.at(origin));
  }
}

/** podman mounts such a volume while any container uses it. */
function share(uses: readonly Use[], drafts: readonly Draft[]): void {
  const first = uses[0]!;
  const device = `${first.draft.name}/${first.name}`;
  const options = first.options
    .filter((option) => option !== "ro")
    .map(inBlocks)
    .join();
  for (const { draft, origin, volume } of uses) {
    const { target, readOnly } = volume;
    draft.at(origin).add("container.remoteVolumes", { type: "tmpfs", device, options, target, readOnly });
  }
  keepTogether(uses, drafts);
}

/** podman 4.3 takes `size=` for a disk quota, and fails. The kernel also accepts the size in pages. */
function inBlocks(option: string): string {
  const size = /^size=(\d+[kmg]?)b?$/i.exec(option)?.[1];
  return size ? `nr_blocks=${Math.ceil(bytes(size) / pageBytes)}` : option;
}

/** Gives the services the empty volume that keeps a pod on one host. Those that have one already bring its other users along. */
function keepTogether(uses: readonly Use[], drafts: readonly Draft[]): void {
  const isAnchor = ({ target }: VolumeSpec): boolean => target === podMountPoint;
  const anchorOf = (draft: Draft): VolumeSpec | undefined => draft.list<VolumeSpec>("volumes").find(isAnchor);
  const { name, draft: owner, origin } = uses[0]!;
  const present = uses.flatMap(({ draft }) => anchorOf(draft) ?? []);
  const source = volumeName(`tmpfs-${name}`);
  const anchor = present[0] ?? { source, target: podMountPoint, readOnly: true, owner: owner.name };
  const isTied = (draft: Draft): boolean =>
    uses.some((use) => use.draft === draft) ||
    present.some((each) => each.source === anchorOf(draft)?.source);
  for (const draft of drafts.filter(isTied)) draft.at(origin).replace("volumes", anchor, isAnchor);
}
