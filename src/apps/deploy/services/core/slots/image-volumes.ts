/**
 * The named volumes that stand for the VOLUME paths of a service's image.
 *
 * 1. A version that starts new replicas gets one for each path that is neither mounted nor a cache. A host holds one directory of a
 *    volume, so several replicas get them only if they need a host each anyway. image-data.ts keeps the data of the others.
 * 2. Later versions and rollbacks keep it, whatever their image declares, until the file mounts the path or calls it a cache.
 */

import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../../rollout/controller/core/guards.ts";
import type { Cluster } from "../../../../rollout/controller/core/observe.ts";
import type { Version } from "../../../../rollout/controller/core/records.ts";
import type { Command, Comparison } from "../../../../rollout/controller/core/slots/comparison.ts";
import { recordedSlotsMax } from "../../../../rollout/controller/core/slots/image-data.ts";
import { fits } from "../../../../rollout/controller/core/slots/placement.ts";
import { latestSpecsOf, settingOf } from "../../../../rollout/controller/core/standby/standby.ts";
import { copyOfVersion } from "../../../../rollout/controller/core/version-copy.ts";
import { entriesMax } from "../../../../spec/model/container.ts";
import {
  declaredPaths,
  isCachePath,
  mountPoints,
  type SlotData,
  uncoveredPaths,
} from "../../../../spec/model/image-data.ts";
import { failsOver, keepsData, sharesVolume } from "../../../../spec/model/mounts.ts";
import { localName, projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec, VolumeSpec } from "../../../../spec/model/spec.ts";
import { type StandbySetting, withStandby } from "../../../../spec/model/standby.ts";
import type { Volume } from "../../../../spec/model/volumes.ts";
import type { ImageLookup } from "../image-choice.ts";
import { takesImageData } from "./image-data-refusals.ts";

/** Leaves room for a number within the 63 characters of a name. */
const nameLengthMax = 59;

/** What a deploy knows beside the version. */
export interface ImageVolumeFacts {
  readonly lookup: ImageLookup | undefined;
  readonly standby: StandbySetting | undefined;
}

/** The standby of a service whose only volumes are these. The reader of the file could not know that it has any. */
export function standbyOfDeploy(
  specs: readonly ServiceSpec[],
  { application, grant }: Pick<Command, "application" | "grant">,
  catalog: Catalog,
): StandbySetting | undefined {
  const stated = grant ? undefined : application;
  if (stated?.removesStandby) return undefined;
  return (
    settingOf(specs) ?? stated?.standby ?? settingOf(latestSpecsOf(projectOf(specs[0]?.name ?? ""), catalog))
  );
}

/** Rule 2, for the specs of a deploy. With these mounts, an unchanged file equals what is deployed. */
export function withPresentImageVolumes(
  specs: readonly ServiceSpec[],
  standby: StandbySetting | undefined,
  catalog: Catalog,
): ServiceSpec[] {
  return specs.map((spec) => {
    const mounts = keptMounts(spec, catalog).filter(({ target }) => !isCachePath(spec, target));
    return withMounts(spec, mounts, standby);
  });
}

/** Rule 2: `earlier` itself, or a copy of it with the volumes that the service has got since. */
export function forRollback(earlier: Version, cluster: Cluster): Version {
  const { spec } = earlier;
  const mounts = keptMounts(spec, cluster.catalog);
  if (mounts.length === 0) return earlier;
  return {
    ...copyOfVersion(earlier, `version ${earlier.version} with the image's volumes`, cluster),
    spec: withMounts(spec, mounts, latestVersion(spec.name, cluster.catalog)?.spec.standby),
    imageVolumes: [...(earlier.imageVolumes ?? []), ...mounts.map(({ target }) => target)],
  };
}

