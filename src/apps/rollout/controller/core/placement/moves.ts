/** Takes a replica without data away from a host on which it keeps failing. The engine then chooses that host last. */

import { backoffMs } from "../../../../../base/backoff.ts";
import { shortDurationText } from "../../../../../base/duration.ts";
import { problemOf, type Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";
import type { ServiceState, Version } from "../records.ts";
import { trialUnit } from "../template.ts";
import { pullProgress } from "./pull.ts";

/** An unhealthy new replica with this many restarts fails the rollout before its deadline. */
const crashLoopRestarts = 2;
const restartsBeforeMove = 3;
const moveBackoffMs = { first: 10_000, max: 600_000 } as const;
/** If a version cannot start on more hosts than this, the version is at fault. */
const rolloutMovesMax = 3;
const avoidedMax = 8;

export const noMoves = { moves: 0, avoid: null, avoidEarlier: undefined } as const;

/** Most recent first. */
export function avoidedHosts({ avoid, avoidEarlier = [] }: ServiceState): string[] {
  return avoid === null ? [] : [avoid, ...avoidEarlier];
}

export function avoidHost(plan: Plan, machine: string | null): void {
  const earlier = avoidedHosts(plan.state).filter((id) => id !== machine);
  if (machine !== null) plan.set({ avoid: machine, avoidEarlier: earlier.slice(0, avoidedMax - 1) });
}

export function isCrashing({ health, report }: Replica): boolean {
  return health === "unhealthy" && report!.restarts! >= crashLoopRestarts;
}

/** `isReplacing`: the service has outgoing replicas beside `current`. */
export function moveFailing(
  plan: Plan,
  version: Version,
  current: readonly Replica[],
  isReplacing: boolean,
): void {
  const { moves, rollout } = plan.state;
  // With stop-first, the successor of a moved replica is created only after that one has stopped.
  const isSettled = !isReplacing && !plan.hasStopping && current.every(({ health }) => health === "stable");
  if (moves > 0 && current.length > 0 && isSettled) plan.set(noMoves);
  for (const replica of current.filter(({ pin }) => pin === null)) {
    const reason = (rollout.phase === "rolling" ? reasonInRollout : reasonOutsideRollout)(
      plan,
      version,
      replica,
    );
    if (reason === null) continue;
    const problem = problemOf(replica, plan.cluster);
    plan.remove(replica, problem ? `${reason}: ${problem}` : reason);
    plan.set({ moves: moves + 1 });
    avoidHost(plan, replica.machine);
    return;
  }
}

/** One broken host must not fail a rollout. A program that starts and then fails does. */
function reasonInRollout(plan: Plan, version: Version, replica: Replica): string | null {
  if (!isCrashing(replica) || !replica.report!.cannotStart) return null;
  const hosts = new Set([replica.machine, ...avoidedHosts(plan.state)]);
  return hosts.size <= rolloutMovesMax && hasUntriedHost(plan, version, replica)
    ? "it cannot start there"
    : null;
}

/** One replica moves at a time, with a backoff, because the cause may not be the host. */
function reasonOutsideRollout(plan: Plan, version: Version, replica: Replica): string | null {
  const { name, health, report } = replica;
  const { moves } = plan.state;
  const hasLasted = (ms: number): boolean => {
    const pulled = plan.highest("pulled", name, pullProgress([replica], version));
    return plan.hasLasted(`failing ${name}`, `${health} ${moves} ${pulled}`, ms);
  };
  if (health === "unhealthy" && report!.restarts! >= restartsBeforeMove) {
    const waitMs = backoffMs(moveBackoffMs, moves + 1);
    return hasLasted(waitMs) ? `still unhealthy after ${report!.restarts} restarts` : null;
  }
  // Once the program runs, its host applies the check. Only the host knows the start period of an image's check.
  if (health !== "starting" || report?.active === "active") return null;
  const { rollout, health: check } = version.spec;
  const first = Math.max(rollout.deadlineMs, check?.startPeriodMs ?? 0);
  const limitMs = backoffMs({ first, max: 16 * first }, moves + 1);
  const isStuck = hasLasted(limitMs) && hasUntriedHost(plan, version, replica);
  return isStuck ? `still starting after ${shortDurationText(limitMs)}` : null;
}

function hasUntriedHost({ cluster, state }: Plan, version: Version, replica: Replica): boolean {
  const avoid = [replica.machine!, ...avoidedHosts(state)];
  const { machine } = cluster.engine.tryPlacing({ units: [trialUnit(version, 0, { avoid })] })[0]!;
  return machine !== null && !avoid.includes(machine);
}
