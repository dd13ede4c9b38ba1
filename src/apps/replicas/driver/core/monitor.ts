/**
 * The life cycle and health of one replica on its host. The shell reports what happens, then calls `next` for the action
 * that is due and `wakeAt` for the time of the following one.
 *
 *     stopped -> waiting -> launching -> started -> stopping -> waiting (backoff)
 *                   ^-----------' failed       '--> finished (jobs)
 */
import { type Backoff, backoffMs } from "../../../../base/backoff.ts";
import {
  historyOf,
  type ReplicaHealth,
  type SystemdState,
  unknownState,
} from "../../../../units/core/state.ts";
import { type Cause, delayOf, exitCause, type Workload } from "./causes.ts";
import { isRejection } from "./check-status.ts";
import type { ImageCheck } from "./image-check.ts";
import { type JobResult, jobResultOf } from "./job-result.ts";

export interface MonitorOptions extends Workload {
  readonly isJob: boolean;
  readonly health: ImageCheck | null;
  readonly healthyForMs: number;
  /** How long each start may take. Until it is stable, failed checks do not restart the replica before this time. */
  readonly deadlineMs: number;
  /** False if the unit has its own Restart=, which then decides whether an ended process is started again. */
  readonly restartsEnded: boolean;
  /** Whether an exit with status 0 would now complete a replica that is not a job. */
  readonly mayComplete?: () => boolean;
}

export type MonitorAction = "launch" | "check" | "stop";

type Phase = "stopped" | "waiting" | "launching" | "started" | "stopping" | "finished";

const never = Number.POSITIVE_INFINITY;
const fastCheckMs = 100;
/** An exec check starts a process. */
const fastExecCheckMs = 250;
/** The first checks follow each other closely. They slow down after this time, and again after `startingMs`. */
const fastForMs = 10_000;
const startingMs = 120_000;
/** Until a check has passed, a long interval must not delay the next one beyond the rollout's deadline. */
const slowCheckMs = 5000;
/** Without a check, a process must run this long to be healthy: at first, and after a failure. */
const settleMs = 200;
const recoverMs = 5000;
/** After this time, a route to a closed port no longer keeps the replica from serving its other routes. */
const allPortsMs = 30_000;
/** Checks that run together cost a third of the CPU time of checks that each wake the process. */
const batchMs = 1000;
const backoff: Backoff = { first: 500, max: 60_000 };
/** Being healthy for this long resets the backoff. */
const backoffResetMs = 30_000;
/** After this many crashes in a row, the backoff replaces the service manager's fixed delay. */
const quickRestarts = 3;
/** How long secrets or the overlay may be unavailable before the launch counts as failed. */
const launchTimeoutMs = 60_000;
const launchRetryMs = 500;
/** How long a started unit may stay inactive, waiting for its dependencies. */
const dependencyTimeoutMs = 300_000;

