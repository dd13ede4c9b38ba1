/** The API of HTTP routes, and of the settings of the ingress. */
import type { FastifyRequest } from "fastify";
import {
  admins,
  hosts,
  projectViewers,
  readsUnits,
  unlessFromHost,
  viewers,
} from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import {
  choice,
  flag,
  integer,
  list,
  nullable,
  number,
  optional,
  type Schema,
  text,
  undescribed,
  view,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import { closed } from "../../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { hasProject } from "../../../spec/model/grant.ts";
import { type IngressSettings, ingressSettingsSchema } from "../../../spec/model/ingress.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { type Route, route as routeField } from "../../../spec/model/route.ts";
import { certificateSchema } from "../../certificates/api/routes.ts";
import type { AddressView, HostStatus, ProxyView, RouteList, RouteView } from "../core/views.ts";
import { addressStates, proxyStates, routeStates } from "../core/views.ts";
import type { IngressOperations } from "../shell/operations.ts";

export interface IngressRoutesModules {
  readonly leader: LeaderCommands<IngressOperations>;
  readonly hostStatus: (address?: string) => Promise<HostStatus>;
  /** In base64. */
  readonly deliver: (request: FastifyRequest) => Promise<(string | null)[]>;
}

const route = routesWith<IngressRoutesModules, IngressOperations>();
const bodyLimit = 128 * 1024;
const reading = { roles: viewers, permission: readsUnits };

const settings: Schema<IngressSettings> = { title: "IngressSettings", ...ingressSettingsSchema };
const changes: Schema<object> = {
  type: "object",
  description: "Fields of IngressSettings. Null restores a default.",
};
const problem = nullable(text("no replica is healthy"));

const routeList = view<RouteList>("RouteList", {
  routes: list(
    view<RouteView>("RouteStatus", {
      id: text("shop.example.com/api"),
      url: text("https://shop.example.com/api"),
      service: text("web"),
      route: routeField.definition.schema("stored") as Schema<Route>,
      state: choice(...routeStates),
      problem,
      healthyReplicas: integer(3),
      certificate: nullable(certificateSchema),
      requests: integer(1200, "The sum over all proxies, since each started"),
      clientErrors: integer(4, "Responses with status 4xx"),
      serverErrors: integer(0, "Responses with status 5xx"),
      latencyMs: number(12, "The mean time until the headers of the recent responses"),
    }),
  ),
  proxies: list(
    view<ProxyView>("Proxy", {
      host: text("h1"),
      state: choice(...proxyStates),
      program: nullable(text("haproxy 2.6.12")),
      version: optional(text("2.6.12", "Of the running HAProxy")),
      refreshedAt: optional(integer(0, "Of the last refresh of its image that the host has tried, or 0")),
      evicted: optional(flag(true, "Its host is faulty and evicted")),
      problem,
    }),
  ),
  address: optional(
    view<AddressView>("IngressAddress", {
      address: nullable(text("10.0.0.100", "Null if only an address command is set")),
      holder: nullable(text("h1")),
      state: choice(...addressStates),
      healthyHosts: list(text("h1")),
      problem: nullable(text("no host can serve 10.0.0.100")),
    }),
  ),
});

export const ingressRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: withForwarding("routes", { bodyLimit: 2 * bodyLimit }, [
    route("GET /argosy/v1/routes", {
      summary: "List the HTTP routes and the proxies that serve them",
      ...reading,
      roles: projectViewers,
      dashboard: { fields: ["services"] },
      query: {
        services: optional(text("web.shop,api.shop", "Only those of these services, by their full names")),
      },
      response: routeList,
      async onLeader({ query, grant }, ingress) {
        const list = await ingress.list(query.services?.split(","));
        if (!grant) return list;
        return {
          routes: list.routes.filter(({ service }) => hasProject(grant, projectOf(service))),
          // A proxy's problem may quote any route.
          proxies: list.proxies.map((proxy) => ({ ...proxy, problem: null })),
        };
      },
    }),
    route("GET /argosy/v1/ingress", {
      summary: "Get the settings of the proxies and of ACME",
      ...reading,
      response: settings,
      onLeader: (_request, ingress) => ingress.settings(),
    }),
    route("PUT /argosy/v1/ingress", {
      summary: "Change the settings of the proxies and of ACME",
      roles: admins,
      bodyLimit,
      body: closed(
        { changes, reset: optional(flag(false, "Restore the defaults of all other settings")) },
        { changes: { acmeEmail: "ops@example.com" } },
      ),
      response: settings,
      event: () => "ingress settings changed",
      effect: "idempotent",
      onLeader: ({ body }, ingress) => ingress.configure(body.changes, body.reset === true),
    }),
    route("GET /argosy/v1/host-proxy", {
      summary: "Get the state of one host's proxy",
      internal: true,
      roles: admins,
      onWorker: "server",
      permission: "agent",
      query: { address: optional(text("10.0.0.100", "Also check whether this address is in use")) },
      response: undescribed<HostStatus>(),
      handle: ({ query }, { hostStatus }) => hostStatus(query.address),
    }),
    route("POST /argosy/v1/self/proxy-secrets", {
      summary: "Get secrets for the proxy of the calling host",
      internal: true,
      roles: hosts,
      audit: unlessFromHost,
      bodyLimit,
      parsedByHandler: true,
      response: undescribed<{ values: (string | null)[] }>(),
      handle: async (request, { deliver }) => ({ values: await deliver(request) }),
    }),
  ]),
} satisfies RouteGroup<IngressRoutesModules>;
