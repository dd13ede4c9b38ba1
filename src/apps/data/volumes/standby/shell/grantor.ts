/** A standby's side of the lease in ../FAILOVER.md. It gives grants to the keys that the registry names, and remembers its promises. */
import type { Clock } from "../../../../../base/ports.ts";
import { sleep } from "../../../../../base/sleep.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { leaseTimings } from "../core/lease.ts";
import { hashOfKey } from "./keys.ts";
import type { GrantRequest } from "./peer-ports.ts";

export interface GrantReport {
  /** Until then, the primary may be running on a grant. */
  readonly promisedMs: number;
  /** Whether this agent has had a request. */
  readonly isAsked: boolean;
  /** The time since the last one. */
  readonly silentMs: number;
  /** By that request, it had no connection past the gate. */
  readonly isCovered: boolean;
}

interface Promised {
  until: number;
  askedAt: number;
  bypassUntil: number;
}

const lastRequestPollMs = 20;
/** For clocks that differ in rate. */
const driftShare = 0.05;

export class Grantor {
  /** By project. */
  keyHashes: Readonly<Record<string, string>>;
  readonly #clock: Clock;
  readonly #startedAt: number;
  readonly #promises = new Map<string, Promised>();
  #isStopping = false;

  constructor(saved: { readonly keyHashes: Grantor["keyHashes"]; readonly startedAt: number }, clock: Clock) {
    this.keyHashes = saved.keyHashes;
    this.#startedAt = saved.startedAt;
    this.#clock = clock;
  }

  accepts(project: string, key: string): boolean {
    return this.keyHashes[project] === hashOfKey(key);
  }

  /** Returns the length of the grant. Throws ServiceError. */
  grant({ project, key, isLong, bypassMs }: GrantRequest): number {
    if (!this.accepts(project, key)) throw conflict(`this host does not grant the lease of ${project}`);
    const now = this.#clock.now();
    const grantMs = isLong || this.#isStopping ? leaseTimings.longGrant : leaseTimings.grant;
    const before = this.#promises.get(project);
    this.#promises.set(project, {
      until: Math.max(before?.until ?? 0, now + promiseMs(grantMs)),
      askedAt: now,
      bypassUntil: Math.max(before?.bypassUntil ?? 0, now + Math.min(bypassMs, leaseTimings.bypass)),
    });
    return grantMs;
  }

  report(project: string): GrantReport {
    const now = this.#clock.now();
    const promised = this.#promises.get(project);
    // The previous agent may have given a long grant as its last act.
    const until = Math.max(promised?.until ?? 0, this.#startedAt + promiseMs(leaseTimings.longGrant));
    return {
      promisedMs: Math.ceil(Math.max(0, until - now)),
      isAsked: promised !== undefined,
      silentMs: Math.floor(now - (promised?.askedAt ?? this.#startedAt)),
      isCovered: promised !== undefined && promised.bypassUntil <= promised.askedAt,
    };
  }

  /** Waits for each primary's next request, and responds with a long grant. */
  async giveLongGrants(): Promise<void> {
    const clock = this.#clock;
    const since = clock.now();
    this.#isStopping = true;
    const isDue = ({ askedAt }: Promised): boolean =>
      askedAt <= since && clock.now() < askedAt + leaseTimings.renewal * 1.25;
    while ([...this.#promises.values()].some(isDue)) await sleep(clock, lastRequestPollMs);
  }
}

function promiseMs(grantMs: number): number {
  return grantMs + Math.max(leaseTimings.margin, grantMs * driftShare);
}
