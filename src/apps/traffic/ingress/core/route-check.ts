/** What this host's proxy has made of the new and changed routes of a rollout. */
import type { RouteCheck } from "../../../../units/core/report.ts";
import { loginServiceOf, type Route, routeId } from "../../../spec/model/route.ts";
import type { ProxyRoute, ProxyStatus, Target } from "./state.ts";

type Result = Pick<RouteCheck, "isReached" | "problem">;

/** `connects` is asked for one replica after the other, until one accepts. */
export async function checkRoutes(
  { service, routes }: { readonly service: string; readonly routes: readonly Route[] },
  { served, status }: { readonly served: readonly ProxyRoute[]; readonly status: ProxyStatus },
  connects: (target: Target) => Promise<boolean>,
): Promise<Result> {
  for (const route of routes) {
    const id = routeId(route);
    const own = served.find((each) => routeId(each.route) === id);
    const login = route.forwardAuth && loginServiceOf(service, route.forwardAuth);
    // The service that gives up the route, or that checks its logins, may be waiting for this rollout.
    if (own && (own.service !== service || (login && !served.some((each) => each.service === login))))
      continue;
    const problem = status.routeProblems.get(id) ?? (status.isFetching ? null : status.problem);
    if (problem) return { isReached: false, problem: `cannot serve the route ${id}: ${problem}` };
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
