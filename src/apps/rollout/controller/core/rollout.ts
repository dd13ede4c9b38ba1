/**
 * The controller's decision for one service: what its replicas do next, and whether its rollout has succeeded or failed.
 *
 *     waiting ─► rolling ─► ready ─► deployed
 *        └──────────┴─────────┴────► rolling-back ─► rolled-back, or paused with OnFailure=pause
 *
 * A service stays `ready` until all services of its deploy are, and its routes have passed (route-watch.ts), so that one
 * failure can still roll them all back.
 */

import { shortDurationText } from "../../../../base/duration.ts";
import { isReporting } from "../../../../units/core/host-state.ts";
import { outageRoundMs } from "../../../../units/core/outage.ts";
import { recordListening } from "./background.ts";
import { badReleaseOf } from "./bad-release.ts";
import { batchWrites } from "./batching.ts";
import { converge, type Progress } from "./converge.ts";
import { awaitedOutages, prerequisitesOf, restartingWith } from "./dependencies.ts";
import { failLateRun, finishRun, isBusy, runJob } from "./jobs/job.ts";
import { removeEndedOneOffs } from "./jobs/one-off.ts";
import { mayStopNow, planDrains, primaryLast } from "./members/member-stops.ts";
import { primaryFault } from "./members/primary.ts";
import { awaitedMember, siblingsOf } from "./members/replica-set.ts";
import {
  type Cluster,
  hostName,
  isHealthy,
  oneOffWriter,
  problemOf,
  type Replica,
  replicasOf,
  stoppingProblem,
} from "./observe.ts";
import { holdReservations } from "./placement/held-reservations.ts";
import { isCrashing } from "./placement/moves.ts";
import { pullImages, pullProgress } from "./placement/pull.ts";
import { checkAutoMove, startAutoMove } from "./placement/rebalance.ts";
import { planSpares } from "./placement/spares.ts";
import { Plan } from "./plan.ts";
import { updateMembership } from "./projects/members.ts";
import { keepProtection } from "./projects/protection.ts";
import {
  goalOf,
  hasFailed,
  type ServiceState,
  unitVersionOf,
  type Version,
  withTargetFailed,
} from "./records.ts";
import { isOnHeldHost, movesInTurn, recordChangedSharing, recordUse } from "./slots/controller.ts";
import { handoverReason } from "./slots/handover.ts";
import { stopFirstAdvice } from "./template.ts";
import type { Timeline } from "./timeline.ts";
import { isHeldFor, updateHold } from "./traffic/hold.ts";
import { finalVerdict } from "./traffic/regression.ts";
import { proxyVerdict, unreachedReplicas } from "./traffic/route-check.ts";
import { awaitsFirstProbes } from "./traffic/route-watch.ts";
import { stopWithdrawn, updateEndpoints } from "./traffic/traffic.ts";
import { recordProblems } from "./views/problem-events.ts";

/** The reports of a dependency's replicas do not cause a plan for the services that wait for it. */
const dependencyPollMs = 500;
const restartPollMs = 50;
/** How long stable replicas may take to elect a primary. */
const electionMs = 60_000;

export function planService(state: ServiceState, cluster: Cluster, timeline: Timeline): Plan {
  const plan = new Plan(state, cluster, timeline);
  planReplicas(plan);
  stopWithdrawn(plan);
  recordProblems(plan);
  recordSlowStop(plan);
  if (hasFailed(plan.state.rollout.phase) && state.rollout.phase !== "rolled-back") keepProtection(plan);
  if (!plan.newVersion) {
    updateEndpoints(plan);
    updateHold(plan);
    updateMembership(plan);
    batchWrites(plan, state);
  }
  holdReservations(plan);
  return plan;
}

