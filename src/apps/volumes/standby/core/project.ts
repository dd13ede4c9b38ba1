/** One project's standby as the records and the hosts' states show it. */
import { isEvicted, isGone } from "../../../../units/core/host-state.ts";
import type { Catalog } from "../../../services/core/catalog.ts";
import type { Cluster } from "../../../services/core/observe.ts";
import type { ServiceState } from "../../../services/core/records.ts";
import { latestSpec } from "../../../services/core/slots/placement.ts";
import type { Volume } from "../../../spec/volumes.ts";

export function pooledVolumes(project: string, catalog: Catalog): Volume[] {
  return catalog.volumesIn(project).filter(({ subvolume }) => subvolume);
}

/** The services that have asked for a standby. */
export function standbyServices(project: string, catalog: Catalog): ServiceState[] {
  return catalog
    .inProject(project)
    .flatMap((name) => (latestSpec(name, catalog)?.standby && catalog.state(name)) || []);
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
