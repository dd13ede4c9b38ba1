import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { featureObstacle } from "../../../../units/core/reservations.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { type Cluster, eligibleHosts, hostName, obstaclesText, replicasOf } from "./observe.ts";
import { isInProgress, type ServiceState, type Version } from "./records.ts";
import { fits } from "./slots/placement.ts";
import { needsOf, stopsFirst, trialUnit } from "./template.ts";

export function invalid(
  { name }: ServiceSpec,
  field: keyof ServiceSpec | "container.image" | `${"volumes" | "routes"}.${number}`,
  message: string,
): ServiceError {
  return new ServiceError("services.invalid", message, { service: name, field });
}

/** The other services of its last deploy count too: they may still have to roll back because of this one. */
export function assertIdle({ name, rollout, removing }: ServiceState, { catalog }: Cluster): void {
  if (removing) throw conflict(`${name} is being removed; try again in a moment`);
  const isBusy = (other: string): boolean => {
    const theirs = catalog.state(other)?.rollout;
    return theirs?.id === rollout.id && isInProgress(theirs.phase);
  };
  const busy = [name, ...rollout.peers].find(isBusy);
  if (busy === undefined) return;
  const subject = busy === name ? name : `${busy}, which was deployed together with ${name},`;
  throw conflict(
    `${subject} has a rollout in progress; wait for it (agent service status ${busy}), or cancel it with agent service rollback ${busy}`,
  );
}

/** A draining host takes no new replica but one with data there, so a stop-first rollout would stop the one there and could not roll back. */
export function assertNotDraining(version: Version, cluster: Cluster): void {
  const { name, replicas, mode } = version.spec;
  if (
    replicas === "all" ||
    mode === "job" ||
    keepsData(version.spec) ||
    !stopsFirst(version, cluster.catalog)
  )
    return;
  const stuck = replicasOf(name, cluster).find(({ draining, health }) => draining && health !== "draining");
  if (!stuck) return;
  const host = hostName(stuck.machine!, cluster);
  throw conflict(
    `${name} has a replica on ${host}, which is draining and could not start its replacement; wait until it has moved, or run agent machine undrain ${host}`,
  );
}

/** A rollout must not remove a replica if its host has become unable to start the replacement, and no other host can. */
export function assertReplaceable(version: Version, cluster: Cluster): void {
  const { name, replicas: wanted, mode } = version.spec;
  if (mode === "job" || wanted === 0) return;
  const [replicas, needs] = [replicasOf(name, cluster), needsOf(version)];
  const trial = { units: [trialUnit(version, 0)], without: replicas.map((replica) => replica.name) };
  for (const { machine, condition } of replicas.filter((replica) => replica.version !== version.version)) {
    const offer = cluster.table.machines.get(machine ?? "")?.report.machine.offer;
    const missing = featureObstacle(needs, offer);
    if (!missing || condition === "gone") continue;
    if (wanted === "all" && fits(version.spec, machine!, cluster) === false) continue;
    if (wanted !== "all" && cluster.engine.tryPlacing(trial)[0]!.machine !== null) return;
    throw conflict(`cannot replace the replica of ${name} on ${hostName(machine!, cluster)}: ${missing}`);
  }
}

export function assertSomeHost(version: Version, cluster: Cluster): void {
  if (eligibleHosts(version, cluster).length > 0) return;
  const [result] = cluster.engine.tryPlacing({ units: [trialUnit(version, 0)], withVerdicts: true });
  throw invalid(
    version.spec,
    "replicas",
    `${version.spec.name} has Replicas=all, and there is ${obstaclesText(result!.verdicts, cluster)}`,
  );
}

/** A replica cannot leave the host that has its volume. */
export function assertVolumeHostsFit(
  version: Version,
  volumeHosts: readonly string[],
  cluster: Cluster,
): void {
  for (const id of volumeHosts) {
    const missing = featureObstacle(needsOf(version), cluster.table.descriptionOf(id)?.offer);
    if (missing)
      throw conflict(
        `cannot deploy ${version.spec.name} on ${hostName(id, cluster)}, which has its volume: ${missing}`,
      );
  }
}

export function assertNotRestoring({ name, stoppedBy }: ServiceState): void {
  if (stoppedBy)
    throw conflict(
      `a restore has stopped ${name}, and the data may be incomplete; see agent operation status ${stoppedBy.operation} and finish the restore, or start it anyway with agent service scale ${name} 1 or agent deploy --force`,
    );
}
