/** One project's standby as the records and the hosts' states show it. */
import { isEvicted, isGone } from "../../../../../units/core/host-state.ts";
import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { type Cluster, contactWith } from "../../../../rollout/controller/core/observe.ts";
import type { ServiceState } from "../../../../rollout/controller/core/records.ts";
import { latestSpec } from "../../../../rollout/controller/core/slots/placement.ts";
import { fastFailoverObstacle } from "../../../../rollout/controller/core/standby/fast-failover.ts";
import type { Volume } from "../../../../spec/model/volumes.ts";

export function pooledVolumes(project: string, catalog: Catalog): Volume[] {
  return catalog.volumesIn(project).filter(({ subvolume }) => subvolume);
}

/** The services that have asked for a standby. */
export function standbyServices(project: string, catalog: Catalog): ServiceState[] {
  return catalog
    .inProject(project)
    .flatMap((name) => (latestSpec(name, catalog)?.standby && catalog.state(name)) || []);
}

/** A failover needs the host's lease to end, or the host to stop the replicas itself. */
export function isLost(machine: string, project: string, cluster: Cluster): boolean {
  const { catalog } = cluster;
  const contact = contactWith(machine, project, cluster);
  if (contact === "in touch") return false;
  const { pairing } = catalog.standby(project) ?? {};
  if (contact === "lost" && (pairing?.revoked === "fast" || fastFailoverObstacle(project, catalog) === null))
    return true;
  if (isGone(machine, cluster)) return true;
  if (!cluster.table.storedHost(machine)?.fault) return false;
  const services = standbyServices(project, catalog).map(({ name }) => name);
  return isEvicted(machine, cluster, { project, services });
}

export function isDraining(machine: string, { table }: Cluster): boolean {
  return table.machines.get(machine)?.report.machine.draining === true;
}
