/** Groups services, routes and usage by project. A project has no record of its own. */
import type { RouteView } from "../../apps/ingress/core/views.ts";
import type { ServiceSummary } from "../../apps/services/core/views.ts";
import { projectOf } from "../../apps/spec/names.ts";
import { routeState, type State, serviceState, stateOf, worstFirst } from "./states.ts";

export interface Project {
  readonly name: string;
  /** That of the service or route that most needs attention. */
  readonly state: State;
  readonly services: readonly ServiceSummary[];
  /** Without redirects. */
  readonly routes: readonly RouteView[];
}

/** Those with problems first. */
export function projectsOf(
  services: readonly ServiceSummary[],
  routes: readonly RouteView[] = [],
): Project[] {
  const served = Map.groupBy(
    routes.filter(({ route }) => !route.redirect),
    ({ service }) => projectOf(service),
  );
  const projects = [...Map.groupBy(services, ({ name }) => projectOf(name))].map(([name, own]): Project => {
    const sorted = worstFirst(own, serviceState);
    const failing = (served.get(name) ?? []).map(routeState).filter(({ tone }) => tone === "bad");
    const worst = worstFirst([serviceState(sorted[0]!), ...failing], (state) => state)[0]!;
    const state = worst.tone === "good" ? stateOf("healthy") : worst;
    return { name, state, services: sorted, routes: worstFirst(served.get(name) ?? [], routeState) };
  });
  return worstFirst(
    projects.sort((a, b) => a.name.localeCompare(b.name)),
    ({ state }) => state,
  );
}

/** Null if no item has the figure. */
export function total<Item>(items: readonly Item[], figure: (item: Item) => number | null): number | null {
  const known = items.flatMap((item) => figure(item) ?? []);
  return known.length > 0 ? known.reduce((sum, value) => sum + value) : null;
}
