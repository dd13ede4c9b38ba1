/** The route on which a primary asks the leader to record its pairing. See ../FAILOVER.md. */
import { hosts, unlessFromHost } from "../../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../../host/routes/route.ts";
import { undescribed } from "../../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../../rollout/controller/api/errors.ts";
import type { PairingResponse } from "../core/pairing.ts";

interface Modules {
  readonly recordPairing: (machine: string, request: unknown) => Promise<PairingResponse>;
}

export const pairingRoutes = {
  tag: "Volumes",
  ...serviceErrors,
  routes: [
    routesWith<Modules>()("POST /argosy/v1/machines/:id/pairing", {
      summary: "Record whether a primary's standby has its answered writes",
      internal: true,
      roles: hosts,
      ownMachine: "id",
      permission: "agent",
      audit: unlessFromHost,
      bodyLimit: 4096,
      parsedByHandler: true,
      response: undescribed<PairingResponse>(),
      handle: ({ params, body }, { recordPairing }) => recordPairing(params.id, body),
    }),
  ],
} satisfies RouteGroup<Modules>;
