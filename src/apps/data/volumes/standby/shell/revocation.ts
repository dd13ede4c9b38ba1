/** Ends the lease of a primary that has not stopped its replicas, by the three steps of ../FAILOVER.md. */
import { formats } from "../../../../../base/format.ts";
import type { Clock } from "../../../../../base/ports.ts";
import { sleep } from "../../../../../base/sleep.ts";
import { isGone } from "../../../../../units/core/host-state.ts";
import { type Cluster, hasHungDisk } from "../../../../rollout/controller/core/observe.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { serviceOfName } from "../../../../spec/model/replica-unit.ts";
import type { Volume } from "../../../../spec/model/volumes.ts";
import type { Change } from "../../core/tasks.ts";
import type { VolumeHosts } from "../../shell/ports.ts";
import { revoke } from "../core/pairing.ts";

/** The part of VolumeLeader, which imports this file. */
interface Leader {
  readonly cluster: Cluster;
  readonly modules: { readonly clock: Clock; readonly hosts: VolumeHosts };
  step(decide: (change: Change) => void): Promise<void>;
}

const pollMs = 20;

/** Call it when the controller has removed the replicas of a task's volumes. Rejects with ServiceError, or with the signal's reason. */
export async function endLease(
  volumes: readonly Volume[],
  leader: Leader,
  signal: AbortSignal,
): Promise<void> {
  const pooled = volumes.filter(({ subvolume }) => subvolume);
  const [first] = pooled;
  const { clock, hosts } = leader.modules;
  const { catalog } = leader.cluster;
  if (!first || catalog.registry.format < formats.pairs) return;
  const { machine, owner, task } = first;
  const project = projectOf(owner);
  if (hasStopped(pooled, leader.cluster)) return;
  await leader.step((change) => revoke(change, project));
  const { standby = null, revoked } = catalog.standby(project)?.pairing ?? {};
  const revision = catalog.registry.changeRevision;
  while (revoked !== "fast" && !ignoresConfirmations(machine, revision, leader.cluster)) {
    signal.throwIfAborted();
    await sleep(clock, pollMs);
  }
  // Only a command gets here without both hosts, and its user has been told to turn them off.
  if (standby === null || (isGone(standby, leader.cluster) && standby !== task!.to)) return;
  const { promisedMs } = await hosts.pool(standby, "pool-grants", { project, revision }, signal);
  await sleep(clock, promisedMs, signal);
  signal.throwIfAborted();
}

/** Whether the host has confirmed the stop of every removed replica. One that was gone has been released from that. */
function hasStopped(volumes: readonly Volume[], cluster: Cluster): boolean {
  const { catalog, table } = cluster;
  const { machine } = volumes[0]!;
  const services = [...new Set(volumes.flatMap(({ owner, services }) => [owner, ...services]))];
  const reported = table.machines.get(machine)?.units;
  if (!reported || isGone(machine, cluster)) return false;
  const isRemoved = (unit: string): boolean =>
    services.includes(serviceOfName(unit) ?? "") && !catalog.registry.units.has(unit);
  return (
    ![...reported.keys()].some(isRemoved) && !services.some((name) => catalog.hasStopping(name, machine))
  );
}

/** A host with a hung disk may never learn of the revocation, but cannot write either. */
function ignoresConfirmations(machine: string, revision: number, cluster: Cluster): boolean {
  const reported = cluster.table.machines.get(machine)?.report.revision ?? 0;
  return isGone(machine, cluster) || reported >= revision || hasHungDisk(machine, cluster);
}
