/** The route of `agent status`. */

import { viewers } from "../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../host/routes/route.ts";
import { patience } from "../../network/api/patience.ts";
import type { StatusSource } from "./document.ts";
import { status as statusSchema } from "./schema.ts";

export const statusRoutes = {
  tag: "Agent",
  routes: [
    routesWith<{ readonly status: StatusSource }>()("GET /argosy/v1/status", {
      summary: "Get the status of the cluster",
      roles: viewers,
      onWorker: "local",
      permission: { read: ["units", "network"] },
      dashboard: {},
      response: statusSchema,
      handle: (request, { status }) => status.status(patience(request)),
    }),
  ],
} satisfies RouteGroup<{ readonly status: StatusSource }>;
