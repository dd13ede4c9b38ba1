/** The route of `agent net explain SERVICE:PORT`. */
import { viewers } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { flag, list, optional, text, view } from "../../../host/routes/schema/schema.ts";
import type { NetworkSource } from "../../../network/api/network.ts";
import { step } from "../../../network/api/schemas.ts";
import type { ServiceExplanation } from "./core/explain.ts";
import type { BalancerOfAgent } from "./shell/open.ts";

interface Modules {
  readonly balancer: Pick<BalancerOfAgent, "explain">;
  readonly network: NetworkSource;
}

const route = routesWith<Modules>();

export const balancerRoutes = {
  tag: "Services",
  routes: [
    route("GET /argosy/v1/network/explain-service", {
      summary: "Explain the path from this host to a service",
      roles: viewers,
      onWorker: "local",
      permission: { read: ["units", "network"] },
      query: {
        destination: text("web:8080", "SERVICE[:PORT], VIRTUAL-IP[:PORT] or HOST:PORT"),
        from: optional(text("web", "The service that connects. Default: this host")),
      },
      parsedByHandler: true,
      response: view<ServiceExplanation>("ServicePath", {
        destination: text("web:8080"),
        service: text("web"),
        steps: list(step),
        arrives: flag(true),
        advice: text("the path is complete"),
      }),
      errors: { 400: "The destination is not a service", 409: "This host has no subnet" },
      handle: ({ query }, { balancer, network }) =>
        balancer.explain(String(query.destination ?? ""), network, String(query.from ?? "")),
    }),
  ],
} satisfies RouteGroup<Modules>;
