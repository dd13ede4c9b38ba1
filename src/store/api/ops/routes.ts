/** The declarations of the monitoring routes. plugin.ts registers them, because they respond to other methods as etcd does. */
import { admins, everyone, nobody, viewers } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { flag, list, object, optional, text, where } from "../../../host/routes/schema/schema.ts";

const route = routesWith<never>();
const open = { roles: [...everyone, "service"], onWorker: "local", permission: "none" } as const;
const exclude = optional(text("NOSPACE", "An alarm or check to ignore. May be repeated."));
const probe = {
  ...open,
  anonymous: true,
  query: { exclude, verbose: optional(text("", "If present, list each check")) },
  response: text("ok\n"),
  responseType: "text/plain",
  errors: { 503: "A check failed; the body names it" },
} as const;

const routes = [
  route("GET /health", {
    summary: "Check that the member has a leader and no alarm",
    ...probe,
    query: { exclude, serializable: optional(flag(true, "Check only this member, without a quorum")) },
    response: text('{"health":"true","reason":""}', "JSON, sent as text as in etcd"),
  }),
  route("GET /livez", { summary: "Check that the process needs no restart", ...probe }),
  route("GET /livez/serializable_read", { summary: "Check liveness with a local read", ...probe }),
  route("GET /readyz", { summary: "Check that the member can serve requests", ...probe }),
  route("GET /readyz/data_corruption", { summary: "Check that there is no corruption alarm", ...probe }),
  route("GET /readyz/serializable_read", { summary: "Check readiness with a local read", ...probe }),
  route("GET /readyz/linearizable_read", {
    summary: "Check readiness with a read through the leader",
    ...probe,
  }),
  route("GET /readyz/non_learner", { summary: "Check that the member is not a learner", ...probe }),
  route("GET /version", {
    summary: "Get the etcd version that the agent reports",
    ...open,
    response: object({ etcdserver: text("3.5.36"), etcdcluster: text("3.5.0") }),
  }),
  route("GET /metrics", {
    summary: "Get Prometheus metrics",
    ...open,
    roles: [...viewers, "metrics"],
    dashboard: {},
    response: text("# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n"),
    responseType: "text/plain",
  }),
  route("GET /debug/vars", {
    summary: "Get the command line and Raft status",
    ...open,
    roles: admins,
    response: where(object({ cmdline: list(text("agent")) }), { additionalProperties: true }),
  }),
];

export const monitoringRoutes = {
  tag: "Monitoring",
  routes,
  otherRoutes: (_method, url) =>
    routes.some(({ key }) => key === `GET ${url}`) ? { ...open, roles: nobody } : undefined,
} satisfies RouteGroup;
