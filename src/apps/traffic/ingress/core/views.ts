/** Routes and proxies as the API and the commands show them. */
import { printable } from "../../../../base/printable.ts";
import { type Route, routeId, routeLimits, routeUrl } from "../../../spec/model/route.ts";
import type { CertificateView } from "../../certificates/core/views.ts";
import type { ImageStatus, ProxyRoute, RouteCounts } from "./state.ts";

/** `pending` waits for a proxy or its first certificate. `down` has no healthy replica. `failed` needs the operator. */
export const routeStates = ["ready", "pending", "down", "failed"] as const;
/** `unknown`: the host did not respond. */
export const proxyStates = ["serving", "starting", "failed", "unknown"] as const;

/** The counts are the sums over all proxies. */
export interface RouteView extends RouteCounts {
  readonly id: string;
  readonly url: string;
  readonly service: string;
  readonly route: Route;
  readonly state: (typeof routeStates)[number];
  /** Why it is not ready, or why its certificate is not renewed. Null if its service is scaled to 0. */
  readonly problem: string | null;
  readonly healthyReplicas: number;
  /** Null for plain HTTP. */
  readonly certificate: CertificateView | null;
}

export interface ProxyView {
  readonly host: string;
  readonly state: (typeof proxyStates)[number];
  readonly program: string | null;
  readonly version?: string;
  readonly refreshedAt?: number;
  readonly evicted?: boolean;
  readonly problem: string | null;
}

/** `pending`: it is moving, or its holder's agent is restarting. */
export const addressStates = ["ready", "pending", "failed"] as const;

export interface AddressView {
  /** Null if only an address command is set. */
  readonly address: string | null;
  readonly holder: string | null;
  readonly state: (typeof addressStates)[number];
  readonly healthyHosts: readonly string[];
  readonly problem: string | null;
}

/** One host's findings about a proposed ingress address. */
export interface AddressCheck {
  readonly isInSubnet: boolean;
  /** Completes a sentence that starts with the address. */
  readonly problem: string | null;
}

/** GET /routes. `proxies` has the hosts that should run one, and is empty without routes. */
export interface RouteList {
  readonly routes: readonly RouteView[];
  readonly proxies: readonly ProxyView[];
  readonly address?: AddressView;
}

/** A host's response to the leader. */
export interface HostStatus extends ImageStatus {
  readonly version?: string | null;
  readonly program: string | null;
  readonly problem: string | null;
  readonly routeProblems: readonly (readonly [id: string, problem: string])[];
  readonly pendingRoutes?: readonly string[];
  /** Why it cannot hold responses for a standby. Its routes are current, so it can hold the ingress address. */
  readonly gateProblem?: string;
  readonly addressCheck?: AddressCheck;
  /** Without the routes that have had no request. */
  readonly counts: readonly (readonly [id: string, RouteCounts])[];
}

export interface ProxyHost {
  readonly name: string;
  readonly isEvicted?: boolean;
  /** A string says why there is none. */
  readonly status: HostStatus | string;
}

export interface RouteHealth {
  /** By route ID, the problems that `agent status` lists. */
  readonly failing: ReadonlyMap<string, string>;
  /** Whether the service is scaled to 0. */
  isStopped(service: string): boolean;
}

const textMax = 500;
const noCounts: RouteCounts = { requests: 0, clientErrors: 0, serverErrors: 0, latencyMs: 0 };

/** Reduces what another host sent to bounded, printable values. */
export function readHostStatus(json: unknown): HostStatus {
  const given = (json ?? {}) as Record<keyof HostStatus, unknown>;
  const line = (text: unknown): string | null =>
    typeof text === "string" ? printable(text.slice(0, textMax)) : null;
  const amount = (value: unknown): number =>
    typeof value === "number" && value > 0 ? Math.min(value, Number.MAX_SAFE_INTEGER) : 0;
  const entries = (list: unknown): [string, unknown][] =>
    (Array.isArray(list) ? list : []).slice(0, routeLimits.perCluster).filter(Array.isArray) as [
      string,
      unknown,
    ][];
  const countsOf = (counts: Partial<RouteCounts> | null | undefined): RouteCounts => ({
    requests: amount(counts?.requests),
    clientErrors: amount(counts?.clientErrors),
    serverErrors: amount(counts?.serverErrors),
    latencyMs: amount(counts?.latencyMs),
  });
  return {
    program: line(given.program),
    problem: line(given.problem),
    ...(typeof given.version === "string" && { version: line(given.version) }),
    ...(typeof given.refreshedAt === "number" && { refreshedAt: amount(given.refreshedAt) }),
    ...(typeof given.imageProblem === "string" && { imageProblem: line(given.imageProblem)! }),
    ...(typeof given.gateProblem === "string" && { gateProblem: line(given.gateProblem)! }),
    routeProblems: entries(given.routeProblems).map(([id, problem]) => [id, line(problem) ?? ""]),
    ...(Array.isArray(given.pendingRoutes) && {
      pendingRoutes: given.pendingRoutes
        .slice(0, routeLimits.perCluster)
        .filter((id) => typeof id === "string"),
    }),
    counts: entries(given.counts).map(([id, counts]) => [id, countsOf(counts as RouteCounts)]),
  };
}

