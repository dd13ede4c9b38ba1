/** The routes of the status and the network, as an agent serves them. */

import { statusRoutes } from "../../src/cluster/status/routes.ts";
import { serveRoutes, unknownRoutes } from "../../src/host/routes/serve-routes.ts";
import { networkRoutes } from "../../src/network/api/routes.ts";

export function agentApi(options, modules) {
  return async (app) => {
    await app.register(serveRoutes(statusRoutes, modules));
    await app.register(serveRoutes(networkRoutes, { ...options, ...modules }));
    await app.register(unknownRoutes);
  };
}
