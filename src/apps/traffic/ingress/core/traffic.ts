/** The recent requests of one host's proxy, as it reports them to the leader. */
import {
  type ReplicaCounts,
  type RequestCounts,
  type RouteTraffic,
  replicaTrafficWindowMs,
  type TrafficReport,
} from "../../../../units/core/report.ts";
import { reportLimits } from "../../../../units/core/report-validation.ts";
import { routeId } from "../../../spec/model/route.ts";
import { backendName, serverName } from "./names.ts";
import type { ProxyRoute, RequestTally, Tallies } from "./state.ts";

interface Sample extends RequestTally {
  readonly at: number;
}

interface ReplicaSample extends ReplicaCounts {
  readonly at: number;
}

interface RouteHistory {
  samples: Sample[];
  /** The replicas at the latest failure. */
  suspects: readonly (string | undefined)[];
  /** The suspects are gone. Their samples are not reported, and count again only if the next requests fail too. */
  isReplaced?: boolean;
  /** When a request last had a result or was waiting for one. */
  activeAt: number;
}

/** A route with little traffic keeps older samples, so that it has enough of them. */
const routeWindow = { ms: 40_000, samplesMin: 3 } as const;
/** Short, so that a rollout compares old and new replicas over the same time. */
const replicaWindow = { ms: 5000, requestsMin: 10 } as const;
/** Failures expire after three times the usual pause between requests, within these limits. */
const silenceMs = { min: 60_000, max: 660_000 } as const;
const activeMs = 7000;
const recovery = { ms: 10_000, successes: 3 } as const;
/** The shares of failed requests at which a route starts and stops failing. */
export const failingShare = { start: 1 / 2, end: 1 / 4 } as const;

export class TrafficLog {
  readonly #replicas = new Map<string, { readonly service: string; samples: ReplicaSample[] }>();
  #routes = new Map<string, RouteHistory>();

  /** `added` has the requests since the previous call. Undefined if there is nothing to report. */
  update(added: Tallies, routes: readonly ProxyRoute[], now: number): TrafficReport | undefined {
    if (added.size + this.#routes.size + this.#replicas.size === 0) return undefined;
    const earlier = this.#routes;
    this.#routes = new Map();
    for (const each of routes) {
      const id = routeId(each.route);
      const tally = added.get(backendName(each.route));
      if (!tally && !earlier.has(id)) continue;
      const history = earlier.get(id) ?? { samples: [], suspects: [], activeAt: now };
      if (tally) history.activeAt = now;
      advance(history, tally?.requests ? tally : undefined, each, now);
      if (history.samples.length > 0) this.#routes.set(id, history);
    }
    this.#updateReplicas(added, routes, now);
    return this.#routes.size + this.#replicas.size > 0 ? this.#report(now) : undefined;
  }

  #updateReplicas(added: Tallies, routes: readonly ProxyRoute[], now: number): void {
    for (const { service, route, targets } of added.size > 0 ? routes : []) {
      const backend = backendName(route);
      for (const target of targets) {
        const tally = added.get(`${backend}/${serverName(target, route)}`);
        if (!tally || !target.unit) continue;
        const history = this.#replicas.get(target.unit) ?? { service, samples: [] };
        history.samples.push({ ...replicaCounts(tally, added.get(backend)), at: now });
        this.#replicas.set(target.unit, history);
      }
    }
    for (const [unit, history] of this.#replicas) {
      history.samples = latest(history.samples, now);
      if (history.samples.length === 0) this.#replicas.delete(unit);
    }
  }

  /** Beyond the limit, routes and services without failures are left out first. */
  #report(now: number): TrafficReport {
    const replicas = Array.from(this.#replicas, ([unit, { service, samples }]) => ({
      unit,
      service,
      ...sum(samples),
      unavailable: samples.reduce((total, each) => total + each.unavailable, 0),
      repeats: samples.reduce((total, each) => total + each.repeats, 0),
    }));
    const failing = new Set(replicas.flatMap(({ service, failures }) => (failures > 0 ? service : [])));
    return {
      replicas: replicas
        .sort((a, b) => Number(failing.has(b.service)) - Number(failing.has(a.service)))
        .slice(0, reportLimits.trafficEntries)
        .map(({ service: _service, ...entry }) => entry),
      routes: [...this.#routes]
        .map(([id, history]) => routeTraffic(id, history, now))
        .sort((a, b) => b.failures - a.failures)
        .slice(0, reportLimits.trafficEntries),
    };
  }
}

