/** The problems of routes, from the reports of the proxies. A string in place of a finding is the ID of an undecided problem. */

import { conditionOf, isGone } from "../../../../units/core/host-state.ts";
import type { RouteTraffic } from "../../../../units/core/report.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { goalOf } from "../../../rollout/controller/core/records.ts";
import { trafficReports } from "../../../rollout/controller/core/traffic/requests.ts";
import { ingressSettingsIn } from "../../../spec/model/ingress.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { deployCommand, remedy } from "../../../spec/model/remedy.ts";
import { loginServiceOf, routeId } from "../../../spec/model/route.ts";
import { addressViewOf } from "../../../traffic/ingress/address/core/observe.ts";
import type { ProxyRoute } from "../../../traffic/ingress/core/state.ts";
import { runsProxy } from "../../../traffic/ingress/core/table.ts";
import { failingShare } from "../../../traffic/ingress/core/traffic.ts";
import type { Finding } from "./findings.ts";

const failingMsMin = 20_000;
const rejectionPrefix = "route-rejected:";
const failuresMin = 3;
const holdMs = { requests: 10_000, proxy: 60_000, address: 30_000 } as const;

/** `down` has the services whose own problem explains their failing requests. */
export function* routeFindings(
  routes: readonly ProxyRoute[],
  down: ReadonlySet<string>,
  cluster: Cluster,
): Generator<Finding | string> {
  if (routes.length === 0) return;
  const { table, catalog, wallMs } = cluster;
  const machines = Array.from(table.machines.values(), ({ report }) => report.machine).filter(
    ({ id }) => !isGone(id, cluster),
  );
  const settings = ingressSettingsIn(catalog.registry.records);
  if (settings?.hosts && !machines.some((each) => runsProxy(settings, catalog.registry.metadataOf(each))))
    yield {
      id: "proxy",
      kind: "proxy-failed",
      severity: "critical",
      subject: "ingress",
      message: `no route is served, because no running host has the metadata ${settings.hosts}`,
      ...remedy(
        "agent ingress status",
        "start such a host, or serve routes on all hosts with agent ingress set --hosts=; to check that,",
      ),
      holdMs: holdMs.proxy,
    };
  const rejecting = new Map(
    machines.flatMap(({ name, ingress }) => ingress?.rejectedRoutes?.map((id) => [id, name] as const) ?? []),
  );
  const traffic = trafficByRoute(cluster);
  for (const { service, route, targets } of routes) {
    const subject = routeId(route);
    const common = {
      id: `route:${subject}`,
      kind: "route-failing",
      severity: "critical",
      subject,
      project: projectOf(service),
    } as const;
    if (rejecting.has(subject)) {
      const message = `the proxy on ${rejecting.get(subject)} cannot load the route ${subject}`;
      yield {
        ...common,
        id: rejectionPrefix + subject,
        message,
        ...remedy(deployCommand(common.project), "fix the cause that agent route list shows, and"),
        holdMs: holdMs.proxy,
      };
      continue;
    }
    if (!shouldRun(service, cluster) || down.has(service)) continue;
    const reports = traffic.get(subject) ?? [];
    const share = failedShare(reports);
    const failingMs = Math.max(0, ...reports.map((each) => each.failingMs));
    const login = route.forwardAuth && loginServiceOf(service, route.forwardAuth);
    const isLoginDown = routes.some(
      (each) =>
        each.service === login && each.route.port === route.forwardAuth?.port && each.targets.length === 0,
    );
    const missing = isLoginDown ? login : targets.length === 0 && service;
    if (share >= failingShare.start && failingMs >= failingMsMin)
      yield {
        ...common,
        message: `${share === 1 ? "all" : "many"} recent requests to ${subject} have failed${missing ? `, because ${isLoginDown ? "its login service " : ""}${missing} has no healthy replica` : " with a server error or got no response"}`,
        ...(missing
          ? remedy(
              `agent service restart ${missing}`,
              `fix the cause that agent service status ${missing} shows, and`,
            )
          : remedy(deployCommand(common.project), `fix the cause that agent logs ${service} shows, and`)),
        since: wallMs - failingMs,
        holdMs: holdMs.requests,
      };
    else if (share >= failingShare.end) yield common.id;
  }
}

/** True for a route that a proxy could not load. That ends without requests. */
export function isRejection({ id, command }: Pick<Finding, "id" | "command">): boolean {
  // In old records it has the ID of a route with failing requests.
  return id.startsWith(rejectionPrefix) || command === "agent route list";
}

/** The IDs of the routes that are not seen to work. Repeats count here, because one success does not end the outage of a single client. */
export function unprovenRoutes(routes: readonly ProxyRoute[], cluster: Cluster): Set<string> {
  const { table } = cluster;
  const traffic = trafficByRoute(cluster);
  // The successes of the other hosts may be older than the failures of one that has just fallen silent.
  const unreported = new Set(
    [...table.machines]
      .filter(([machine]) => conditionOf(machine, cluster) === "suspect")
      .flatMap(([, { report }]) => report.machine.ingress?.traffic?.routes.map(({ id }) => id) ?? []),
  );
  const works = (id: string): boolean => {
    const reports = traffic.get(id) ?? [];
    return !unreported.has(id) && total(reports, "failures") < total(reports, "requests") * failingShare.end;
  };
  const served = routes.filter(({ service, route }) => !route.redirect && shouldRun(service, cluster));
  return new Set(served.map(({ route }) => routeId(route)).filter((id) => !works(id)));
}

function shouldRun(service: string, { catalog }: Cluster): boolean {
  const state = catalog.state(service);
  return Boolean(state && goalOf(state)?.replicas);
}

function trafficByRoute(cluster: Cluster): Map<string, RouteTraffic[]> {
  return Map.groupBy(
    [...trafficReports(cluster)].flatMap((report) => report.routes),
    ({ id }) => id,
  );
}

function total(reports: readonly RouteTraffic[], field: "requests" | "failures" | "repeats"): number {
  return reports.reduce((sum, each) => sum + each[field], 0);
}

export function* addressFindings(cluster: Cluster): Generator<Finding | string> {
  const view = addressViewOf(cluster);
  if (view?.state === "pending") yield "address";
  if (!view?.problem) return;
  yield {
    id: "address",
    kind: "address-failed",
    severity: "critical",
    subject: view.address ?? "ingress",
    message: view.problem,
    ...remedy(
      "agent ingress status",
      "this ends by itself after the repair, or if you give up the address with agent ingress set --address=; for the cause,",
    ),
    holdMs: holdMs.address,
  };
}

/** While other requests succeed, a client that repeats a broken URL counts once. */
function failedShare(reports: readonly RouteTraffic[]): number {
  const successes = total(reports, "requests") - total(reports, "failures");
  const failures = total(reports, "failures") - (successes > 0 ? total(reports, "repeats") : 0);
  return failures < failuresMin ? 0 : failures / (failures + successes);
}
