/** How host paths and the data in an image's VOLUME are backed up, and where they are restored. */
import { formats } from "../../../../base/format.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import {
  type Directory,
  directoriesOf,
  isExcluded,
  type Location,
} from "../../../rollout/controller/core/directories.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import { slotTemplate } from "../../../spec/model/container.ts";
import { isBelow } from "../../../spec/model/mounts.ts";
import { isHostPath, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { assertReachable, isLive, matchingVolume } from "../../volumes/core/groups.ts";
import { type Backup, isoTime } from "./snapshots.ts";

export function directoriesToSave(cluster: Cluster): Directory[] {
  return cluster.catalog
    .states()
    .flatMap((state) => directoriesOf(state, cluster))
    .filter(({ written }) => !isExcluded(written.spec, written.target));
}

export function idOf(data: Volume | Directory): string {
  return "written" in data ? data.id : volumeId(data);
}

/** Volumes on an NFS or CIFS server. Only podman mounts them, inside its own storage, so no backup can read them. */
export function remoteVolumesOf(catalog: Catalog): { id: string; problem: string | null }[] {
  return catalog.states().flatMap((state) => {
    const spec = state.removing ? undefined : catalog.specsInUse(state).at(-1);
    const written =
      spec?.container?.remoteVolumes?.filter(({ type, readOnly }) => type !== "tmpfs" && !readOnly) ?? [];
    return written.map(({ type, target }) => ({
      id: `${state.name}:${type}:${target}`,
      problem: isExcluded(spec!, target)
        ? null
        : `it is on a file server; mount that on the hosts and use its path with SharedPaths=, or, ${exclusionText(state.name, [target])}`,
    }));
  });
}

/** Throws ServiceError while a host may not know the requests. */
export function assertHostsKnowPaths({ registry }: Catalog): void {
  if (registry.format < formats.keptData)
    throw conflict("only upgraded hosts can back it up; finish agent upgrade");
}

export function exclusionText(service: string, targets: readonly string[]): string {
  return `to leave it out, give ${service} the setting BackupExclude=${targets.join(" ")}`;
}

export function locationOfVolume({ name, slot, hasData }: Volume): { path: string; hasData: boolean } {
  return { path: name.replaceAll(slotTemplate, `${slot}`), hasData };
}

/** Of host paths that were backed up together, those that bring the others along. */
export function outermostPaths(volumes: readonly Volume[]): Volume[] {
  const paths = volumes.filter(isHostPath).sort((a, b) => a.name.length - b.name.length);
  return paths.filter((path, index) => !paths.slice(0, index).some(({ name }) => isBelow(path.name, name)));
}

export function isDirectoryId(text: string, catalog: Catalog): boolean {
  return /^[\w.-]+:(image:)?\/.*@[^@/]+$/.test(text) && !matchingVolume(text, catalog);
}

/** A directory that starts empty on another host must not push out the last backup of this one. */
export function generationTag(machine: string): string {
  return `generation=0.${machine}`;
}

/** The commands that restore the directories of lost hosts. `--all` cannot, because their replicas already run elsewhere. */
export function lostDirectoryLines(
  backups: readonly Backup[],
  at: number | undefined,
  cluster: Cluster,
): string[] {
  const lost = backups.filter(
    ({ volume, generation, writers, time }) =>
      time < (at ?? time) + 1000 &&
      isDirectoryId(volume, cluster.catalog) &&
      !isLive(generation.slice("0.".length), cluster) &&
      writers.some((service) => cluster.catalog.state(service)),
  );
  return [...Map.groupBy(lost, ({ volume }) => volume)].map(
    ([id, [newest]]) =>
      `${id} is no volume; stop ${newest!.writers[0]}, and run agent volume restore ${id} --at ${isoTime(newest!.time)} --to HOST`,
  );
}

/** The service's present directory with that ID, or the same path on the host `to`. Throws ServiceError. */
export function restoreTarget(
  id: string,
  to: string | undefined,
  cluster: Cluster,
): { readonly machine: string; readonly location: Location } {
  const service = id.slice(0, id.indexOf(":"));
  const pathOf = (text: string): string => text.slice(0, text.lastIndexOf("@"));
  const state = cluster.catalog.state(service);
  const same = (state ? directoriesOf(state, cluster) : []).filter((each) => pathOf(each.id) === pathOf(id));
  if (same.length === 0)
    throw new ServiceError(
      "services.not-found",
      `no service has written to ${pathOf(id)}; see agent backup status, or deploy ${service} first`,
    );
  const found = same.find((each) =>
    to === undefined ? each.id === id : [each.machine, hostName(each.machine, cluster)].includes(to),
  );
  const hosts = [...new Set(same.map(({ machine }) => hostName(machine, cluster)))].join(", ");
  const advice = `choose one of its hosts (${hosts}) with --to`;
  if (!found) throw conflict(`${service} does not have that directory there; ${advice}`);
  assertReachable(found.machine, hostName(found.machine, cluster), cluster, advice);
  return found;
}