function planReplicas(plan: Plan): void {
  const { state } = plan;
  removeEndedOneOffs(plan);
  if (plan.isEmpty) checkAutoMove(plan);
  if (!plan.isEmpty) return;
  if (!state.removing) followPeers(plan);
  const goal = goalOf(state);
  const version = plan.cluster.catalog.goalVersion(state);
  if (version?.spec.volumes.some(({ owner = state.name }) => !plan.volumes.isReadable(owner))) return;
  if (plan.isEmpty && plan.volumes.isReadable(state.name)) recordUse(plan, version?.spec);
  if (plan.isEmpty && state.rollout.phase === "rolling" && changesOnlyRoutes(plan))
    awaitProxy(plan, version!);
  if (plan.isEmpty && version?.spec.mayComplete) recordRunning(plan);
  if (plan.isEmpty && version?.spec.mode === "service") recordListening(plan);
  if (plan.isEmpty) stopForOthers(plan);
  if (plan.isEmpty && version) planDrains(plan, version);
  if (plan.needsHold) return;
  if (plan.isEmpty && version) planSpares(plan, version);
  if (!plan.isEmpty || awaitsImage(plan, version)) return;
  for (const pull of plan.pulls) plan.remove(pull, "it only fetched the image");
  if (!plan.isEmpty || (state.rollout.phase === "paused" && !state.removing)) return;
  if (goal !== null && oneOffWriter(plan.oneOffs)) return;
  if (goal === null) clear(plan);
  else if (version?.spec.mode === "job") stepJob(plan, version);
  else if (version && !awaitsRestarts(plan, version) && !failsEarly(plan, version)) {
    const progress = converge(plan, goal, version);
    if (plan.isEmpty) startAutoMove(plan, version);
    if (state.rollout.phase === "rolling") checkRollout(plan, progress, version);
    if (state.rollout.phase === "rolling-back") checkRollback(plan, progress, version);
  }
}

/** Once the new ports are reached, the health of the replicas says nothing about such a rollout. */
function changesOnlyRoutes(plan: Plan): boolean {
  const { stable, target, removing } = plan.state;
  const [before, after] = [plan.version(stable?.version), plan.version(target.version)];
  if (!before || !after || before === after || removing || stable!.replicas !== target.replicas) return false;
  return (
    unitVersionOf(before) === unitVersionOf(after) &&
    plan.replicas.every(({ version }) => version === after.version) &&
    unreachedReplicas(plan, after).length === 0
  );
}

function recordRunning(plan: Plan): void {
  const reported = plan.replicas.map(({ report }) => report?.health);
  const before = plan.state.keepsRunning === true;
  const keepsRunning = reported.includes("stable") || (before && !reported.includes("succeeded"));
  if (keepsRunning !== before) plan.set({ keepsRunning });
  for (const replica of plan.replicas) {
    const isDone = replica.report?.health === "succeeded" && !replica.unit.requirements.replica!.once;
    if (isDone && !replica.isCompleted && !plan.isFull) plan.complete(replica);
  }
}

/** Stops the replicas whose volumes a task or another service needs. Draining only helps if another replica can take the traffic. */
function stopForOthers(plan: Plan): void {
  const held = plan.replicas.flatMap((replica) => {
    const reason = isOnHeldHost(plan, replica)
      ? "a task needs its volume"
      : handoverReason(plan, plan.version(replica.version));
    return reason && !replica.isCompleted ? { replica, reason } : [];
  });
  const next = primaryLast(
    plan,
    held.map(({ replica }) => replica),
  );
  for (const { replica, reason } of held) {
    const isInTurn = movesInTurn(plan, replica);
    if (isInTurn && !(next.includes(replica) && mayStopNow(plan, replica))) continue;
    if (!isHeldFor(plan, isInTurn ? [replica] : held.map((each) => each.replica))) continue;
    const [run] = plan.state.runs;
    if (run?.state === "running" && run.unit === replica.name) finishRun(plan, replica, "cancelled", reason);
    else if (held.length < plan.replicas.length) plan.remove(replica, reason);
    else plan.removeNow(replica, reason);
  }
}

/** Stops the old replica with those of the dependencies that share its volume. True until their new ones are healthy. */
function awaitsRestarts(plan: Plan, version: Version): boolean {
  const { state, cluster } = plan;
  const awaited = (state.rollout.phase === "rolling" ? restartingWith(state, cluster.catalog) : [])
    .map(({ name, target }) => ({ ...target, replicas: replicasOf(name, cluster) }))
    .filter(({ version, replicas }) => !replicas.some((each) => each.version === version && isHealthy(each)));
  if (awaited.length === 0) return false;
  plan.wakeIn(restartPollMs);
  const haveStopped = awaited.every(({ version, replicas }) =>
    replicas.every((each) => each.version === version),
  );
  const old = plan.replicas.filter((each) => each.version !== version.version);
  if (haveStopped && old.every((each) => mayStopNow(plan, each)) && isHeldFor(plan, old))
    for (const replica of old) plan.remove(replica, `replaced by version ${version.version}`);
  return true;
}

