/** The route by which a host gets a store certificate for one of its replicas. */

import type { Logger } from "../../../base/ports.ts";
import { bodyLimit, trustErrors } from "../../../cluster/trust/api/respond.ts";
import type { Security } from "../../../cluster/trust/security.ts";
import { hosts } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { object, text, undescribed } from "../../../host/routes/schema/schema.ts";
import type { StoreAccessLeader, StoreCredentials } from "./shell/leader.ts";

type Modules = Pick<StoreAccessLeader, "issue"> & Pick<Security, "machineOf"> & { readonly logger: Logger };

export const storeAccessRoutes = {
  tag: "Services",
  ...trustErrors,
  routes: [
    routesWith<Modules>()("POST /argosy/v1/self/store-access/:unit", {
      summary: "Get a store certificate for a replica on the calling host",
      internal: true,
      roles: hosts,
      bodyLimit,
      body: object({ publicKey: text("-----BEGIN PUBLIC KEY-----") }),
      response: undescribed<StoreCredentials>(),
      handle: async (request, { issue, machineOf }) =>
        issue(request.params.unit, await machineOf(request), request.body.publicKey),
    }),
  ],
} satisfies RouteGroup<Modules>;
