/**
 * The requests with which a deploy tests its routes. They enter the proxy through a Unix socket and name their replica, so they need no
 * certificate or login, no limit or hold applies to them, and no route counts them.
 */
import { type Route, routeId } from "../../../spec/model/route.ts";
import { proxyFiles } from "./names.ts";
import type { ProxyRoute, Target } from "./state.ts";

export const probeUserAgent = "argosy-release-check";
/** After this time, the proxy responds with 504. */
export const probeTimeoutMs = 10_000;
const targetsMax = 3;

/** The lines of each section, by its title. They must follow the routes' defaults, which have the source address. */
export function probeSections(directory: string): Record<string, string[]> {
  const backend = (options: string): string[] => [
    `timeout server ${probeTimeoutMs}`,
    "http-reuse never",
    "http-request set-dst req.hdr(x-argosy-address)",
    "http-request set-dst-port req.hdr(x-argosy-port)",
    "http-request del-header x-argosy- -m beg",
    `server replica 0.0.0.0:0${options}`,
  ];
  return {
    "frontend Probe": [
      `bind unix@${directory}/${proxyFiles.probeSocket} mode 600`,
      "timeout client 1m",
      "use_backend ProbeH2 if { req.hdr(x-argosy-h2c) -m found }",
      "default_backend ProbeH1",
    ],
    "backend ProbeH1": backend(""),
    "backend ProbeH2": backend(" proto h2"),
  };
}

export interface ProbeRequest {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** A visitor's GET of the route's own path, as the route's rules would forward it. */
export function probeRequest(route: Route, { address, port }: Target): ProbeRequest {
  const host = route.host.replace("*", "www");
  return {
    path: route.stripPrefix ? "/" : route.path,
    headers: {
      host,
      "user-agent": probeUserAgent,
      accept: "*/*",
      "x-forwarded-host": host,
      "x-forwarded-proto": route.http === "only" ? "http" : "https",
      // A documentation address (RFC 5737), because an application may trust a local one.
      "x-forwarded-for": "192.0.2.1",
      "x-real-ip": "192.0.2.1",
      ...(route.stripPrefix && { "x-forwarded-prefix": route.path }),
      "x-argosy-address": address,
      "x-argosy-port": `${port}`,
      ...(route.h2c && { "x-argosy-h2c": "yes" }),
    },
  };
}

/** Many sites only redirect from their root, as to a login page. Null unless the redirect leads to another page of the same replica. */
export function redirected(probe: ProbeRequest, status: number, location = ""): ProbeRequest | null {
  const { host, "x-forwarded-prefix": prefix = "" } = probe.headers;
  const url = URL.parse(location, `http://${host}${prefix}${probe.path}`);
  if (status < 300 || status > 399 || !url) return null;
  if (url.hostname !== host || !url.pathname.startsWith(prefix)) return null;
  const path = `/${url.pathname.slice(prefix.length).replace(/^\//, "")}${url.search}`;
  return path === probe.path ? null : { ...probe, path };
}

export interface Probe {
  readonly route: Route;
  /** Null if the route has no replica, so that the proxy responds with 503. */
  readonly target: Target | null;
}

/** The probes of these routes, for the newest replicas of each. */
export function probesOf(ids: readonly string[], served: readonly ProxyRoute[]): Probe[] {
  const newestFirst = (a: Target, b: Target): number => serialOf(b) - serialOf(a);
  return served
    .filter(({ route }) => route.port && ids.includes(routeId(route)))
    .flatMap(({ route, targets }): Probe[] => {
      const newest = targets.toSorted(newestFirst).slice(0, targetsMax);
      return newest.length > 0 ? newest.map((target) => ({ route, target })) : [{ route, target: null }];
    });
}

function serialOf({ unit = "" }: Target): number {
  return Number(/@(\d+)\./.exec(unit)?.[1] ?? 0);
}
