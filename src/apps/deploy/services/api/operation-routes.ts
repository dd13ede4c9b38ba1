/** The routes that list, follow and cancel operations of every kind. */
import { deployers, projectViewers, readsUnits } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { pageOf } from "../../../../host/routes/schema/pages.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { operation, operationSummary, waitOf, waitQuery } from "../../../rollout/operations/api/schemas.ts";
import type { OperationCommands } from "../../../rollout/operations/shell/commands.ts";

interface Modules {
  readonly leader: LeaderCommands<OperationCommands>;
}

const route = routesWith<Modules, OperationCommands>();
const reading = { roles: projectViewers, permission: readsUnits };

export const operationRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: withForwarding("operations", { bodyLimit: 65_536 }, [
    route("GET /argosy/v1/operations", {
      summary: "List the running and recent operations, newest first",
      ...reading,
      dashboard: {},
      ...pageOf("operations", operationSummary, ({ id }) => String(9e15 - id)),
      onLeader: ({ grant }, operations) => operations.list(grant),
    }),
    route("GET /argosy/v1/operations/:id", {
      summary: "Get an operation, or wait for it to change",
      ...reading,
      dashboard: { fields: ["after", "wait"] },
      query: waitQuery,
      response: operation,
      errors: { 404: "Not found", 429: "Too many clients are waiting" },
      isLongPoll: true,
      onLeader: ({ params, query, grant }, operations) =>
        operations.watch(Number(params.id), waitOf(query), grant),
    }),
    route("POST /argosy/v1/operations/:id/cancel", {
      summary: "Cancel an operation",
      description: "Returns at once. An operation that is nearly done may still succeed.",
      roles: deployers,
      dashboard: {},
      response: operationSummary,
      errors: { 404: "Not found", 409: "It has already ended" },
      event: (_request, { kind, subject, project }) => ({
        message: `${kind} of ${subject} cancelled`,
        ...(project && { project }),
      }),
      onLeader: ({ params, grant }, operations) => operations.cancel(Number(params.id), grant),
    }),
  ]),
} satisfies RouteGroup<Modules>;
