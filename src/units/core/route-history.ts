/** What a proxy remembers of its routes for the leader's record of outages (apps/monitoring/alerts/core/route-outages.ts). */
import { isObject } from "../../base/json.ts";

export const routeHistoryLimits = { rates: 256, spans: 32 } as const;

export interface RouteRate {
  readonly route: string;
  /** Requests per second over the last minutes, and over the last seconds. */
  readonly usual: number;
  readonly recent: number;
}

/** The requests from the first failure of a run to its last. Times are those of the host's clock. */
export interface FailureSpan {
  readonly route: string;
  readonly startedAt: number;
  readonly endedAt: number;
  readonly requests: number;
  readonly failures: number;
  /** The failures without a response, or with the status 502, 503 or 504. */
  readonly unavailable: number;
  /** See RouteTraffic.repeats. */
  readonly repeats: number;
  readonly isOver: boolean;
}

export interface RouteHistory {
  readonly rates: readonly RouteRate[];
  readonly spans: readonly FailureSpan[];
}

/** Drops what is malformed, because a host whose reports are rejected loses its units. `line` limits and escapes a text. */
export function validRouteHistory(given: RouteHistory, line: (text: string) => string): RouteHistory {
  const entries = <Entry extends { route: string }>(list: readonly Entry[], max: number): Entry[] =>
    Array.isArray(list)
      ? list.slice(0, max).filter((each) => isObject(each) && typeof each.route === "string")
      : [];
  const amount = (value: unknown, max = 1e9): number =>
    typeof value === "number" && value > 0 ? Math.min(value, max) : 0;
  return {
    rates: entries(given.rates, routeHistoryLimits.rates).map((each) => ({
      route: line(each.route),
      usual: amount(each.usual),
      recent: amount(each.recent),
    })),
    spans: entries(given.spans, routeHistoryLimits.spans).map((each) => ({
      route: line(each.route),
      startedAt: amount(each.startedAt, 9e12),
      endedAt: amount(each.endedAt, 9e12),
      requests: amount(each.requests),
      failures: amount(each.failures),
      unavailable: amount(each.unavailable),
      repeats: amount(each.repeats),
      isOver: each.isOver === true,
    })),
  };
}