/** Only while no other replica serves, because only then does the grace period cost anything. */
function recordSlowStop(plan: Plan): void {
  const { name, rollout, stable } = plan.state;
  const { catalog, table } = plan.cluster;
  const graceMs = plan.version(stable?.version)?.spec.container?.stopGraceMs;
  if (!graceMs || rollout.phase !== "rolling" || rollout.slowStopMs || plan.replicas.length > 0) return;
  const isStopping = [...table.machines.keys()].some(
    (id) => catalog.hasStopping(name, id) && isReporting(id, plan.cluster),
  );
  if (isStopping && plan.hasLasted("stopping", "", graceMs))
    plan.set({ rollout: { ...rollout, slowStopMs: graceMs } });
}

function awaitsImage(plan: Plan, version: Version | undefined): boolean {
  if (plan.state.rollout.phase !== "rolling" || version?.spec.mode !== "service") return false;
  const pull = pullImages(plan, version);
  if (pull.type === "done") return false;
  const late = `the image was not fetched within ${shortDurationText(version.spec.rollout.deadlineMs)}`;
  if (pull.type === "failed") failVersion(plan, version, pull.failure.reason, pull.failure.unit);
  else if (isPastDeadline(plan, version)) failVersion(plan, version, late);
  return true;
}

function failsEarly(plan: Plan, version: Version): boolean {
  if (plan.state.rollout.phase !== "rolling") return false;
  const failure = badReleaseOf(plan, version, isPastDeadline(plan, version));
  if (failure) failVersion(plan, version, failure.reason, failure.unit);
  return failure !== null;
}

function followPeers(plan: Plan): void {
  const { rollout, target, stable, previous } = plan.state;
  if (rollout.phase !== "waiting" && rollout.phase !== "rolling" && rollout.phase !== "ready") return;
  const [, ...peers] = plan.cluster.catalog.deployOf(plan.state);
  const failed = peers.find(({ rollout: { phase } }) => hasFailed(phase) || phase === "paused");
  const unfinished = peers.filter(({ rollout: { phase } }) => phase !== "ready" && phase !== "deployed");
  if (failed) {
    const failure = { reason: `${failed.name} failed in the same deploy`, unit: null, peer: failed.name };
    // Nothing of a waiting service has changed, so there is nothing to hold.
    fail(plan, failure, failed.rollout.phase === "paused" && rollout.phase !== "waiting");
  } else if (rollout.phase === "waiting") {
    if (awaitsFirstProbes(plan)) return;
    const dependencies = prerequisitesOf(plan.version(target.version)?.spec, plan.cluster.catalog);
    const partners = restartingWith(plan.state, plan.cluster.catalog);
    const isAwaited = (peer: ServiceState): boolean =>
      dependencies.includes(peer.name) && !partners.includes(peer);
    const cause = dependencies.length > 0 ? "dependencies are ready; " : "";
    if (!unfinished.some(isAwaited) && !awaitsOutage(plan))
      plan.setRollout({ phase: "rolling" }, `${cause}rolling out version ${target.version}`);
  } else if (rollout.phase === "ready" && unfinished.length === 0 && routesHavePassed(plan, peers)) {
    recordChangedSharing(plan);
    plan.set({
      stable: target,
      ...(plan.state.stoppedFrom && {
        stoppedFrom: (target.replicas === 0 && (rollout.stoppedFrom ?? plan.state.stoppedFrom)) || undefined,
      }),
      ...(plan.state.stoppedBy && target.replicas !== 0 && { stoppedBy: undefined }),
      ...(stable?.version !== target.version && { changedBy: rollout.id }),
      previous: stable && stable.version !== target.version ? stable.version : previous,
      failed: plan.state.failed.filter((version) => version !== target.version),
    });
    plan.setRollout({ phase: "deployed", watch: undefined }, `version ${target.version} is deployed`);
  }
}