/** The kinds of failures are known only by backend, and each replica may have had all of them. */
function replicaCounts(
  { requests, failures }: RequestCounts,
  backend: RequestTally | undefined,
): ReplicaCounts {
  const repeats = backend ? Math.max(0, backend.failures - backend.distinctFailures) : 0;
  return {
    requests,
    failures,
    unavailable: Math.max(0, failures - (backend?.definiteFailures ?? 0)),
    repeats: Math.min(failures, repeats),
  };
}

function latest(samples: readonly ReplicaSample[], now: number): ReplicaSample[] {
  const kept = samples.filter(({ at }) => now - at < replicaTrafficWindowMs);
  while (sum(kept.slice(1)).requests >= replicaWindow.requestsMin && now - kept[0]!.at >= replicaWindow.ms)
    kept.shift();
  return kept;
}

/** True if a replica has failed one of its first requests. A rollout needs to know that before the replica is stable. */
export function hasNewFailure(before: TrafficReport | undefined, after: TrafficReport | undefined): boolean {
  const known = new Set(before?.replicas.map(({ unit }) => unit));
  return after?.replicas.some(({ unit, failures }) => failures > 0 && !known.has(unit)) ?? false;
}

function advance(
  history: RouteHistory,
  tally: RequestTally | undefined,
  { targets }: ProxyRoute,
  now: number,
): void {
  const { samples } = history;
  const last = samples.findLastIndex(({ failures }) => failures > 0);
  history.isReplaced = false;
  if (last >= 0) {
    const isReplaced = targets.length > 0 && !targets.some(({ unit }) => history.suspects.includes(unit));
    const hasRecovered =
      now - samples[last]!.at >= recovery.ms && sum(samples.slice(last + 1)).requests >= recovery.successes;
    // Other failures may be the proxy's own responses from before the new replicas were ready.
    const failsAgain = tally && tally.failures === tally.requests && tally.definiteFailures > 0;
    if (hasRecovered || (isReplaced && tally && !failsAgain)) samples.splice(0, last + 1);
    else history.isReplaced = isReplaced && !tally;
  }
  if (tally) samples.push({ ...tally, at: now });
  if (tally?.failures) history.suspects = targets.map(({ unit }) => unit);
  while (tally && samples.length > routeWindow.samplesMin && now - samples[1]!.at >= routeWindow.ms)
    samples.shift();
  if (samples.length > 0 && now - samples.at(-1)!.at > lifetimeMs(samples)) history.samples = [];
}

function lifetimeMs(samples: readonly Sample[]): number {
  if (samples.at(-1)!.failures === 0) return silenceMs.min;
  if (samples.length < routeWindow.samplesMin) return silenceMs.max;
  const pauseMs = (samples.at(-1)!.at - samples[0]!.at) / (samples.length - 1);
  return Math.min(silenceMs.max, Math.max(silenceMs.min, 3 * pauseMs));
}

function routeTraffic(id: string, history: RouteHistory, now: number): RouteTraffic {
  const samples = history.isReplaced ? [] : history.samples;
  const counts = sum(samples);
  const distinct = samples.reduce((total, each) => total + each.distinctFailures, 0);
  const failing = samples.filter(({ requests, failures }) => failures >= requests * failingShare.end);
  const spanMs = (failing.at(-1)?.at ?? 0) - (failing[0]?.at ?? 0);
  // Without the longest pause, so that one old failure does not make a short burst look long.
  const pauseMs = Math.max(0, ...failing.slice(1).map(({ at }, index) => at - failing[index]!.at));
  return {
    id,
    ...counts,
    repeats: Math.max(0, counts.failures - distinct),
    failingMs: Math.floor(spanMs - pauseMs),
    ...(now - history.activeAt < activeMs && { isActive: true }),
  };
}

function sum(samples: readonly RequestCounts[]): RequestCounts {
  return {
    requests: samples.reduce((total, { requests }) => total + requests, 0),
    failures: samples.reduce((total, { failures }) => total + failures, 0),
  };
}
