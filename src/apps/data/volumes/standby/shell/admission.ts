/** Checks that a host could start a project's services: their placement, their host paths and their images. */
import { AgentError } from "../../../../../base/errors.ts";
import { isNamedVolume } from "../../../../spec/model/spec.ts";
import { isLive, obstacleOn } from "../../core/groups.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import { isDraining, pooledVolumes, standbyServices } from "../core/project.ts";

const pathMs = 5000;

/** Null if it could. The host fetches the images that it lacks. */
export async function obstacleToStart(
  project: string,
  machine: string,
  leader: VolumeLeader,
  signal: AbortSignal,
): Promise<string | null> {
  const { cluster, modules } = leader;
  const { catalog } = cluster;
  const [services, volumes] = [standbyServices(project, catalog), pooledVolumes(project, catalog)];
  const { primary = "" } = catalog.standby(project) ?? {};
  // A drained host still takes the replicas whose data it has.
  const placement = isDraining(machine, cluster) ? null : obstacleOn(machine, volumes, cluster, services);
  if (placement !== null) return placement;
  const hasFiles = (host: string, path: string, orEmpty = false): Promise<boolean> =>
    leader.briefly(host, pathMs, (limit) => modules.hosts.hasFiles(host, path, limit, orEmpty));
  try {
    for (const { name, volumes: mounts } of services.flatMap(
      (state) => catalog.goalVersion(state)?.spec ?? [],
    ))
      for (const { source, create } of mounts.filter((mount) => !isNamedVolume(mount))) {
        if (await hasFiles(machine, source)) continue;
        const isNeeded = isLive(primary, cluster) && (await hasFiles(primary, source).catch(() => false));
        if (isNeeded || !(create || (await hasFiles(machine, source, true))))
          return `${source}, which ${name} mounts, is missing or empty there; copy it to that host`;
      }
    await leader.pullImages(machine, volumes, signal);
    return null;
  } catch (error) {
    if (error instanceof AgentError || signal.aborted)
      return error instanceof AgentError ? error.message : "the check was interrupted";
    throw error;
  }
}