/** Fails the rollout if the deploy has broken a route. The other services follow the one that has the watch. */
function routesHavePassed(plan: Plan, peers: readonly ServiceState[]): boolean {
  const { rollout, target } = plan.state;
  if (!rollout.watch) return peers.every((peer) => peer.rollout.phase === "deployed" || !peer.rollout.watch);
  const verdict = finalVerdict(plan, rollout.watch);
  if (typeof verdict === "object")
    failVersion(plan, plan.version(target.version)!, verdict.reason, verdict.unit);
  return verdict === "passed";
}

/** Fails the rollout if a dependency is still down at the deadline. */
function awaitsOutage(plan: Plan): boolean {
  const [outage] = awaitedOutages(plan.state, plan.cluster);
  if (!outage) return false;
  const { deadlineMs } = plan.version(plan.state.target.version)!.spec.rollout;
  if (plan.hasLasted("dependencies", plan.state.rollout.id, deadlineMs)) {
    const reason = `after ${shortDurationText(deadlineMs)}, ${outage.problem}; repair ${outage.service}, or deploy without the dependency`;
    fail(plan, { reason, unit: outage.unit }, false);
  } else plan.wakeIn(dependencyPollMs);
  return true;
}

function succeed(plan: Plan): void {
  plan.set({ rollout: { ...plan.state.rollout, phase: "ready" } });
  followPeers(plan);
}

function fail(plan: Plan, failure: { reason: string; unit: string | null }, pauses: boolean): void {
  const { target } = plan.state;
  plan.set({ failed: withTargetFailed(plan.state) });
  const event = `version ${target.version} failed: ${failure.reason}; ${pauses ? "paused" : "rolling back"}`;
  plan.setRollout({ phase: pauses ? "paused" : "rolling-back", failure }, event);
}

/** `fail`, with the version's own OnFailure=. */
function failVersion(plan: Plan, { spec }: Version, reason: string, unit: string | null = null): void {
  fail(plan, { reason, unit }, spec.rollout.onFailure === "pause");
}

function isPastDeadline(plan: Plan, version: Version): boolean {
  const { rollout } = plan.state;
  // A delay that the engine imposes says nothing about the version.
  if (plan.replicas.some(({ name, machine }) => machine === null && plan.cluster.engine.delayed.has(name))) {
    plan.wakeIn(outageRoundMs);
    return false;
  }
  // Each new replica, also of a sibling, gets the whole time, counted from the last progress of a pull.
  const serials = [plan.state, ...siblingsOf(plan.state, plan.cluster.catalog)].map(
    (each) => each.nextSerial,
  );
  const step = `${rollout.id} ${rollout.phase} ${serials}`;
  return plan.hasLasted(
    "rollout",
    `${step} ${plan.highest("pulled", step, pullProgress([...plan.replicas, ...plan.pulls], version))}`,
    version.spec.rollout.deadlineMs,
  );
}

function checkRollout(plan: Plan, { current, wanted, hasOutdated }: Progress, version: Version): void {
  const blame = (replica: Replica, what: string, remedy = ""): void => {
    const advice =
      replica.machine === null && hasOutdated && version.spec.rollout.order !== "stop-first"
        ? `; ${stopFirstAdvice}`
        : "";
    const problem = problemOf(replica, plan.cluster)?.concat(advice);
    const place = replica.machine ? ` on ${hostName(replica.machine, plan.cluster)}` : "";
    failVersion(
      plan,
      version,
      `${replica.name}${place} ${what}${problem ? `: ${problem}` : ""}${remedy}`,
      replica.name,
    );
  };
  const unproven = current.filter(({ health }) => health !== "stable");
  // A replica that cannot start may yet be moved, which only a plan without other changes does.
  const crashing = unproven.find(
    (replica) => isCrashing(replica) && (plan.isEmpty || !replica.report!.cannotStart),
  );
  const limit = shortDurationText(version.spec.rollout.deadlineMs);
  // With every host draining or down, Replicas=all wants no replica, and that proves nothing about the version.
  const hasNoHost = wanted === 0 && version.spec.replicas === "all";
  const stuck = hasNoHost ? "no host became eligible" : "no old replica could be replaced";
  if (crashing) blame(crashing, `is unhealthy after ${crashing.report!.restarts} restarts`);
  else if (!hasNoHost && !hasOutdated && current.length === wanted && unproven.length === 0)
    awaitPrimary(plan, version);
  else if (!isPastDeadline(plan, version)) return;
  else if (unproven[0])
    blame(unproven[0], `did not become healthy within ${limit}`, slowStartAdvice(unproven[0]));
  else {
    const problem =
      stoppingProblem(plan.state.name, plan.cluster) ??
      awaitedMember(plan.state, 0, plan.cluster, plan.state.rollout.skipped)?.text;
    failVersion(plan, version, `${stuck} within ${limit}${problem ? `: ${problem}` : ""}`);
  }
}

