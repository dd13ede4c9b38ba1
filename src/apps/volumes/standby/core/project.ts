/** One project's standby as the records and the hosts' states show it. */
import { isEvicted, isGone } from "../../../../units/core/host-state.ts";
import type { Catalog } from "../../../services/core/catalog.ts";
import type { Cluster } from "../../../services/core/observe.ts";
import type { ServiceState } from "../../../services/core/records.ts";
import { latestSpec } from "../../../services/core/slots/placement.ts";
import { declinesStandby, latestSpecsOf, settingOf } from "../../../services/core/standby.ts";
import { dataMountsOf } from "../../../spec/mounts.ts";
import { projectOf } from "../../../spec/names.ts";
import { isHostPath, isSameName, type Volume } from "../../../spec/volumes.ts";

export function volumesOf(project: string, catalog: Catalog): Volume[] {
  return catalog.allVolumes().filter(({ owner }) => projectOf(owner) === project);
}

export function pooledVolumes(project: string, catalog: Catalog): Volume[] {
  return volumesOf(project, catalog).filter(({ subvolume }) => subvolume);
}

/** The services that have asked for a standby. */
export function standbyServices(project: string, catalog: Catalog): ServiceState[] {
  return catalog
    .inProject(project)
    .flatMap((name) => (latestSpec(name, catalog)?.standby && catalog.state(name)) || []);
}

/** A volume that no service mounts stays where it is, unless the project's other data has left the pool. */
export function belongsInPool(volume: Volume, catalog: Catalog): boolean {
  if (isHostPath(volume) || volume.slot !== 1) return false;
  const specs = latestSpecsOf(projectOf(volume.owner), catalog);
  const users = specs.filter((spec) => dataMountsOf(spec).some((mount) => isSameName(mount, volume)));
  if (users.length > 0) return settingOf(users) !== undefined;
  return volume.subvolume !== undefined && !declinesStandby(specs);
}

/** A failover needs the host's fence to have expired, or the host to stop the replicas itself. */
export function isLost(machine: string, project: string, cluster: Cluster): boolean {
  return (
    isGone(machine, cluster) ||
    isEvicted(machine, cluster, {
      project,
      services: standbyServices(project, cluster.catalog).map(({ name }) => name),
    })
  );
}

export function isDraining(machine: string, { table }: Cluster): boolean {
  return table.machines.get(machine)?.report.machine.draining === true;
}
