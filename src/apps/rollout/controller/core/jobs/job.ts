/**
 * Runs a job: once per deploy, or once per tick of its schedule. Each attempt is a unit of its own.
 *
 * A tick cannot start twice. The transaction that creates its unit also advances `lastTick`, and compares the state's revision.
 * The unit is launched only when it names one machine, and that machine starts it at most once.
 */

import { backoffMs } from "../../../../../base/backoff.ts";
import { shortDurationText } from "../../../../../base/duration.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { parseCalendar } from "../../../../../units/supervisor/core/directives/calendar.ts";
import { nextElapse } from "../../../../../units/supervisor/core/directives/calendar-next.ts";
import { TimeZone } from "../../../../../units/supervisor/core/directives/time-zone.ts";
import { defaultRollout, type ServiceSpec, serviceLimits } from "../../../../spec/model/spec.ts";
import { hostName, oneOffWriter, problemOf, type Replica, stoppingProblem } from "../observe.ts";
import { avoidHost, isCrashing } from "../placement/moves.ts";
import type { Plan } from "../plan.ts";
import { isInProgress, type Version } from "../records.ts";
import { heldHosts, launchOnData, positionOf } from "../slots/controller.ts";
import { awaitsHandover } from "../slots/handover.ts";
import type { JobRun } from "../views/views.ts";
import { copyOfWrites } from "./job-copy.ts";

const retryBackoffMs = { first: 1000, max: 60_000 } as const;
/** Timers follow the monotonic clock, so a step of the wall clock is noticed only this late. */
const clockCheckMs = 60_000;
/** A tick waits this long for a failed run to stop, and is then skipped. */
const stopWaitMs = 60_000;
const stillActive = "the previous run is still active";

/** Whether the job has an attempt running, or one still to make. */
export function isBusy(run: JobRun | undefined, { version, spec }: Version): boolean {
  if (run === undefined) return false;
  const hasFailed = run.state === "failed" || run.state === "lost";
  return run.state === "running" || (hasFailed && run.version === version && run.attempt <= spec.retries);
}

export function nextTick(schedule: string, after: number): number | null {
  const calendar = parseCalendar(schedule);
  return calendar ? nextElapse(calendar, after, new TimeZone(calendar.timeZone ?? "UTC")) : null;
}

/** The time limit of a scheduled run. The default Deadline= does not apply, because such jobs often take longer. */
export function runLimitMsOf({ rollout: { deadlineMs, limitsRuns } }: ServiceSpec): number | null {
  return limitsRuns || deadlineMs !== defaultRollout.deadlineMs ? deadlineMs : null;
}

/** `version` is null if no further run may start. */
export function runJob(plan: Plan, version: Version | null): void {
  const [latest] = plan.state.runs;
  const active = latest?.state === "running" ? latest : undefined;
  for (const replica of plan.replicas)
    if (replica.name !== active?.unit) plan.remove(replica, "not a run of this job");
  if (active) followRun(plan, active, version && active.tick !== null ? runLimitMsOf(version.spec) : null);
  // A run that has passed its deadline may take a while to stop.
  if (latest?.state === "failed" && plan.hasStopping) {
    if (version?.spec.schedule && plan.hasLasted("stop", latest.unit, stopWaitMs))
      claimTick(
        plan,
        version,
        version.spec.schedule,
        stoppingProblem(plan.state.name, plan.cluster) ?? stillActive,
      );
    return;
  }
  if (version === null || !plan.isEmpty || heldHosts(plan, version.spec).length > 0) return;
  if (awaitsHandover(plan, version)) return;
  const { schedule } = version.spec;
  const { ranFor, rollout } = plan.state;
  if (schedule === null && rollout.phase === "rolling" && ranFor !== rollout.id) {
    if (active) return;
    plan.set({ ranFor: rollout.id });
    startRun(plan, version, { tick: null, attempt: 1 });
  } else if (!active && isBusy(latest, version)) {
    const delayMs = backoffMs(retryBackoffMs, latest!.attempt);
    if (plan.hasLasted("retry", latest!.unit, delayMs))
      startRun(plan, version, { tick: latest!.tick, attempt: latest!.attempt + 1 });
  }
  if (schedule !== null)
    claimTick(plan, version, schedule, isBusy(plan.state.runs[0], version) ? stillActive : null);
}

/** For `agent service run`. The run belongs to the present time, and the schedule stays as it is. Returns its unit. Throws ServiceError. */
export function runJobNow(plan: Plan): string {
  const { name, runs, rollout } = plan.state;
  const version = plan.cluster.catalog.goalVersion(plan.state);
  const refuse = (problem: string): never => {
    throw conflict(`cannot run ${name} now: ${problem}`);
  };
  if (version?.spec.mode !== "job") return refuse("it is not a deployed job");
  if (isInProgress(rollout.phase) || rollout.phase === "paused") refuse("its rollout has not finished");
  if (isBusy(runs[0], version) || (runs[0]?.state === "failed" && plan.hasStopping)) refuse(stillActive);
  if (oneOffWriter(plan.oneOffs) || heldHosts(plan, version.spec).length > 0) refuse("its volume is in use");
  if (version.spec.replicas === 0)
    refuse("it is stopped, or its volume was handed to another service; deploy its file");
  startRun(plan, version, { tick: plan.cluster.wallMs, attempt: 1 });
  return plan.state.runs[0]!.unit;
}