function slowStartAdvice({ report }: Replica): string {
  return report?.active === "active"
    ? "; if it needs longer to start, raise Deadline= (in a Compose file, Deadline under x-argosy)"
    : "";
}

function awaitPrimary(plan: Plan, version: Version): void {
  const { spec } = version;
  const { name, rollout } = plan.state;
  const fault = rollout.needsPrimary && primaryFault(name, plan.replicas, plan.cluster);
  if (!fault) awaitProxy(plan, version);
  else if (plan.hasLasted("election", rollout.id, Math.min(electionMs, spec.rollout.deadlineMs)))
    failVersion(plan, version, `${name} ${fault.text}`);
}

function awaitProxy(plan: Plan, version: Version): void {
  const verdict = proxyVerdict(plan, version, isPastDeadline(plan, version));
  if (verdict === "reached") succeed(plan);
  else if (verdict !== "waiting") failVersion(plan, version, verdict.reason);
}

/** A rollback ends even if the old version is not healthy either. Replicas keep converging afterwards. */
function checkRollback(plan: Plan, { current, wanted, hasOutdated }: Progress, version: Version): void {
  const isSettled = current.every(({ health }) => health === "stable" || health === "unhealthy");
  const healthy = current.filter(({ health }) => health === "stable" || health === "healthy").length;
  if ((!hasOutdated && current.length === wanted && isSettled) || isPastDeadline(plan, version))
    finishRollback(plan, healthy < wanted ? `, but ${healthy} of ${wanted} replicas are healthy` : "");
}

function finishRollback(plan: Plan, remark = ""): void {
  const { stable } = plan.state;
  plan.setRollout(
    { phase: "rolled-back" },
    stable ? `rolled back to version ${stable.version}${remark}` : "rolled back; no version is deployed",
  );
}

/** The service is being removed, its first deploy waits for others, or that deploy has failed. */
function clear(plan: Plan): void {
  const { removing, rollout, runs } = plan.state;
  const reason = removing ? "the service was removed" : "the deploy failed";
  if (runs[0]?.state === "running") finishRun(plan, undefined, "cancelled", reason);
  for (const replica of plan.replicas) plan.remove(replica, reason);
  if (plan.replicas.length + plan.withdrawn.length > 0) return;
  if (removing) plan.isFinal = true;
  else if (rollout.phase === "rolling-back") finishRollback(plan);
}

function stepJob(plan: Plan, version: Version): void {
  const { rollout, ranFor, runs } = plan.state;
  const [run] = runs;
  // A run of the replaced or failed version ends here if the job has no schedule. A scheduled run may finish.
  if (
    run?.state === "running" &&
    run.tick === null &&
    (run.version !== version.version || ranFor !== rollout.id)
  ) {
    finishRun(
      plan,
      plan.replicas.find(({ name }) => name === run.unit),
      "cancelled",
      "another version was deployed",
    );
    return;
  }
  const isStopped = version.spec.replicas === 0;
  runJob(plan, isStopped ? null : version);
  if (!plan.isEmpty) return;
  const awaitsCopy = plan.replicas[0]?.health === "succeeded";
  if (run?.state === "running" && run.tick === null && !awaitsCopy && isPastDeadline(plan, version)) {
    failLateRun(plan, plan.replicas[0], version.spec.rollout.deadlineMs);
    return;
  }
  if (rollout.phase === "rolling-back") finishRollback(plan);
  if (rollout.phase !== "rolling") return;
  if (version.spec.schedule !== null || isStopped) succeed(plan);
  else if (ranFor !== rollout.id || !run || isBusy(run, version)) return;
  else if (run.state === "succeeded") succeed(plan);
  else {
    const reason = `${run.unit} ${run.state === "lost" ? "was lost" : run.state} on attempt ${run.attempt}: ${run.problem}`;
    failVersion(plan, version, reason, run.unit);
  }
}
