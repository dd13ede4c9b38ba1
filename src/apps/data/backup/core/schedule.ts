/** When backups are due. The state is in the store, so a new leader continues a run that its predecessor began. */
import { nextTick } from "../../../rollout/controller/core/jobs/job.ts";
import type { Settings, State } from "./records.ts";

type Run = NonNullable<State["run"]>;

/** The second retry comes after the lock of a dead restic has expired. */
const retryDelaysMs = [5 * 60_000, 35 * 60_000];
/** A backup is overdue one period after it was due, within these limits. */
const graceMs = { min: 5 * 60_000, max: 6 * 3_600_000 };

function nextNewRunAt({ schedule, since }: Settings, run: Run | null): number | null {
  return schedule === null ? null : nextTick(schedule, Math.max(since, run?.startedAt ?? 0));
}

export function nextRunAt(settings: Settings, run: Run | null): number | null {
  const times = [nextNewRunAt(settings, run), run?.retryAt ?? null].filter((time) => time !== null);
  return settings.schedule === null || times.length === 0 ? null : Math.min(...times);
}

/** The run to start or continue now, if any. It covers everything whose last backup is older than its `startedAt`. */
export function dueRun(settings: Settings, run: Run | null, now: number): Run | null {
  const isDue = (time: number | null): boolean => time !== null && time <= now;
  if (isDue(nextNewRunAt(settings, run))) return { startedAt: now, attempts: 0, retryAt: now };
  return isDue(nextRunAt(settings, run)) ? run : null;
}

export function afterAttempt(run: Run, hasFailed: boolean, now: number): Run {
  const delayMs = hasFailed ? retryDelaysMs[run.attempts] : undefined;
  return { ...run, attempts: run.attempts + 1, retryAt: delayMs === undefined ? null : now + delayMs };
}

/** `last` is the time of the last backup, or when the volume was created. Returns when the missing backup was due. */
export function overdueSince({ schedule, since }: Settings, last: number, now: number): number | null {
  const due = schedule === null ? null : nextTick(schedule, Math.max(since, last));
  if (schedule === null || due === null || due > now) return null;
  const periodMs = (nextTick(schedule, due) ?? Number.POSITIVE_INFINITY) - due;
  return now > due + Math.min(Math.max(periodMs, graceMs.min), graceMs.max) ? due : null;
}
