/** The API of problems and alerts. */
import { readsUnits, viewers } from "../../../api/core/access.ts";
import { choice, list, nullable, object, text, time, view } from "../../../api/openapi/schema.ts";
import { type RouteGroup, routesWith } from "../../../api/route.ts";
import { serviceErrors } from "../../services/api/errors.ts";
import { type ClusterProblem, problemKinds } from "../core/views.ts";

export interface AlertModules {
  readonly problems: () => Promise<ClusterProblem[]>;
}

const route = routesWith<AlertModules>();

export const problemSchema = view<ClusterProblem>("Problem", {
  id: text("service:web.shop", "Stays the same while the problem lasts"),
  kind: choice(...problemKinds),
  severity: choice("critical", "warning"),
  subject: text("web.shop", "The name of the host, service, volume or certificate"),
  project: nullable(text("shop", "Null for a problem of the cluster")),
  message: text("web.shop is down: 0 of 2 replicas are healthy"),
  since: time,
  command: text("agent service status web.shop", "The command to run next"),
  causedBy: nullable(text("host:h2", "The ID of the problem that explains this one")),
});

export const alertRoutes = {
  tag: "Monitoring",
  ...serviceErrors,
  routes: [
    route("GET /argosy/v1/problems", {
      summary: "List the problems that need an operator, the most severe first",
      roles: viewers,
      permission: readsUnits,
      dashboard: {},
      response: object({ problems: list(problemSchema) }),
      handle: async (_request, { problems }) => ({ problems: await problems() }),
    }),
  ],
} satisfies RouteGroup<AlertModules>;
