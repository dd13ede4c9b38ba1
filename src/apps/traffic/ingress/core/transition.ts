/** The time between a change of the routes and HAProxy's reload. */
import { routeId } from "../../../spec/model/route.ts";
import type { ProxyRoute, ProxyState } from "./state.ts";

/** The IDs of the routes that are new, have changed, or have got their first certificate. */
export function pendingRoutes(wanted: ProxyState, loaded: ProxyState): string[] {
  const textsOf = ({ routes, certificates }: ProxyState): string[] => {
    const certified = new Set(certificates.flatMap(({ hosts }) => hosts));
    return routes.map(({ route }) => JSON.stringify([route, certified.has(route.host)]));
  };
  const known = new Set(textsOf(loaded));
  return textsOf(wanted).flatMap((text, index) =>
    known.has(text) ? [] : routeId(wanted.routes[index]!.route),
  );
}

/** A removed route has no targets until the reload. If the route that takes over its path has the same options, it gets those of that. */
export function inheritedRoutes(wanted: readonly ProxyRoute[], loaded: readonly ProxyRoute[]): ProxyRoute[] {
  const byId = new Map(wanted.map((each) => [routeId(each.route), each]));
  return loaded.flatMap(({ route }) => {
    if (byId.has(routeId(route)) || route.stripPrefix) return [];
    for (let { path } = route; path !== "/"; ) {
      path = path.slice(0, path.lastIndexOf("/")) || "/";
      const parent = byId.get(routeId({ ...route, path }));
      if (parent)
        return JSON.stringify({ ...route, path }) === JSON.stringify(parent.route)
          ? { ...parent, route }
          : [];
    }
    return [];
  });
}
