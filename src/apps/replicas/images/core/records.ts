/** What the registry holds of images, and which images the cluster needs. See docs/internals/format-images.md. */

import type { RecordKey } from "../../../../cluster/records/core/record.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { prunedVersions } from "../../../rollout/controller/core/projects/project-record.ts";
import { type PushedTag, pushedTags, tagKey } from "../../../rollout/controller/core/projects/pushed-tags.ts";
import { type ServiceState, type Version, versionsInUse } from "../../../rollout/controller/core/records.ts";
import { type ImageName, type ImagePin, imageText, parseImage } from "../../../spec/model/image.ts";
import { isRunning, isSameName, nameOfMount, type Volume } from "../../../spec/model/volumes.ts";
import { type Tool, toolImage, tools, toolVersion } from "./tools.ts";

export const imageKeys = {
  tag: tagKey,
  logins: "images/logins" as RecordKey<{ readonly format: 1; readonly secretVersion: number }>,
} as const;

/** An image that a kept version, a pushed tag or a tool refers to. */
export interface KnownImage {
  readonly pin: ImagePin;
  /** The names that the versions use. Any of them can fetch an image from its registry. */
  readonly names: string[];
  readonly tags: string[];
  /** With a kept version that uses it. */
  readonly services: string[];
  /** Those of the services in which a version that runs, or is being rolled out, uses it. */
  readonly running: string[];
  /** A version that has been rolled out uses it. */
  isDeployed: boolean;
  tool?: Tool;
}

export function pinOfTag({ digest, size, architectures }: PushedTag): ImagePin {
  return { digest, source: "pushed", size, architectures };
}

/** By digest. */
export function knownImages(catalog: Catalog): Map<string, KnownImage> {
  const images = new Map<string, KnownImage>();
  const entryOf = (pin: ImagePin): KnownImage => {
    const empty = { pin, names: [], tags: [], services: [], running: [], isDeployed: false };
    const known = images.get(pin.digest) ?? empty;
    // A pushed image must be kept, even if a registry has the same one.
    const entry = pin.source === "pushed" ? { ...known, pin } : known;
    images.set(pin.digest, entry);
    return entry;
  };
  const add = (list: string[], item: string): unknown => list.includes(item) || list.push(item);
  for (const state of catalog.states())
    for (const { version, image, spec } of keptVersions(state, catalog)) {
      if (!image || !spec.container) continue;
      const entry = entryOf(image);
      add(entry.names, spec.container.image);
      add(entry.services, state.name);
      if (versionsInUse(state).includes(version)) add(entry.running, state.name);
      entry.isDeployed ||= state.stable?.version === version;
    }
  for (const { image, spec } of prunedVersions(catalog)) {
    if (!image || !spec.container) continue;
    add(entryOf(image).names, spec.container.image);
    add(entryOf(image).services, spec.name);
  }
  for (const [name, tag] of pushedTags(catalog.registry)) entryOf(pinOfTag(tag)).tags.push(name);
  for (const tool of tools) {
    const image = toolImage(catalog.registry, tool);
    if (image) add(Object.assign(entryOf(image.pin), { tool, isDeployed: true }).names, image.name);
  }
  return images;
}

/** The digests of the pushed images that a backup includes. */
export function runningPushedImages(catalog: Catalog): string[] {
  return [...knownImages(catalog)].flatMap(([digest, { pin, running, tool }]) =>
    pin.source === "pushed" && (running.length > 0 || tool === "haproxy") ? digest : [],
  );
}

/** The registry images that kept versions have under this name. */
export function knownUnder(name: ImageName, catalog: Catalog): KnownImage[] {
  const isNamed = (text: string): boolean =>
    [parseImage(text)].some((each) => each && imageText(each) === imageText(name));
  return [...knownImages(catalog).values()].filter(
    ({ pin, names }) => pin.source === "registry" && names.some(isNamed),
  );
}

/** The digests of the known images that did not come from this repository. */
export function imagesFromElsewhere({ registry, repository }: ImageName, catalog: Catalog): Set<string> {
  const isOwn = ({ pin, names }: KnownImage): boolean =>
    pin.source === "registry" &&
    names.map(parseImage).some((name) => name?.registry === registry && name.repository === repository);
  return new Set([...knownImages(catalog)].flatMap(([digest, image]) => (isOwn(image) ? [] : digest)));
}

