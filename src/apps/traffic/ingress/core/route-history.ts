/** The request rates and the runs of failures of one host's proxy. It keeps them for hours, so that a later leader still learns of an outage. */
import {
  type FailureSpan,
  type RouteHistory,
  type RouteRate,
  routeHistoryLimits,
} from "../../../../units/core/route-history.ts";
import { routeId } from "../../../spec/model/route.ts";
import { rejectionsKey } from "./hold.ts";
import { backendName } from "./names.ts";
import { noRequests, type ProxyRoute, type RequestTally, type Tallies } from "./state.ts";
import { failingShare } from "./traffic.ts";

interface Bucket {
  readonly index: number;
  requests: number;
}

interface Run {
  readonly span: FailureSpan;
  /** Since the last failure. They count only if another one follows. */
  readonly laterRequests: number;
}

const bucketMs = 5000;
const windowBuckets = { usual: 60, recent: 2 } as const;
/** Fewer requests say nothing about a rate, unless they are spread over the whole window. */
const steadyRequestsMin = 20;
/** A run ends with a success this long after its last failure, or without any request for much longer. */
const endMs = { working: 10_000, silent: 660_000 } as const;
const keptMs = 12 * 3_600_000;
/** The time between two readings of the proxy. */
const sampleMs = 1000;

export class RouteHistoryLog {
  readonly #buckets = new Map<string, Bucket[]>();
  readonly #runs = new Map<string, Run>();
  #ended: FailureSpan[] = [];

  /** `added` has the requests since the previous call. Undefined if there is nothing to report. */
  update(added: Tallies, routes: readonly ProxyRoute[], wallMs: number): RouteHistory | undefined {
    const time = Math.floor(wallMs);
    for (const { route } of added.size > 0 ? routes : []) {
      const backend = backendName(route);
      const tally = withRejections(added.get(backend), added.get(rejectionsKey(backend)));
      if (tally.requests === 0) continue;
      this.#count(routeId(route), tally.requests, time);
      this.#follow(routeId(route), tally, time);
    }
    for (const [id, { span }] of this.#runs) if (time - span.endedAt > endMs.silent) this.#end(id);
    this.#ended = this.#ended.filter(({ endedAt }) => time - endedAt < keptMs);
    const rates = this.#rates(time);
    const open = Array.from(this.#runs.values(), ({ span }) => span).sort((a, b) => b.failures - a.failures);
    const spans = [...open, ...this.#ended].slice(0, routeHistoryLimits.spans);
    return rates.length + spans.length > 0 ? { rates, spans } : undefined;
  }

  #count(id: string, requests: number, time: number): void {
    const buckets = this.#buckets.get(id) ?? [];
    const index = Math.floor(time / bucketMs);
    if (buckets.at(-1)?.index !== index) buckets.push({ index, requests: 0 });
    buckets.at(-1)!.requests += requests;
    this.#buckets.set(id, buckets);
  }

  #rates(time: number): RouteRate[] {
    const current = Math.floor(time / bucketMs);
    const rates: RouteRate[] = [];
    for (const [route, all] of this.#buckets) {
      const buckets = all.filter(({ index }) => index <= current && current - index <= windowBuckets.usual);
      if (buckets.length > 0) this.#buckets.set(route, buckets);
      else this.#buckets.delete(route);
      const complete = buckets.filter(({ index }) => index < current);
      if (complete.length === 0) continue;
      const recent = complete.filter(({ index }) => current - index <= windowBuckets.recent);
      // Steady requests may have begun within the window, and then fill only a part of their first bucket.
      const isSteady = sum(complete) >= steadyRequestsMin && complete.length > 1;
      const usual = isSteady
        ? perSecond(complete.slice(1), current - complete[0]!.index - 1)
        : perSecond(complete, windowBuckets.usual);
      rates.push({
        route,
        usual,
        recent: perSecond(recent, windowBuckets.recent),
      });
    }
    return rates.sort((a, b) => b.usual - a.usual).slice(0, routeHistoryLimits.rates);
  }

  #follow(route: string, tally: RequestTally, time: number): void {
    const run = this.#runs.get(route);
    if (tally.failures < tally.requests * failingShare.end) {
      if (run && time - run.span.endedAt >= endMs.working) this.#end(route);
      else if (run) this.#runs.set(route, { ...run, laterRequests: run.laterRequests + tally.requests });
      return;
    }
    const before = run?.span ?? {
      startedAt: time - sampleMs,
      requests: 0,
      failures: 0,
      unavailable: 0,
      repeats: 0,
    };
    const span = {
      route,
      startedAt: before.startedAt,
      endedAt: time,
      requests: before.requests + (run?.laterRequests ?? 0) + tally.requests,
      failures: before.failures + tally.failures,
      unavailable: before.unavailable + Math.max(0, tally.failures - tally.definiteFailures),
      repeats: before.repeats + Math.max(0, tally.failures - tally.distinctFailures),
      isOver: false,
    };
    this.#runs.set(route, { span, laterRequests: 0 });
  }

  /** Stray failures are not kept, so that they do not displace an outage. */
  #end(route: string): void {
    const { span } = this.#runs.get(route)!;
    this.#runs.delete(route);
    if (span.failures > 1)
      this.#ended = [{ ...span, isOver: true }, ...this.#ended].slice(0, routeHistoryLimits.spans);
  }
}

/** A held request that the proxy has turned away never reaches its backend. */
function withRejections(backend = noRequests, { failures: rejected } = noRequests): RequestTally {
  return {
    ...backend,
    requests: backend.requests + rejected,
    failures: backend.failures + rejected,
    distinctFailures: backend.distinctFailures + rejected,
  };
}

function sum(buckets: readonly Bucket[]): number {
  return buckets.reduce((total, { requests }) => total + requests, 0);
}

function perSecond(buckets: readonly Bucket[], count: number): number {
  return Number(((sum(buckets) * 1000) / (count * bucketMs)).toPrecision(3));
}