export function routeListOf(
  routes: readonly ProxyRoute[],
  hosts: readonly ProxyHost[],
  certificateOf: (host: string) => CertificateView,
  health?: RouteHealth,
): RouteList {
  const proxies = hosts.map((host) => ({ ...proxyViewOf(host), ...(host.isEvicted && { evicted: true }) }));
  const counts = new Map<string, RouteCounts>();
  const problems = new Map<string, [RouteView["state"], string]>();
  for (const { name, status } of hosts) {
    if (typeof status === "string") continue;
    for (const [id, each] of status.counts) counts.set(id, sum(counts.get(id) ?? noCounts, each));
    for (const [id, problem] of status.routeProblems) problems.set(id, ["failed", `${name}: ${problem}`]);
    for (const id of (status.program && status.pendingRoutes) || [])
      if (!problems.has(id)) problems.set(id, ["pending", `the proxy on ${name} has not loaded it yet`]);
  }
  const views = routes.map(
    ({ service, route: { usersVersion: _version, gate: _gate, ...route }, targets }): RouteView => {
      const id = routeId(route);
      const certificate = route.http === "only" ? null : certificateOf(route.host);
      const view = { id, url: routeUrl(route), service, route, healthyReplicas: targets.length, certificate };
      const [state, problem] = stateOf(view, problems.get(id), proxies, health);
      return { ...view, state, problem, ...(counts.get(id) ?? noCounts) };
    },
  );
  return { routes: views, proxies };
}

function proxyViewOf({ name: host, status }: ProxyHost): ProxyView {
  if (typeof status === "string") return { host, state: "unknown", program: null, problem: status };
  const { program, version, refreshedAt, problem, gateProblem, imageProblem = null } = status;
  return {
    host,
    state: problem ? "failed" : program ? "serving" : "starting",
    program,
    ...(version && { version }),
    ...(refreshedAt !== undefined && { refreshedAt }),
    problem: problem ?? gateProblem ?? imageProblem,
  };
}

/** The name of an image has no space. */
export function runsPackage({ program }: ProxyView): boolean {
  return program?.startsWith("haproxy ") ?? false;
}

/** How far a proxy is with the refresh of its image at `refreshedAt`. */
export function refreshProgress(
  proxy: ProxyView,
  refreshedAt: number,
): "done" | "pending" | "failed" | "unsupported" {
  if (runsPackage(proxy)) return "done";
  if (proxy.program === null) return proxy.state === "starting" ? "pending" : "failed";
  if (proxy.refreshedAt === undefined) return "unsupported";
  if (proxy.refreshedAt < refreshedAt) return "pending";
  return proxy.problem ? "failed" : "done";
}

function stateOf(
  {
    service,
    route,
    healthyReplicas,
    certificate,
  }: Pick<RouteView, "service" | "route" | "healthyReplicas" | "certificate">,
  proxyProblem: [RouteView["state"], string] | undefined,
  proxies: readonly ProxyView[],
  health: RouteHealth | undefined,
): [RouteView["state"], string | null] {
  if (proxies.length === 0)
    return ["failed", "no host has the metadata to run the proxy; see agent ingress status"];
  // A deploy waits for this state, and so for the repair of a stuck proxy.
  if (proxyProblem?.[0] === "pending") return proxyProblem;
  if (!proxies.some(({ state }) => state === "serving")) {
    if (proxies.some(({ state }) => state === "starting")) return ["pending", "the proxy is starting"];
    return ["failed", `${proxies[0]!.host}: ${proxies[0]!.problem}`];
  }
  if (proxyProblem?.[0] === "failed") return proxyProblem;
  if (certificate?.state === "pending") return ["pending", "its certificate is being ordered"];
  if (certificate && certificate.state !== "valid")
    return ["failed", certificate.error ?? "its certificate has expired"];
  if (route.port && healthyReplicas === 0)
    return [
      "down",
      health?.isStopped(service) ? null : `no replica is healthy; see agent service status ${service}`,
    ];
  const failure = health?.failing.get(routeId(route));
  return failure ? ["failed", failure] : ["ready", certificate?.error ?? null];
}

function sum(one: RouteCounts, other: RouteCounts): RouteCounts {
  const requests = one.requests + other.requests;
  return {
    requests,
    clientErrors: one.clientErrors + other.clientErrors,
    serverErrors: one.serverErrors + other.serverErrors,
    latencyMs: (one.latencyMs * one.requests + other.latencyMs * other.requests) / (requests || 1),
  };
}
