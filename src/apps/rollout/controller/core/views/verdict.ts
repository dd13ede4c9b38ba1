/** Decides from a service's status whether a change that the cluster accepted has succeeded. */
import type { ReplicaView, ServiceChange, ServiceStatus } from "./views.ts";

export type Verdict =
  /** The controller will end the rollout, so the client needs no deadline. */
  | { readonly type: "rolling" }
  /** No rollout is in progress, and a replica is not healthy yet or is still draining. */
  | { readonly type: "converging" }
  | { readonly type: "succeeded" }
  /** `unit` is the replica whose log may explain the failure. */
  | { readonly type: "failed"; readonly reason: string; readonly unit: string | null };

export function verdictOf(change: ServiceChange, status: ServiceStatus): Verdict {
  const { version, phase, failure, replaced } = status.rollout;
  if (change.action === "cancel") return cancelVerdict(change, status);
  const hasFailed = phase === "rolled-back" || phase === "paused";
  // An unchanged service may still show the failed rollout of another version.
  const isEarlierFailure =
    change.action === "none" &&
    status.version === change.version &&
    (phase === "rolling-back" || phase === "rolled-back");
  if (version !== change.version && !isEarlierFailure)
    return {
      type: "failed",
      reason: `version ${change.version} was superseded by a rollout of version ${version}${replaced?.version === change.version ? ` while it was failing: ${replaced.reason}` : ""}`,
      unit: null,
    };
  if (!hasFailed && phase !== "deployed") return { type: "rolling" };
  if (hasFailed && !isEarlierFailure) {
    const reason = `version ${version} failed: ${failure?.reason ?? "unknown reason"}; ${aftermath(status)}`;
    return { type: "failed", reason, unit: failure?.unit ?? unhealthyReplica(status)?.unit ?? null };
  }
  const replaces = change.action === "create" || change.action === "update";
  // An application can be deployed while a standby of its database is down.
  const isServing = change.action === "none" && hasPrimary(status);
  return {
    type: replaces || isServing || status.mode === "job" || isSettled(status) ? "succeeded" : "converging",
  };
}

function hasPrimary({ replicas }: ServiceStatus): boolean {
  return replicas.some((each) => each.primary && isHealthy(each));
}

/** The service has its number of healthy replicas. With a primary, members whose host is down or drained do not count. */
export function isSettled(status: ServiceStatus): boolean {
  const { healthy, wanted, replicas, absentMembers = 0 } = status;
  return (
    healthy >= wanted - (hasPrimary(status) ? absentMembers : 0) &&
    replicas.filter(({ spareFor }) => !spareFor).length <= wanted &&
    !replicas.some(({ health }) => health === "draining")
  );
}

function cancelVerdict(change: ServiceChange, status: ServiceStatus): Verdict {
  const { version, phase } = status.rollout;
  if (version !== change.version)
    return {
      type: "failed",
      reason: `the rollback was superseded by a rollout of version ${version}`,
      unit: null,
    };
  if (phase === "rolling-back") return { type: "rolling" };
  if (status.mode === "job" || status.wanted === 0 || restoredCount(status) > 0) return { type: "succeeded" };
  return { type: "failed", reason: aftermath(status), unit: unhealthyReplica(status)?.unit ?? null };
}

function isHealthy({ health }: ReplicaView): boolean {
  return health === "healthy" || health === "stable";
}

/** A rollback that ends at its deadline may leave healthy replicas of the failed version. */
function restoredCount({ replicas, version, wanted }: ServiceStatus): number {
  return Math.min(wanted, replicas.filter((each) => each.version === version && isHealthy(each)).length);
}

function unhealthyReplica({ replicas, version }: ServiceStatus): ReplicaView | undefined {
  return replicas.find((each) => each.version === version && !isHealthy(each) && each.problem);
}

export function aftermath(status: ServiceStatus): string {
  const { name, version, rollout, mode, wanted } = status;
  if (rollout.phase === "paused")
    return `the rollout is paused; deploy a fix, or run agent service rollback ${name}`;
  if (version === null) return "no version is deployed";
  const outcome = `rolled back to version ${version}`;
  if (mode === "job" || status.status === "completed") return outcome;
  const restored = restoredCount(status);
  const counts = `${restored} of ${wanted} replicas healthy`;
  if (restored === wanted) return `${outcome}, ${counts}`;
  const replica = unhealthyReplica(status);
  const cause = replica ? `; ${replica.unit}: ${replica.problem}` : "";
  return `${outcome}, but it is ${restored === 0 ? "down" : "degraded"}: ${counts}${cause}`;
}

export function healthText({ mode, status, healthy, wanted }: ServiceStatus): string {
  return mode === "job" || status === "completed"
    ? status
    : `${Math.min(healthy, wanted)} of ${wanted} replicas healthy`;
}

/** After a task on the volumes on `host`. A database with a primary need not have its other members, nor does one after --force. */
export function isBackUp(status: ServiceStatus, host: string | undefined, force: boolean): boolean {
  const { version, mode, healthy, wanted, replicas } = status;
  if (version === null || mode === "job" || healthy >= wanted) return true;
  const here = replicas.filter((replica) => replica.host === host);
  return here.length > 0 && here.every(isHealthy) && (force || replicas.some(({ primary }) => primary));
}
