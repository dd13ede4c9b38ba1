/** Translates an image's HEALTHCHECK to a health check. */
import type { ReplicaSettings } from "../../../spec/model/replica-unit.ts";
import type { HealthCheck } from "../../../spec/model/spec.ts";

const hourMs = 3_600_000;
/** Docker's default for the interval and the timeout. */
const defaultMs = 30_000;
/** Docker Compose never restarts an unhealthy container, so many images have no start period although they start slowly. */
const startPeriodMsMin = 60_000;

export interface ImageCheck extends HealthCheck {
  /** The start period that the image itself sets. */
  readonly declaredStartMs?: number;
}

/**
 * `declared` and `shell` are the `Healthcheck` and `Shell` of the image's configuration, with durations in nanoseconds. Null if the
 * replica does not use the check.
 */
export function imageCheckOf(
  declared: unknown,
  settings: ReplicaSettings,
  shell?: unknown,
): ImageCheck | null {
  const { disabled, ...overrides } = settings.imageHealth ?? {};
  if (!settings.runtime || settings.health || settings.mode === "job" || disabled) return null;
  const fields = (declared ?? {}) as Readonly<Record<string, unknown>>;
  const [form, ...words] = Array.isArray(fields.Test) ? fields.Test.map(String) : [];
  if (words.length === 0 || (form !== "CMD" && form !== "CMD-SHELL")) return null;
  const shellWords = Array.isArray(shell) && shell.length > 0 ? shell.map(String) : ["/bin/sh", "-c"];
  const declaredStartMs = within(Number(fields.StartPeriod) / 1e6 || 0, 0, hourMs);
  return {
    probe: { type: "exec", command: form === "CMD" ? words : [...shellWords, words.join(" ")] },
    intervalMs: within(Number(fields.Interval) / 1e6 || defaultMs, 100, hourMs),
    timeoutMs: within(Number(fields.Timeout) / 1e6 || defaultMs, 100, hourMs),
    retries: within(Number(fields.Retries) || 3, 1, 100),
    startPeriodMs: Math.max(declaredStartMs, startPeriodMsMin),
    ...(declaredStartMs > 0 && { declaredStartMs }),
    ...overrides,
  };
}

function within(value: number, min: number, max: number): number {
  return Math.round(Math.min(max, Math.max(min, value)));
}