/** Rule 1, for a version that a command has just made. Throws ServiceError. */
export function withImageVolumes(version: Version, facts: ImageVolumeFacts, { catalog }: Cluster): Version {
  const { spec } = version;
  const kept = presentMounts(spec.name, catalog).filter((mount) =>
    spec.volumes.some(({ source, target }) => source === mount.source && target === mount.target),
  );
  const paths = version.unitsOf ? [] : unmountedPaths(version, facts.lookup, catalog);
  const [path = kept[0]?.target] = paths;
  if (path && failsOver(spec) && version.cause === "deploy" && !version.unitsOf)
    throw invalid(
      spec,
      "unit",
      `with Lost=, ${spec.name} would start on another host without its data in ${path}; remove Lost=, or add ${cacheLine(path)}`,
    );
  const added = mayGetVolumes(spec, catalog) ? newMounts(spec, paths, catalog) : [];
  if (added.length === 0 && paths[0] && version.cause === "deploy") assertRecordable(spec, paths[0]);
  const imageVolumes = [...kept, ...added].map(({ target }) => target);
  if (imageVolumes.length === 0) return version;
  // The volume has to be filled where the data is. The next deploy takes it to the standby's primary.
  const { primary } = catalog.standby(projectOf(spec.name)) ?? {};
  const isElsewhere = catalog.state(spec.name)?.imageData?.some(({ machine }) => machine !== primary);
  return { ...version, spec: withMounts(spec, added, isElsewhere ? undefined : facts.standby), imageVolumes };
}

/** True if `spec` has only an empty cache where the service has the volume for its image's VOLUME. */
export function isGivenUpAsCache(spec: ServiceSpec, target: string, catalog: Catalog): boolean {
  const isOfImage = presentMounts(spec.name, catalog).some((mount) => mount.target === target);
  return isOfImage && isCachePath(spec, target) && uncoveredPaths([target], mountPoints(spec)).length > 0;
}

/** Refuses more replicas than can keep the data of the image's VOLUME. Throws ServiceError. */
export function assertImageVolumesFit(
  version: Version,
  { before, after }: Comparison,
  command: Command,
): void {
  const { cluster } = command.placement;
  const state = cluster.catalog.state(after.name);
  const count = Number(after.replicas);
  const grows = count > Math.max(1, Number(before?.replicas || state?.stoppedFrom || 0));
  const recorded = state?.imageData?.flatMap(({ paths }) => paths).find((each) => !isCachePath(after, each));
  if (grows && recorded && !keepsData(after)) assertRecordable(after, recorded);
  const own = after.volumes.find(
    ({ target, sharing }) => version.imageVolumes?.includes(target) && sharing !== "shared",
  );
  if (!own) return;
  const { source, target } = own;
  if (count > 1 && sharesVolume(after))
    throw invalid(
      after,
      "replicas",
      `the shared volume of ${after.name} keeps all replicas on one host, where only one can have its own data in ${target}; mount ${source}:${target}:sharing=shared, or add ${cacheLine(target)}`,
    );
  const hosts = [...cluster.table.machines.keys()].filter((id) => fits(after, id, cluster)).length;
  if (grows && count > hosts)
    throw invalid(
      after,
      "replicas",
      `each replica of ${after.name} needs a host of its own for its data in ${target}, so at most ${hosts} can run; add hosts, or add ${cacheLine(target)}`,
    );
}

function assertRecordable(spec: ServiceSpec, path: string): void {
  if (Number(spec.replicas) > recordedSlotsMax)
    throw invalid(
      spec,
      "replicas",
      `at most ${recordedSlotsMax} replicas of ${spec.name} can keep their data in ${path}; mount a named volume there, or add ${cacheLine(path)}`,
    );
}

function cacheLine(path: string): string {
  return `"CachePaths: ${path}" to the service's x-argosy (CachePaths= in [X-Deploy]) if that is only a cache`;
}

/** What the service runs once its rollout has ended. */
function latestVersion(service: string, catalog: Catalog): Version | undefined {
  const state = catalog.state(service);
  if (!state || state.removing) return undefined;
  return state.rollout.phase === "rolling-back"
    ? catalog.goalVersion(state)
    : catalog.versionsInUse(state).at(-1);
}

function presentMounts(service: string, catalog: Catalog): VolumeSpec[] {
  const { spec, imageVolumes = [] } = latestVersion(service, catalog) ?? {};
  return spec?.volumes.filter(({ target }) => imageVolumes.includes(target)) ?? [];
}

