/** When to renew and when to try again. The numbers stay within https://letsencrypt.org/docs/rate-limits/. */

import { backoffMs } from "../../../../base/backoff.ts";
import type { AccountRecord, Issued, Stored } from "./records.ts";

const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000];

/** Four attempts in the first hour, of the five failed validations that are allowed. That leaves one for the operator. */
const orderBackoffMs = [15 * second, 2 * minute, 15 * minute, hour, 2 * hour, 4 * hour, 6 * hour];
/** The CA's bucket holds 300 orders and refills at this rate. */
const bucket = { size: 250, refillMs: 36 * second } as const;
const longestMs = { backoff: 6 * hour, pause: 7 * day, bucket: bucket.size * bucket.refillMs } as const;
/** However wrong a clock is, a certificate is not renewed sooner after it was obtained. */
const renewalGapMs = 15 * second;

export function orderDelayMs(attempts: number): number {
  return orderBackoffMs[Math.min(attempts, orderBackoffMs.length) - 1]!;
}

export function accountDelayMs(failures: number): number {
  return backoffMs({ first: second, max: 10 * minute }, failures + 1);
}

/** A name check costs the CA nothing. */
export function checkDelayMs(failures: number): number {
  return backoffMs({ first: second, max: minute }, failures);
}

/** Retry-After is input too. No limit of Let's Encrypt lasts longer than a week. */
export function pauseMs(retryAfterMs: number): number {
  return Math.min(Math.max(retryAfterMs, second), longestMs.pause);
}

/** RFC 9773, section 4.3.2. */
export function renewalPollMs(retryAfterMs = 6 * hour): number {
  return Math.min(Math.max(retryAfterMs, minute), day);
}

/** A stored end of a delay, or 0 if it is too far away. A leader whose clock was ahead must not stop orders for months. */
export function plausible(end: number | undefined, kind: keyof typeof longestMs, wallMs: number): number {
  return end !== undefined && end <= wallMs + longestMs[kind] + hour ? end : 0;
}

export function nextOrderAt(account: AccountRecord | undefined, wallMs: number): number {
  return plausible(account?.bucketFullAt, "bucket", wallMs) - (bucket.size - 1) * bucket.refillMs;
}

export function bucketAfterOrder({ bucketFullAt }: AccountRecord, wallMs: number): number {
  return Math.max(plausible(bucketFullAt, "bucket", wallMs), wallMs) + bucket.refillMs;
}

/** After two thirds of the lifetime. It counts from `obtainedAt`, because CAs backdate certificates. */
export function renewalTime({ notBefore, notAfter }: Omit<Stored, "version">, obtainedAt: number): number {
  const lifetimeMs = notAfter - Math.max(notBefore, obtainedAt);
  return obtainedAt + Math.max(Math.round((lifetimeMs * 2) / 3), renewalGapMs);
}

/** A time in the CA's window, chosen by `fraction` in [0, 1). A wrong window causes neither a loop nor an expiry. */
export function renewalTimeIn(
  [start, end]: readonly [number, number],
  { obtainedAt, notAfter }: Issued,
  fraction: number,
): number {
  const lifetimeMs = notAfter - obtainedAt;
  const earliest = obtainedAt + Math.max(Math.min(hour, lifetimeMs / 3), renewalGapMs);
  return Math.round(
    Math.max(earliest, Math.min(start + (end - start) * fraction, notAfter - lifetimeMs / 10)),
  );
}

/** When the names of an upload start to get certificates of their own, so that its expiry causes no outage. */
export function successorTime({ notBefore, notAfter }: Stored): number {
  return notAfter - Math.min(7 * day, (notAfter - notBefore) / 3);
}
