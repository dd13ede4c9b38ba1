/** The routes that reboot hosts. */
import { operators } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { flag, list, nullable, object, optional, text, time } from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import { closed } from "../../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { operationId } from "../../../rollout/operations/api/schemas.ts";
import type { Reboots } from "../shell/reboots.ts";
import { rebootCommands } from "./commands.ts";

interface Modules {
  readonly leader: LeaderCommands<Reboots>;
}

const route = routesWith<Modules, Reboots>();

export const rebootRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: withForwarding("reboots", { bodyLimit: 131_072, commands: rebootCommands }, [
    route("POST /argosy/v1/reboots", {
      summary: "Start draining and rebooting machines, one at a time",
      roles: operators,
      bodyLimit: 65_536,
      body: closed(
        { machines: list(text("3f2a9c1e5b7d4a60b8c2d4e6f8091a2b")), dryRun: optional(flag(false)) },
        { machines: [] },
      ),
      response: object({
        operation: nullable(operationId),
        outages: list(text("wiki will be down while h3 reboots")),
        emptied: optional(list(text("cache.shop@1.service on h3 will come back empty: it has no volume"))),
      }),
      event: ({ body }) => (body.dryRun ? [] : "reboot started"),
      onLeader: ({ body, user }, reboots) =>
        reboots.reboot([...new Set(body.machines)], body.dryRun === true, user),
    }),
    route("POST /argosy/v1/reboot-window", {
      summary: "Read or set the time at which hosts that need a reboot get one",
      roles: operators,
      bodyLimit: 1024,
      body: closed({ schedule: optional(text("Sun 03:00", "An empty text removes the window")) }, {}),
      response: object({ schedule: nullable(text("Sun 03:00")), next: nullable(time) }),
      event: ({ body }) => (body.schedule === undefined ? [] : "reboot window changed"),
      onLeader: ({ body }, reboots) => reboots.window(body.schedule ?? null),
    }),
  ]),
} satisfies RouteGroup<Modules>;