/** False if a later release or a manual edit has left a record whose images are unknown. Nothing may be deleted then. */
export function knowsAllImages(catalog: Catalog): boolean {
  const { registry } = catalog;
  const tags = [...registry.records.keys()].filter((key) => key.startsWith(imageKeys.tag("")));
  const isReadable = (name: string): boolean => {
    const state = catalog.state(name);
    return state !== undefined && keptVersions(state, catalog).length === state.versions.length;
  };
  return tags.length === pushedTags(registry).size && [...catalog.names].every(isReadable);
}

/** The IDs of the hosts' own images that kept versions run. */
export function hostBuildIds(catalog: Catalog): Set<string> {
  const versions = [...catalog.states()].flatMap((state) => keptVersions(state, catalog));
  return new Set(
    [...versions, ...prunedVersions(catalog)].flatMap(({ builds = [] }) =>
      builds.flatMap(({ ids }) => Object.values(ids)),
    ),
  );
}

function keptVersions({ name, versions }: ServiceState, catalog: Catalog): Version[] {
  return versions.flatMap((version) => catalog.version(name, version) ?? []);
}

/** The image of a version or a tool, unless `machine` may not have it. Null stands for a server. */
export function requestedImage(
  machine: string | null,
  request: { service: string; version: number },
  catalog: Catalog,
): { name: string; pin: ImagePin } | undefined {
  if (request.version === toolVersion) return toolImage(catalog.registry, request.service);
  const { image, spec } = catalog.version(request.service, request.version) ?? {};
  if (!image || !spec?.container || (machine !== null && !mayFetch(machine, request, catalog)))
    return undefined;
  return { name: spec.container.image, pin: image };
}

/** A worker may fetch the image of a version that is assigned to it, or whose volume is being moved to it. */
export function mayFetch(
  machine: string,
  { service, version }: { service: string; version: number },
  catalog: Catalog,
): boolean {
  if (
    catalog
      .unitsOf(service)
      .some(({ target, requirements }) => target === machine && requirements.replica!.version === version)
  )
    return true;
  const state = catalog.state(service);
  const goal = state && catalog.goalVersion(state);
  const isUsed = (volume: Volume): boolean =>
    goal!.spec.volumes.some((mount) => isSameName(nameOfMount(service, mount), volume));
  return (
    goal?.version === version &&
    catalog
      .allVolumes()
      .some((volume) => isRunning(volume.task) && volume.task?.to === machine && isUsed(volume))
  );
}

/** Whether a host keeps the image in podman. podman itself refuses to remove one that a container uses. */
export function isKeptUnpacked({ services, running, tool }: KnownImage, isDiskShort: boolean): boolean {
  return tool !== undefined || (isDiskShort ? running : services).length > 0;
}

/** Whether a host keeps the layers that it has. */
export function isKeptStored({ pin, running }: KnownImage, isDiskShort: boolean): boolean {
  return pin.source === "pushed" || running.length > 0 || !isDiskShort;
}

/** Whether a server fetches the layers that it lacks, so that failover needs neither the registry nor one particular server. */
export function isCopiedToServers({ pin, isDeployed }: KnownImage, isDiskShort: boolean): boolean {
  return pin.source === "pushed" || (isDeployed && !isDiskShort);
}

export function isShort({ freeBytes, totalBytes }: { freeBytes: number; totalBytes: number }): boolean {
  return freeBytes < Math.min(totalBytes / 10, 10 * 2 ** 30);
}

/** An update must not repeat an image that failed, or that an operator has rolled back from. */
export function wasTried(digest: string, state: ServiceState, catalog: Catalog): boolean {
  const stable = state.stable?.version ?? 0;
  const kept = keptVersions(state, catalog);
  // A rollback leaves no record, but the next version, such as that of a restart, returns to an earlier image.
  const wasUndone = (index: number): boolean => {
    const next = kept[index + 1];
    if (!next?.image || next.image.digest === digest || next.cause === "auto-update") return false;
    return kept.slice(0, index).some(({ image }) => image?.digest === next.image!.digest);
  };
  return kept.some(
    ({ version, image }, index) =>
      image?.digest === digest && (version >= stable || state.failed.includes(version) || wasUndone(index)),
  );
}
