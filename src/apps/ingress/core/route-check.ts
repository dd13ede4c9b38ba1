/** What this host's proxy has made of the new and changed routes of a rollout. */
import type { RouteCheck } from "../../../units/core/report.ts";
import { type Route, routeId } from "../../spec/route.ts";
import type { ProxyRoute, ProxyStatus, Target } from "./state.ts";

type Result = Pick<RouteCheck, "isReached" | "problem">;

/** `connects` is asked for one replica after the other, until one accepts. */
export async function checkRoutes(
  wanted: readonly Route[],
  { served, status }: { readonly served: readonly ProxyRoute[]; readonly status: ProxyStatus },
  connects: (target: Target) => Promise<boolean>,
): Promise<Result> {
  for (const route of wanted) {
    const id = routeId(route);
    const problem = status.routeProblems.get(id) ?? status.problem;
    if (problem) return { isReached: false, problem: `cannot serve the route ${id}: ${problem}` };
    const own = served.find((each) => routeId(each.route) === id);
    // The served route also has the protection of the version that it replaces.
    const isListed = own && JSON.stringify({ ...own.route, ...route }) === JSON.stringify(own.route);
    if (!isListed || !status.program || status.pendingRoutes.includes(id)) return { isReached: false };
    if (!route.port) continue;
    const targets = own.targets.filter(({ port }) => port === route.port);
    if (targets.length === 0) return { isReached: false };
    let isOpen = false;
    for (const target of targets) isOpen ||= await connects(target);
    if (!isOpen)
      return {
        isReached: false,
        problem: `cannot connect to port ${route.port} of ${targets[0]!.unit} for the route ${id}; run agent net check`,
      };
  }
  return { isReached: true };
}
