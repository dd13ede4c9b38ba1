/** The routes of the status and the network, as an agent serves them. */

import { serveRoutes, unknownRoutes } from "../../src/api/serve-routes.ts";
import { networkRoutes } from "../../src/network/api/routes.ts";
import { statusRoutes } from "../../src/status/routes.ts";

export function agentApi(options, modules) {
  return async (app) => {
    await app.register(serveRoutes(statusRoutes, modules));
    await app.register(serveRoutes(networkRoutes, { ...options, ...modules }));
    await app.register(unknownRoutes);
  };
}
