/**
 * Turns the changes of HAProxy's counters into successes and failures.
 *
 * 1. Only a replica's response is a success. A redirect or a rejection by the proxy, or a client that leaves, shows nothing.
 * 2. A request that hangs is a failure of its route.
 * 3. It is also a failure of a replica, if its path is fast and the replica responds to nothing. Otherwise a client could fail a rollout.
 */
import type { Hangs } from "./hangs.ts";
import type { StatCounts } from "./output.ts";
import { noRequests, type RequestTally, type Tallies } from "./state.ts";

export type Reading = RequestTally & StatCounts;
/** By BACKEND, and by BACKEND/SERVER. */
export type Readings = ReadonlyMap<string, Reading>;

/** The requests of a server since its last response. */
interface Silence {
  readonly since: number;
  unanswered: number;
  hangs: number;
}

const silentMs = 10_000;

export class TallyLog {
  readonly #silences = new Map<string, Silence>();

  /** `added` has every backend and server that has had a request. `hangs` is by backend ID. */
  update(added: Readings, hangs: ReadonlyMap<string, Hangs>, now: number): Tallies {
    const tallies = new Map<string, RequestTally>();
    for (const key of this.#silences.keys()) if (!added.has(key)) this.#silences.delete(key);
    for (const [backend, rows] of Map.groupBy(added, ([key]) => key.split("/")[0]!)) {
      const { backendId } = rows[0]![1];
      const { fast = 0, other = 0 } = hangs.get(backendId) ?? {};
      let successes = 0;
      for (const [key, server] of rows) {
        if (key === backend) continue;
        successes += Math.max(0, server.requests - server.failures);
        const hung = this.#hangsOf(key, server, fast, now);
        const [requests, failures] = [server.requests + hung, server.failures + hung];
        if (requests > 0)
          tallies.set(key, { ...noRequests, requests, failures, connectErrors: server.connectErrors });
      }
      const own = added.get(backend) ?? noRequests;
      const failures = own.failures + fast + other;
      if (successes + failures === 0 && !hangs.has(backendId)) continue;
      tallies.set(backend, {
        ...noRequests,
        requests: successes + failures,
        failures,
        distinctFailures: own.distinctFailures + fast,
        definiteFailures: own.definiteFailures,
      });
    }
    return tallies;
  }

  /** Hangs are known only by backend, and each silent server may have had all of them. */
  #hangsOf(key: string, { started, requests }: Reading, backendHangs: number, now: number): number {
    if (requests > 0) this.#silences.delete(key);
    if (started <= requests && !this.#silences.has(key)) return 0;
    const silence = this.#silences.get(key) ?? { since: now, unanswered: 0, hangs: 0 };
    this.#silences.set(key, silence);
    silence.unanswered += started - requests;
    silence.hangs = Math.min(silence.unanswered, silence.hangs + backendHangs);
    const due = now - silence.since >= silentMs ? silence.hangs : 0;
    silence.unanswered -= due;
    silence.hangs -= due;
    return due;
  }
}
