/** The switch for the eviction of faulty hosts. */
import { operators, readsUnits, viewers } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { flag, object } from "../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../rollout/controller/api/errors.ts";
import { forwardingRoute } from "../../rollout/controller/api/forwarding.ts";
import { closed } from "../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../rollout/controller/shell/leader-commands.ts";
import type { HealthLeader } from "./shell/leader.ts";

interface HealthModules {
  readonly leader: LeaderCommands<HealthLeader>;
}

const route = routesWith<HealthModules>();
const bodyLimit = 1024;
const settings = { enabled: flag(true, "If false, faulty hosts are only reported") };

export const healthRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: [
    route("GET /argosy/v1/eviction", {
      summary: "Show whether faulty hosts are evicted",
      roles: viewers,
      permission: readsUnits,
      response: object(settings),
      handle: (_request, { leader }) => leader.call("settings"),
    }),
    route("PUT /argosy/v1/eviction", {
      summary: "Turn the eviction of faulty hosts on or off",
      roles: operators,
      bodyLimit,
      body: closed(settings, { enabled: true }),
      response: object(settings),
      event: ({ body }) => `eviction turned ${body.enabled ? "on" : "off"}`,
      handle: ({ body }, { leader }) => leader.call("configure", body),
    }),
    forwardingRoute("hosts", { bodyLimit, commands: ({ leader }: HealthModules) => leader }),
  ],
} satisfies RouteGroup<HealthModules>;
