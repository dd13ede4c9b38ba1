/** The route by which the agents of a cluster started with flags learn of each other's open ports. */
import { AgentApiError } from "../../../host/routes/argosy-errors.ts";
import { admins } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { undescribed } from "../../../host/routes/schema/schema.ts";
import { type OpenPort, readOpenPorts } from "../core/open-ports.ts";
import type { StoreGuard } from "../shell/store-guard.ts";

interface Modules {
  /** Null in a cluster created by `agent init`. */
  readonly guard: Pick<StoreGuard, "exchange"> | null;
}

export const openPortRoutes = {
  tag: "Agent",
  routes: [
    routesWith<Modules>()("POST /argosy/v1/open-ports", {
      summary: "Exchange the ports that accept writes without credentials",
      internal: true,
      roles: admins,
      permission: "agent",
      audit: () => false,
      parsedByHandler: true,
      response: undescribed<{ ports: readonly OpenPort[] }>(),
      async handle({ body }, { guard }) {
        const ports = readOpenPorts(body);
        if (ports === null)
          throw new AgentApiError('the field "ports" is malformed', { code: "agent-api.invalid-request" });
        const own = guard ? await guard.exchange(ports) : [];
        if (own === null) throw new AgentApiError("this agent is still starting", { code: "agent-api.busy" });
        return { ports: own };
      },
    }),
  ],
} satisfies RouteGroup<Modules>;
