/** Refuses a command after which a slot would start without the data that image-data.ts has recorded for it. */

import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { isGone } from "../../../../../units/core/host-state.ts";
import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../../rollout/controller/core/guards.ts";
import { type Cluster, hostName } from "../../../../rollout/controller/core/observe.ts";
import {
  type ServiceState,
  unitVersionOf,
  type Version,
} from "../../../../rollout/controller/core/records.ts";
import type { Command, Comparison } from "../../../../rollout/controller/core/slots/comparison.ts";
import {
  dataPathsOf,
  hostOfSlot,
  isMounted,
  seededMount,
} from "../../../../rollout/controller/core/slots/image-data.ts";
import { fits, type Placement } from "../../../../rollout/controller/core/slots/placement.ts";
import { isCachePath, type SlotData } from "../../../../spec/model/image-data.ts";
import { sharingOf } from "../../../../spec/model/mounts.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { asPrefix, nameOfMount, type Volume } from "../../../../spec/model/volumes.ts";

/** A host replaces only what a failed deploy has left in a volume. */
export function takesImageData(volume: Volume, service: string, catalog: Catalog): boolean {
  const isUnused = !volume.hasData && volume.services.length === 0;
  const deployed = catalog.version(service, catalog.state(service)?.stable?.version);
  const isOfAttempt = (version: Version): boolean =>
    version.version > (deployed?.version ?? 0) &&
    version.createdAt <= volume.createdAt &&
    version.spec.volumes.some(({ source }) => source === volume.name);
  return isUnused || (!volume.task && catalog.keptVersions(service).some(isOfAttempt));
}

/** Why the slot's next replica of `spec` would lack the data, as the end of a sentence. Null if it gets it. */
function obstacleOf(spec: ServiceSpec, data: SlotData, placement: Placement): string | null {
  const { cluster, records } = placement;
  const { catalog } = cluster;
  const { slot, machine } = data;
  const state = catalog.state(spec.name)!;
  const paths = dataPathsOf(spec, data.paths);
  for (const path of paths.filter((each) => isMounted(spec, each))) {
    const mount = seededMount(spec, path);
    if (!mount) return `which the mount over ${path} would not get; mount a new named volume there`;
    if (sharingOf(mount) === "shared" && slot > 1)
      return `which the shared volume ${mount.source} would not get; give it Sharing: per-replica`;
    const volume = records.inSlot(slot, nameOfMount(spec.name, mount));
    const isAwaitingIt = catalog
      .goalVersion(state)
      ?.spec.volumes.some(({ source, target }) => source === mount.source && target === mount.target);
    if (volume && !isAwaitingIt && !takesImageData(volume, spec.name, catalog))
      return `which the existing volume ${mount.source} would not get; mount a new named volume there`;
  }
  if (paths.length === 0) return null;
  if (fits(spec, machine, cluster) === false)
    return "which the placement constraints exclude; allow that host";
  const isBesideEarlier = state.imageData!.some((each) => each.slot < slot && each.machine === machine);
  const needsOwnHost = placement.mountsOf(spec, slot).some(({ sharing }) => sharing === "per-replica");
  if (isBesideEarlier && needsOwnHost)
    return "which another replica's volume needs for itself; keep the mounts as they are";
  if (spec.replicas !== "all" && hostOfSlot(spec, slot, placement) !== machine)
    return "but its volumes need another host; move them there with agent volume move ID";
  return null;
}

/** Throws ServiceError. */
export function assertImageDataKept(version: Version, comparison: Comparison, command: Command): void {
  const { before, after } = comparison;
  const { placement } = command;
  const { cluster } = placement;
  const state = cluster.catalog.state(after.name);
  if (!state) {
    assertNotRenamed(comparison, command);
    return;
  }
  const running = cluster.catalog.goalVersion(state);
  const isReplaced = !running || unitVersionOf(running) !== unitVersionOf(version);
  const count = isReplaced ? after.replicas || command.stoppedFrom || state.stoppedFrom || 1 : after.replicas;
  if (after.standby && before && !before.standby) assertMayEnterPool(after, state, cluster);
  for (const data of state.imageData ?? []) {
    const { slot, machine } = data;
    // What an earlier version says of a path is not the user's word about the data that it has now.
    const paths = command.isRollback ? data.paths : dataPathsOf(after, data.paths);
    const starts = isReplaced || slot > Number(before?.replicas);
    if (paths.length === 0 || !starts || slot > Number(count)) continue;
    const isDown = isReplaced && count !== "all" && isGone(machine, cluster);
    const obstacle =
      obstacleOf({ ...after, replicas: count }, data, placement) ??
      (paths.some((path) => isCachePath(after, path))
        ? "which that version calls a cache; deploy a file instead"
        : null) ??
      (isDown ? "which is down; wait until it is up" : null);
    if (obstacle)
      throw invalid(
        after,
        "volumes",
        `${after.name} has the data of ${paths.join(", ")} on ${hostName(machine, cluster)}, ${obstacle}, or ${command.application || command.isRollback ? "pass" : "deploy with"} --start-empty`,
      );
  }
}

/** The service's volumes move to the standby's primary. */
function assertMayEnterPool(spec: ServiceSpec, state: ServiceState, cluster: Cluster): void {
  const { primary } = cluster.catalog.standby(projectOf(spec.name)) ?? {};
  for (const { machine, paths } of state.imageData ?? [])
    if (machine !== primary && dataPathsOf(spec, paths).length > 0)
      assertNoImageDataOn(machine, state, cluster);
}

/** Only a volume of the same service can start with the data. */
function assertNotRenamed({ after, entries }: Comparison, command: Command): void {
  const { cluster } = command.placement;
  for (const orphan of command.application?.prune ? (command.orphans ?? []) : [])
    for (const { machine, paths } of cluster.catalog.state(orphan)?.imageData ?? []) {
      const entry = entries.find(
        ({ outcome, target }) =>
          outcome === "new" && paths.some((path) => asPrefix(path).startsWith(asPrefix(target))),
      );
      if (entry)
        throw invalid(
          after,
          "volumes",
          `${orphan} has the data of ${entry.target} on ${hostName(machine, cluster)}, which ${entry.id} would not get; first mount a named volume there in a deploy of its own, or pass --start-empty`,
        );
    }
}

/** For a move of the service's volumes away from `machine`. Throws ServiceError. */
export function assertNoImageDataOn(
  machine: string,
  { name, imageData }: ServiceState,
  cluster: Cluster,
): void {
  const paths = imageData?.find((each) => each.machine === machine)?.paths.join(", ");
  if (paths)
    throw conflict(
      `${name} has the data of ${paths} on ${hostName(machine, cluster)} in no volume, so it cannot move; start it with a named volume there, which agent service restart ${name} does for a single replica, or list the path in CachePaths=`,
    );
}

/** For a command with --start-empty: the state without the records of the data that its replicas cannot get. */
export function withoutLeftImageData(
  state: ServiceState,
  spec: ServiceSpec,
  placement: Placement,
): ServiceState {
  const kept = state.imageData?.filter(
    (data) => !isGone(data.machine, placement.cluster) && obstacleOf(spec, data, placement) === null,
  );
  if (kept?.length === state.imageData?.length) return state;
  return { ...state, imageData: kept?.length ? kept : undefined };
}