function keptMounts(spec: ServiceSpec, catalog: Catalog): VolumeSpec[] {
  return presentMounts(spec.name, catalog).filter(
    ({ source, target }) =>
      uncoveredPaths([target], mountPoints(spec)).length > 0 &&
      !spec.volumes.some((mount) => mount.source === source),
  );
}

/** The paths with data that the version does not mount: those of its image, its anonymous volumes, and those that its replicas have. */
function unmountedPaths(version: Version, lookup: ImageLookup | undefined, catalog: Catalog): string[] {
  const { spec } = version;
  if (!spec.container || spec.mode === "job") return [];
  const recorded = catalog.state(spec.name)?.imageData?.flatMap(({ paths }) => paths) ?? [];
  const uncovered = uncoveredPaths([...declaredBy(version, lookup), ...recorded], mountPoints(spec));
  const paths = declaredPaths([...uncovered, ...(spec.container.scratchPaths ?? [])]);
  return paths.filter((path) => !isCachePath(spec, path));
}

/** The lookup is about the image that the name means now, which the version may not run. */
function declaredBy({ image, builds = [] }: Version, lookup: ImageLookup | undefined): readonly string[] {
  if (lookup?.type === "found") return (lookup.pin.digest === image?.digest && lookup.volumes) || [];
  const found = (lookup?.type === "hosts" && lookup.builds) || [];
  return found.flatMap(({ digest, volumes = [] }) =>
    builds.some((each) => each.digest === digest) ? volumes : [],
  );
}

function mayGetVolumes(spec: ServiceSpec, catalog: Catalog): boolean {
  const count = spec.replicas || catalog.state(spec.name)?.stoppedFrom;
  if (failsOver(spec) || count === "all") return false;
  return count === 1 || (keepsData({ ...spec, replicas: count ?? 2 }) && !sharesVolume(spec));
}

/** They are named like anonymous volumes. A number avoids an old volume that would hide the data which the replica has now. */
function newMounts(spec: ServiceSpec, paths: readonly string[], catalog: Catalog): VolumeSpec[] {
  const recorded = catalog.state(spec.name)?.imageData ?? [];
  const volumes = catalog.volumes(spec.name)?.volumes ?? [];
  const mounts: VolumeSpec[] = [];
  for (const target of paths.slice(0, entriesMax - spec.volumes.length)) {
    const hides = (volume: Volume, { slot, machine, paths }: SlotData): boolean =>
      volume.slot === slot &&
      paths.includes(target) &&
      (volume.machine !== machine || !takesImageData(volume, spec.name, catalog));
    const hidesData = (name: string): boolean =>
      volumes.some((volume) => volume.name === name && recorded.some((data) => hides(volume, data)));
    const isTaken = (name: string): boolean =>
      [...spec.volumes, ...mounts].some(({ source }) => source === name) || hidesData(name);
    const base = `${localName(spec.name)}${target.replaceAll("/", ".")}`
      .replace(/[^\w.-]/g, "_")
      .slice(0, nameLengthMax);
    let source = base;
    for (let number = 2; isTaken(source); number++) source = `${base}-${number}`;
    mounts.push({ source, target, readOnly: false, sharing: "per-replica" });
  }
  return mounts;
}

/** A replica with a volume stops first, and belongs to the standby that its project has. */
function withMounts(
  spec: ServiceSpec,
  mounts: readonly VolumeSpec[],
  standby: StandbySetting | undefined,
): ServiceSpec {
  if (mounts.length === 0 || !spec.container) return spec;
  const { scratchPaths = [], ...container } = spec.container;
  const rest = scratchPaths.filter(
    (path) => !mounts.some(({ target }) => target === declaredPaths([path])[0]),
  );
  const mounted: ServiceSpec = {
    ...spec,
    container: { ...container, ...(rest.length > 0 && { scratchPaths: rest }) },
    volumes: [...spec.volumes, ...mounts],
    rollout: spec.rollout.order === "start-first" ? { ...spec.rollout, order: null } : spec.rollout,
  };
  return keepsData(spec) ? mounted : withStandby([mounted], standby)[0]!;
}