/** With an `obstacle`, a tick that is due is skipped. */
function claimTick(plan: Plan, version: Version, schedule: string, obstacle: string | null): void {
  const { wallMs } = plan.cluster;
  const next = nextTick(schedule, plan.state.lastTick);
  if (next === null) return;
  if (next > wallMs) {
    plan.wakeIn(Math.min(clockCheckMs, next - wallMs));
    return;
  }
  const tick = latestTick(schedule, next, wallMs);
  plan.set({ lastTick: tick });
  if (obstacle === null) startRun(plan, version, { tick, attempt: 1 });
  else plan.events.push(`skipped the run of ${new Date(tick).toISOString()}: ${obstacle}`);
}

/** The last tick up to `now`, by bisection: an outage may have missed millions. */
function latestTick(schedule: string, first: number, now: number): number {
  let [tick, end] = [first, now];
  for (let middle = tick; end - tick >= 1; middle = Math.floor((tick + end) / 2)) {
    const later = nextTick(schedule, middle);
    if (later !== null && later <= now) tick = later;
    else end = middle;
  }
  return tick;
}

function startRun(plan: Plan, version: Version, { tick, attempt }: Pick<JobRun, "tick" | "attempt">): void {
  const when = tick === null ? "run" : `run of ${new Date(tick).toISOString()}`;
  const position = positionOf(plan, version, 1, plan.placement.hostOf(version.spec, 1)) ?? { slot: 1 };
  const unit = plan.create(version, position, attempt > 1 ? `${when}, attempt ${attempt}` : when)!;
  const run: JobRun = {
    ...{ unit, version: version.version, tick, attempt, state: "running", host: null, exitStatus: null },
    ...{ startedAt: plan.cluster.wallMs, finishedAt: null, problem: null },
  };
  plan.set({ runs: [run, ...plan.state.runs].slice(0, serviceLimits.jobRuns) });
}

/** `limitMs` is that of the deployed version, so that a deploy can end or prolong an active run. */
function followRun(plan: Plan, run: JobRun, limitMs: number | null): void {
  const replica = plan.replicas.find(({ name }) => name === run.unit);
  const version = plan.version(run.version);
  const finish = (state: JobRun["state"], reason: string): void => finishRun(plan, replica, state, reason);
  if (!replica || !version) finish("cancelled", "its unit was removed");
  else if (replica.health === "succeeded") {
    const copy = copyOfWrites(plan, run);
    if (copy === "safe") finish("succeeded", "exit status 0");
    if (copy === "lost")
      finish("lost", "the project's primary was lost before its standby had the job's writes");
  } else if (replica.health === "failed" || isCrashing(replica))
    finish("failed", problemOf(replica, plan.cluster) ?? "failed");
  else if (replica.condition === "gone" || (replica.machine === null && run.host !== null))
    finish(
      "lost",
      replica.machine === null && version.restrictions?.lowPriority
        ? "it was preempted, or its host has left"
        : "its host is down or has left",
    );
  else if (run.host !== null) {
    if (replica.unit.desired !== "launched") finish("cancelled", "its unit was stopped");
    else if (limitMs !== null && plan.hasLasted("run", run.unit, limitMs))
      failLateRun(plan, replica, limitMs);
  } else if (replica.condition === "live") launchRun(plan, replica, version);
  else if (plan.hasLasted("placement", run.unit, version.spec.rollout.deadlineMs))
    finish("failed", problemOf(replica, plan.cluster) ?? "not placed");
}

function launchRun(plan: Plan, replica: Replica, version: Version): void {
  const [run, ...older] = plan.state.runs;
  if (!launchOnData(plan, replica, version)) {
    if (!plan.hasLasted("refused", replica.name, retryBackoffMs.first)) return;
    // Another service has placed their shared volume first. The run has not started, so it can be placed again.
    if (!plan.removeNow(replica, "its volume is on another host")) return;
    plan.set({ runs: older });
    startRun(plan, version, run!);
    return;
  }
  plan.set({ runs: [{ ...run!, host: hostName(replica.machine!, plan.cluster) }, ...older] });
}

export function failLateRun(plan: Plan, replica: Replica | undefined, limitMs: number): void {
  const problem = replica && problemOf(replica, plan.cluster);
  const late = `did not finish within ${shortDurationText(limitMs)}`;
  finishRun(
    plan,
    replica,
    "failed",
    problem ? `${late}: ${problem}` : `${late}; raise Deadline= if it needs longer`,
  );
}

/** Ends the newest run. */
export function finishRun(
  plan: Plan,
  replica: Replica | undefined,
  state: JobRun["state"],
  reason: string,
): void {
  if (replica && !plan.remove(replica, `run ${state}: ${reason}`)) return;
  if (state === "failed" && replica?.report?.cannotStart) avoidHost(plan, replica.machine);
  const [run, ...older] = plan.state.runs;
  const exitStatus =
    state === "succeeded" || state === "failed" ? (replica?.report?.exitStatus ?? null) : null;
  plan.set({
    runs: [
      {
        ...run!,
        state,
        exitStatus,
        finishedAt: plan.cluster.wallMs,
        problem: state === "succeeded" ? null : reason,
      },
      ...older,
    ],
  });
}