export class ReplicaMonitor {
  #options: MonitorOptions;
  #phase: Phase = "stopped";
  #unit: SystemdState = unknownState;
  #health: ReplicaHealth = "starting";
  #cause: Cause | null = null;
  #result: JobResult | null = null;
  #restarts = 0;
  #exitStatus: number | undefined;
  #setbacks = 0;
  /** A replica that fails its checks spends the backoff running, because it may recover. */
  #hasWaited = false;
  #isRelaunch = false;
  #launchAt = never;
  #launchDeadline = never;
  #stopAt = never;
  /** The unit has left the inactive state since it was launched. */
  #hasBegun = false;
  #beginDeadline = never;
  #isDown = false;
  #runningSince: number | null = null;
  #healthySince: number | null = null;
  #hasPassed = false;
  #wasStable = false;
  #failedChecks = 0;
  /** The problem of the last check, if the application rejected it. */
  #rejection: { readonly problem: string; readonly checkStatus: number } | null = null;
  /** Checks that fail before this time are not counted. */
  #countFrom = 0;
  #checkAt = never;
  #action: AbortController | null = null;

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  /** The state to report. */
  get state(): SystemdState {
    const { load, active, sub } = this.#unit;
    const history = historyOf({ restarts: this.#restarts, exitStatus: this.#exitStatus });
    if (this.#phase === "stopped") return { load, active, sub, ...history };
    if (this.#result) {
      const failed = this.#result.health === "failed";
      return {
        load,
        active: failed ? "failed" : "inactive",
        sub: failed ? "failed" : "dead",
        ...this.#result,
      };
    }
    const isPending = this.#phase === "waiting" || this.#phase === "launching";
    const pending = {
      active: "activating",
      sub: this.#health === "unhealthy" ? "auto-restart" : "start-pre",
    };
    const delay = this.#phase === "started" && delayOf(this.#unit, this.#options.isJob);
    const cause = this.#cause ?? (delay ? { problem: delay } : {});
    return {
      load,
      ...(isPending ? pending : { active, sub }),
      ...history,
      health: this.#health,
      ...cause,
      ...this.#rejection,
    };
  }

  get isRunning(): boolean {
    return this.#runningSince !== null;
  }

  get isStopped(): boolean {
    return this.#phase === "stopped";
  }

  /** True if the service manager last reported a state in which the unit has processes, or is about to restart them. */
  get isUnitActive(): boolean {
    return this.#unit.active !== "inactive" && this.#unit.active !== "failed";
  }

  get result(): JobResult | null {
    return this.#result;
  }

  /** For the action that `next` has just returned. It is aborted when the result of that action becomes obsolete. */
  get signal(): AbortSignal {
    this.#action ??= new AbortController();
    return this.#action.signal;
  }

  /** Restarts that the service manager's own counter does not include. */
  get earlierRestarts(): number {
    return Math.max(0, this.#restarts - (this.#unit.restarts ?? 0));
  }

  get wakeAt(): number {
    if (this.#phase === "waiting") return this.#launchAt;
    return this.#phase === "started" ? Math.min(this.#checkAt, this.#stopAt, this.#beginDeadline) : never;
  }

  next(now: number): MonitorAction | null {
    if (now < this.wakeAt) return null;
    if (this.#phase === "waiting") {
      if (this.#isRelaunch) this.#restarts++;
      this.#isRelaunch = false;
      this.#launchDeadline = Math.min(this.#launchDeadline, now + launchTimeoutMs);
      this.#enter("launching");
      return "launch";
    }
    if (now >= this.#beginDeadline) {
      this.#fail({ problem: "did not start; check the units that it depends on", cannotStart: true }, now);
      if (this.#result) return null;
    } else if (now < this.#stopAt) {
      this.#checkAt = never;
      return "check";
    }
    this.#enter("stopping");
    return "stop";
  }

  start(now: number): void {
    this.#enter("waiting");
    this.#launchAt = now;
    this.#launchDeadline = never;
    this.#health = "starting";
    this.#cause = null;
    this.#result = null;
    this.#restarts = 0;
    this.#exitStatus = undefined;
    this.#setbacks = 0;
    this.#isRelaunch = false;
  }

  /** Takes over a unit that an earlier agent started. */
  adopt(unit: SystemdState, earlierRestarts: number, now: number): void {
    this.#unit = unit;
    this.#restarts = earlierRestarts + (unit.restarts ?? 0);
    this.#enter("started");
    this.#hasBegun = true;
    this.observe(unit, now);
  }

  stop(): void {
    this.#enter("stopped");
    this.#result = null;
  }

  /** Fails the present run, and asks for its stop. False if there is none. */
  abort(cause: Cause, now: number): boolean {
    if (this.#phase !== "started") return false;
    this.#fail(cause, now);
    if (!this.#result) this.#stopAt = now;
    return true;
  }

  finish(result: JobResult): void {
    this.#enter("finished");
    this.#result = result;
  }

  cancelAction(): void {
    this.#action?.abort();
    this.#action = null;
  }

  /** Says what a launch is waiting for. */
  progress(problem: string | null): void {
    if (this.#health === "starting") this.#cause = problem === null ? null : { problem };
  }

  /** An image's check is known only once the image is on the host. */
  useCheck(health: ImageCheck | null): void {
    this.#options = { ...this.#options, health };
  }

  /** The launch waits for a volume. That is no failure, however long it takes. */
  waiting(problem: string): void {
    this.#cause = { problem };
    this.#launchDeadline = never;
  }

  launched(now: number): void {
    this.#enter("started");
    this.#launchDeadline = never;
    this.#beginDeadline = now + dependencyTimeoutMs;
    this.progress(null);
    this.observe(this.#unit, now);
  }

  /** `isTransient`: the cause is expected to pass, so it counts as a failure only after a while. */
  launchFailed(problem: string, isTransient: boolean, now: number): void {
    if (isTransient && now < this.#launchDeadline) {
      this.#cause = { problem };
      this.#enter("waiting");
      this.#launchAt = now + launchRetryMs;
      return;
    }
    this.#fail({ problem, cannotStart: true }, now);
    if (!this.#result) this.stopped(now);
  }

  /** The `stop` action has finished. */
  stopped(now: number): void {
    if (this.#hasWaited && this.#cause)
      this.#cause = { problem: `restarted after failed health checks; ${this.#cause.problem}` };
    this.#enter("waiting");
    this.#isRelaunch = true;
    this.#launchAt = now + (this.#hasWaited ? 0 : backoffMs(backoff, this.#setbacks));
    this.#hasWaited = false;
  }

  observe(unit: SystemdState, now: number): void {
    const restarts = Math.max(0, (unit.restarts ?? 0) - (this.#unit.restarts ?? 0));
    this.#unit = unit;
    this.#exitStatus = unit.exitStatus ?? this.#exitStatus;
    if (this.#phase === "stopped") return;
    this.#restarts += restarts;
    if (this.#phase !== "started") return;
    if (unit.active !== "inactive") this.#hasBegun = true;
    if (this.#hasBegun) this.#beginDeadline = never;
    if (this.#options.isJob) this.#observeJob(unit);
    else this.#observeService(unit, restarts > 0, now);
  }

  /** The result of the `check` action: null if it passed. `status` is the HTTP status of a failure. */
  checked(problem: string | null, now: number, status = 0): void {
    if (problem === null) this.#passed(now);
    else this.#checkFailed(problem, now);
    const counts =
      this.#health !== "stable" && this.#ageMs(now) >= (this.#options.health?.declaredStartMs ?? 0);
    this.#rejection =
      problem !== null && counts && isRejection(status) ? { problem, checkStatus: status } : null;
  }

  /** How many of its routes' ports a replica without a check must have open for the `check` action to pass. */
  portsNeeded(now: number): "all" | "one" | "none" {
    if (this.#options.health || this.#hasPassed) return "none";
    return this.#ageMs(now) < allPortsMs ? "all" : "one";
  }

  #ageMs(now: number): number {
    return now - (this.#runningSince ?? now);
  }

  /** The `check` action has no result, because the replica was frozen meanwhile. */
  repeatCheck(now: number): void {
    this.#checkAt = now;
  }

  #observeJob(unit: SystemdState): void {
    const result = jobResultOf(unit, this.#hasBegun, this.#options);
    if (result) this.finish(result);
  }

  #observeService(unit: SystemdState, hasRestarted: boolean, now: number): void {
    const isRunning = unit.active === "active" || unit.active === "reloading";
    const hasEnded = unit.active === "failed" || (unit.active === "inactive" && this.#hasBegun);
    const isDown = hasEnded || unit.sub === "auto-restart" || unit.active === "deactivating";
    const hasExited = hasEnded || unit.sub === "auto-restart" || hasRestarted;
    if (
      hasExited &&
      !unit.result &&
      (unit.exitStatus === 0 || (unit.active === "inactive" && !unit.exitStatus)) &&
      this.#options.mayComplete?.()
    ) {
      this.finish({ health: "succeeded", exitStatus: 0 });
      return;
    }
    if (!this.#isDown && (isDown || hasRestarted || (!isRunning && this.#runningSince !== null))) {
      this.#fail(exitCause(unit, this.#options), now);
      this.#endRun();
    }
    // The exit status can arrive after the state.
    if (isDown || hasRestarted) this.#cause = exitCause(unit, this.#options);
    this.#isDown = isDown;
    const backsOff = unit.sub === "auto-restart" && this.#setbacks > quickRestarts;
    if (backsOff || (hasEnded && this.#options.restartsEnded)) this.#stopAt = now;
    if (isRunning && this.#runningSince === null) this.#beginRun(now);
  }

  #beginRun(now: number): void {
    const { health } = this.#options;
    this.#runningSince = now;
    this.#countFrom = health ? now + Math.max(health.startPeriodMs, health.intervalMs) : never;
    this.#checkAt = health ? now : now + (this.#health === "unhealthy" ? recoverMs : settleMs);
  }

  #passed(now: number): void {
    const { health, healthyForMs } = this.#options;
    this.#hasPassed = true;
    this.#failedChecks = 0;
    this.#countFrom = 0;
    this.#stopAt = never;
    this.#hasWaited = false;
    this.#cause = null;
    this.#healthySince ??= now;
    const stableAt = this.#healthySince + healthyForMs;
    if (this.#health !== "stable") this.#health = now >= stableAt ? "stable" : "healthy";
    this.#wasStable ||= this.#health === "stable";
    const isPolled = health !== null && health.probe.type !== "notify";
    this.#checkAt = Math.min(
      isPolled ? nextCheckAt(now, health.intervalMs) : never,
      this.#health === "stable" ? never : stableAt,
    );
  }

  #checkFailed(problem: string, now: number): void {
    const { health } = this.#options;
    this.#checkAt = now + this.#retryMs(now);
    if (this.#health === "starting") this.#cause = { problem };
    if (this.#health === "healthy") this.#healthySince = null;
    if (!health || now < this.#countFrom) return;
    // Fast checks must not use up the retries sooner than checks at the interval would.
    this.#countFrom = now + health.intervalMs;
    if (++this.#failedChecks < health.retries) return;
    if (this.#hasWaited) {
      this.#cause = { problem };
      return;
    }
    this.#fail({ problem }, now);
    this.#hasWaited = true;
    // It may be migrating or recovering its data, even if a database's temporary server has passed a check.
    const startLeftMs = this.#wasStable ? 0 : this.#options.deadlineMs - this.#ageMs(now);
    this.#stopAt = now + Math.max(startLeftMs, backoffMs(backoff, this.#setbacks));
  }

  #retryMs(now: number): number {
    const { health } = this.#options;
    const intervalMs = health?.intervalMs ?? 1000;
    const ageMs = this.#ageMs(now);
    if (this.#hasPassed) return intervalMs;
    if (ageMs > startingMs) return Math.min(intervalMs, slowCheckMs);
    const fastMs = health?.probe.type === "exec" ? fastExecCheckMs : fastCheckMs;
    return Math.min(intervalMs, ageMs < fastForMs ? Math.min(fastMs, fastMs / 5 + ageMs / 2) : 4 * fastMs);
  }

  #fail(cause: Cause, now: number): void {
    if (this.#options.isJob) {
      this.finish({ health: "failed", ...cause });
      return;
    }
    if (this.#healthySince !== null && now - this.#healthySince >= backoffResetMs) this.#setbacks = 0;
    this.#setbacks++;
    this.#health = "unhealthy";
    this.#cause = cause;
    this.#healthySince = null;
    this.#hasWaited = false;
  }

  #enter(phase: Phase): void {
    this.#phase = phase;
    this.#hasBegun = false;
    this.#isDown = false;
    this.#beginDeadline = never;
    this.#endRun();
  }

  #endRun(): void {
    this.cancelAction();
    this.#runningSince = null;
    this.#healthySince = null;
    this.#hasPassed = false;
    this.#wasStable = false;
    this.#rejection = null;
    this.#failedChecks = 0;
    this.#checkAt = never;
    this.#stopAt = never;
  }
}

function nextCheckAt(now: number, intervalMs: number): number {
  return intervalMs < 2 * batchMs ? now + intervalMs : Math.floor((now + intervalMs) / batchMs) * batchMs;
}
