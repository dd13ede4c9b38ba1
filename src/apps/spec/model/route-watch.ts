/** The routes that a deploy must keep working. Hosts request them and the leader decides, so both read this record. */
import { jsonOrNull } from "../../../base/json.ts";
import type { RequestCounts, WatchStep } from "../../../units/core/report.ts";

/** One service of the deploy has it in its rollout, until the routes have passed. See docs/internals/format-services.md. */
export interface RouteWatch {
  readonly step: WatchStep;
  /** The machines that send the probes. Empty if none can. */
  readonly machines: readonly string[];
  readonly routes: readonly WatchedRoute[];
  /** By service, the recent requests of its visitors when the deploy began. */
  readonly traffic: Readonly<Record<string, RequestCounts>>;
}

export interface WatchedRoute {
  readonly id: string;
  /** What it answered in the step `before`. Routes that failed then are no longer listed. */
  readonly status?: number;
}

/** A record that was edited by hand must not stop the agent. */
export function isRouteWatch(value: unknown): value is RouteWatch {
  const { machines, routes, traffic } = (value ?? {}) as Partial<RouteWatch>;
  if (!Array.isArray(machines) || !Array.isArray(routes) || !traffic) return false;
  return routes.every(Boolean) && Object.values(traffic).every(Boolean);
}

export interface ActiveWatch extends RouteWatch {
  /** The ID of the rollout. */
  readonly rollout: string;
}

/** The watch in a service's stored state, while its rollout may still succeed. */
export function activeWatchIn(record: string | undefined): ActiveWatch | undefined {
  if (!record?.includes('"watch"')) return undefined;
  const state = jsonOrNull(record) as { rollout?: { id: string; phase: string; watch?: unknown } } | null;
  const { id = "", phase = "", watch } = state?.rollout ?? {};
  const isActive = ["waiting", "rolling", "ready"].includes(phase);
  return isActive && isRouteWatch(watch) ? { ...watch, rollout: id } : undefined;
}
