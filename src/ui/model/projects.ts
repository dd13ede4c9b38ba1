/** Groups services and routes by project. */

import { healthOf, type ProjectSummary, type Survival } from "../../apps/deploy/projects/core/status.ts";
import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import { projectOf } from "../../apps/spec/model/names.ts";
import type { RouteView } from "../../apps/traffic/ingress/core/views.ts";
import { routeState, type State, serviceState, stateOf, worstFirst } from "./states.ts";

export interface Project {
  readonly name: string;
  readonly state: State;
  readonly survival: Survival | undefined;
  readonly services: readonly ServiceSummary[];
  /** Without redirects. */
  readonly routes: readonly RouteView[];
}

/** Those with problems first. `summaries` is undefined until the leader has sent them. */
export function projectsOf(
  services: readonly ServiceSummary[],
  summaries: readonly ProjectSummary[] | undefined,
  routes: readonly RouteView[] = [],
): Project[] {
  const served = Map.groupBy(
    routes.filter(({ route }) => !route.redirect),
    ({ service }) => projectOf(service),
  );
  const projects = [...Map.groupBy(services, ({ name }) => projectOf(name))].map(([name, own]): Project => {
    const summary = summaries?.find((each) => each.name === name);
    // The two lists are loaded at different times, and a project's state must agree with those of its services.
    const sorted = worstFirst(summary?.services ?? own, serviceState);
    const state = stateOf((summary ?? healthOf(own)).health);
    return {
      name,
      state,
      survival: summary?.survival,
      services: sorted,
      routes: worstFirst(served.get(name) ?? [], routeState),
    };
  });
  return worstFirst(
    projects.sort((a, b) => a.name.localeCompare(b.name)),
    ({ state }) => state,
  );
}
