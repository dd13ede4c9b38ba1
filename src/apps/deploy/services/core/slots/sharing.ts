/**
 * Several replicas that write to a volume have one directory in Compose, and one each in Swarm. A wrong guess either hides half of the
 * uploads or corrupts a database, so the file has to say which it means. A spec that a program sends without files has its own default.
 */

import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../../rollout/controller/core/guards.ts";
import type { Cluster } from "../../../../rollout/controller/core/observe.ts";
import type { Files } from "../../../../rollout/controller/core/slots/comparison.ts";
import { otherWritersOf, writesTo } from "../../../../rollout/controller/core/slots/handover.ts";
import { areKeptApart, latestSpec } from "../../../../rollout/controller/core/slots/placement.ts";
import { dataMountsOf, failsOver, isData, isReplicated, mayHoldData } from "../../../../spec/model/mounts.ts";
import { exactName, localName, projectOf } from "../../../../spec/model/names.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import { isSameName, nameOfMount } from "../../../../spec/model/volumes.ts";

/** `spec` has bound mounts. `isStated` tells for each of them whether the file names its sharing. Throws ServiceError. */
export function assertSharingStated(
  spec: ServiceSpec,
  isStated: (mount: VolumeSpec) => boolean,
  catalog: Catalog,
): void {
  const index = spec.volumes.findIndex(
    (mount) => isAmbiguous(spec, mount, catalog) && !isStated(mount) && !isDeployedSo(spec, mount, catalog),
  );
  const mount = spec.volumes[index];
  if (!mount) return;
  if (spec.replicas === "all")
    throw invalid(
      spec,
      `volumes.${index}`,
      `with a replica on each host, only one of ${spec.name} would have the data in ${mount.source}; add the mount option sharing=per-replica if you mean that`,
    );
  const choices = isNamedVolume(mount)
    ? 'give the volume "x-argosy: {Sharing: shared}" for one directory on one host, as in Compose, or "x-argosy: {Sharing: per-replica}" for one each, as in Swarm (as mount options: sharing=shared and sharing=per-replica)'
    : `add the mount option sharing=shared for one directory on one host, sharing=per-replica for one each, or ro; if every host has the same ${mount.source}, add it to SharedPaths`;
  throw invalid(
    spec,
    `volumes.${index}`,
    `${spec.replicas} replicas of ${spec.name} would write to ${mount.source}, and its file does not say whether they share it; ${choices}`,
  );
}

/** A new writer of a host path must say that it shares it with another application. Throws ServiceError. */
export function assertOwnPaths(
  spec: ServiceSpec,
  isStated: (mount: VolumeSpec) => boolean,
  { application, orphans = [] }: Files,
  cluster: Cluster,
): void {
  const present = latestSpec(spec.name, cluster.catalog);
  const isOfFiles = (name: string): boolean =>
    projectOf(name) === projectOf(spec.name) &&
    (name === spec.name || orphans.includes(name) || application!.services.includes(localName(name)));
  for (const [index, mount] of spec.volumes.entries()) {
    const path = nameOfMount(spec.name, mount);
    if (!isData(spec, mount) || isNamedVolume(mount) || mount.readOnly || isStated(mount)) continue;
    if (spec.replicas === 0 || (present && writesTo(present, path))) continue;
    const rival = otherWritersOf(spec, cluster.catalog)
      .map((version) => version.spec)
      .filter((other) => !isOfFiles(other.name) && !cluster.catalog.state(other.name)?.removing)
      .filter((other) => other.replicas !== 0 && !areKeptApart([spec, other], cluster))
      .find((other) => other.volumes.some((each) => each.source === mount.source && !each.readOnly));
    if (rival)
      throw invalid(
        spec,
        `volumes.${index}`,
        `${rival.name} writes to ${mount.source}, and ${spec.name} would be a second writer; use another path, run agent service remove ${exactName(rival.name)} first, or add the mount option sharing=shared if they can share it`,
      );
  }
}

function isAmbiguous(spec: ServiceSpec, mount: VolumeSpec, catalog: Catalog): boolean {
  // Replicas=all cannot share a directory, which matters if the service has had one so far.
  const present = spec.replicas === "all" ? latestSpec(spec.name, catalog) : undefined;
  const spreads =
    present && dataMountsOf(present).some(({ name }) => name === mount.source) && present.replicas !== "all";
  if (!(Number(spec.replicas) > 1 || spreads) || mount.readOnly || isReplicated(spec)) return false;
  if (!isNamedVolume(mount)) return mayHoldData(spec, mount) && !failsOver(spec);
  // Each container has its own anonymous volume, in Compose too.
  return mount.source !== localName(spec.name) + mount.target.replace(/\/+$/, "").replaceAll("/", ".");
}

/** The sharing that a volume already has with several replicas counts as stated. */
function isDeployedSo({ name }: ServiceSpec, mount: VolumeSpec, catalog: Catalog): boolean {
  const volume = nameOfMount(name, mount);
  const directories = catalog.volumes(volume.owner)?.volumes.filter((each) => isSameName(each, volume)) ?? [];
  if (directories.filter(({ hasData }) => hasData).length > 1) return true;
  const writesThere = (spec: ServiceSpec): boolean =>
    spec.volumes.some((each) => each.source === mount.source && !each.readOnly);
  return [name, ...directories.flatMap(({ services }) => services)].some((service) => {
    const state = catalog.state(service);
    const deployed = catalog.version(service, state?.stable?.version)?.spec;
    const counts = [deployed?.replicas, state?.stable?.replicas, state?.stoppedFrom];
    return deployed !== undefined && writesThere(deployed) && counts.some((count) => Number(count) > 1);
  });
}
