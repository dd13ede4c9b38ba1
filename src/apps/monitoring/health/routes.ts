/** The switch for the eviction of faulty hosts. */
import { operators, readsUnits, viewers } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { flag, object } from "../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../rollout/controller/api/forwarding.ts";
import { closed } from "../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../rollout/controller/shell/leader-commands.ts";
import type { HealthLeader } from "./shell/leader.ts";

interface HealthModules {
  readonly leader: LeaderCommands<HealthLeader>;
}

const route = routesWith<HealthModules, HealthLeader>();
const bodyLimit = 1024;
const settings = { enabled: flag(true, "If false, faulty hosts are only reported") };

export const healthRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: withForwarding("hosts", { bodyLimit: 2 * bodyLimit }, [
    route("GET /argosy/v1/eviction", {
      summary: "Show whether faulty hosts are evicted",
      roles: viewers,
      permission: readsUnits,
      response: object(settings),
      onLeader: (_request, health) => health.settings(),
    }),
    route("PUT /argosy/v1/eviction", {
      summary: "Turn the eviction of faulty hosts on or off",
      roles: operators,
      bodyLimit,
      body: closed(settings, { enabled: true }),
      response: object(settings),
      event: ({ body }) => `eviction turned ${body.enabled ? "on" : "off"}`,
      onLeader: ({ body }, health) => health.configure(body),
    }),
  ]),
} satisfies RouteGroup<HealthModules>;
