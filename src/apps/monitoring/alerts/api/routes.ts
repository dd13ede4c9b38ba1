/** The API of problems and alerts. */
import { admins, operators, readsUnits, viewers } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import {
  choice,
  flag,
  integer,
  list,
  nullable,
  object,
  optional,
  text,
  time,
  view,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import { closed, outageFields } from "../../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import {
  type AlertView,
  alertFormats,
  type ClusterProblem,
  type Overview,
  problemKinds,
} from "../core/views.ts";
import type { AlertOperations } from "../shell/operations.ts";
import { alertCommands } from "./commands.ts";

export interface AlertModules {
  readonly leader: LeaderCommands<AlertOperations>;
  readonly overview: () => Promise<Overview>;
}

const route = routesWith<AlertModules, AlertOperations>();

const problemSchema = view<ClusterProblem>("Problem", {
  id: text("service:web.shop", "Stays the same while the problem lasts"),
  kind: choice(...problemKinds),
  severity: choice("critical", "warning"),
  subject: text("web.shop", "The name of the host, service, route, unit, volume or certificate"),
  project: nullable(text("shop", "Null for a problem of the cluster")),
  message: text("web.shop is down: 0 of 2 replicas are healthy"),
  since: time,
  advice: text("its standby takes over, so no action is needed", "Names `command` where that applies"),
  command: text(
    "agent service restart web.shop",
    "Ends the problem, once the conditions in `advice` are met",
  ),
  canAcknowledge: flag(false, "True if it only reports the past"),
  causedBy: nullable(text("host:h2", "The ID of the problem that explains this one")),
});

const overview = view<Overview>("Overview", {
  problems: list(problemSchema),
  outages: list(
    object({
      ...outageFields,
      project: text("shop"),
      message: text("shop.example.com failed for 41 s; h2 went down; 120 requests failed"),
      isOver: flag(true),
    }),
    "Those that last, and those of the last day, the newest first",
  ),
  planned: list(
    object({ message: text("the reboot of h2"), operation: nullable(integer(7, "Null for an upgrade")) }),
    "The reboots, drains, handovers and upgrades that are running",
  ),
});

const alert = view<AlertView>("Alert", {
  name: text("slack"),
  format: choice(...alertFormats),
  origin: text("https://hooks.slack.com", "The rest of the URL is secret"),
  createdAt: time,
  lastSentAt: nullable(time),
  lastError: nullable(text("status 503", "Null once a request has succeeded again")),
  pending: integer(0, "Messages that wait for delivery"),
});

const bodyLimit = 16 * 1024;
const missing = { 404: "There is no such alert" };

export const alertRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: withForwarding("alerts", { bodyLimit: 2 * bodyLimit, commands: alertCommands }, [
    route("GET /argosy/v1/problems", {
      summary: "List the problems that need an operator, the most severe first",
      roles: viewers,
      permission: readsUnits,
      dashboard: {},
      response: overview,
      handle: (_request, { overview }) => overview(),
    }),
    route("POST /argosy/v1/problems/acknowledge", {
      summary: "End a problem that only reports the past",
      description: "If the same happens again, the problem returns.",
      roles: operators,
      dashboard: { fields: ["id"] },
      bodyLimit,
      body: closed({ id: text("rollout:web.shop") }, { id: "rollout:web.shop" }),
      response: problemSchema,
      errors: { 404: "There is no such problem", 409: "The problem is not over" },
      event: (_request, { message, project }) => ({
        message: `problem "${message}" acknowledged`,
        ...(project !== null && { project }),
      }),
      onLeader: ({ body }, alerts) => alerts.acknowledge(body),
    }),
    route("GET /argosy/v1/alerts", {
      summary: "List the webhooks that receive alerts, without their secret parts",
      roles: operators,
      response: object({ alerts: list(alert) }),
      onLeader: async (_request, alerts) => ({ alerts: await alerts.list() }),
    }),
    route("POST /argosy/v1/alerts", {
      summary: "Add a webhook that receives alerts or heartbeats",
      roles: admins,
      bodyLimit,
      body: closed(
        {
          url: text("https://ntfy.sh/my-topic"),
          name: optional(text("phone", "Default: the format")),
          format: optional(choice(...alertFormats)),
        },
        { url: "https://ntfy.sh/my-topic" },
      ),
      response: alert,
      errors: { 409: "The name or the URL is in use, or there are too many alerts" },
      event: (_request, { name }) => ({ adminsOnly: true, message: `alert ${name} added` }),
      onLeader: ({ body }, alerts) => alerts.add(body),
    }),
    route("DELETE /argosy/v1/alerts/:name", {
      summary: "Remove a webhook",
      roles: admins,
      response: object({ name: text("slack") }),
      errors: missing,
      event: ({ params }) => ({ adminsOnly: true, message: `alert ${params.name} removed` }),
      async onLeader({ params: { name } }, alerts) {
        await alerts.remove({ name });
        return { name };
      },
    }),
    route("POST /argosy/v1/alerts/:name/test", {
      summary: "Send a test message to a webhook",
      description: "The response's `lastError` is null if the webhook accepted it.",
      roles: admins,
      response: alert,
      errors: missing,
      event: null,
      onLeader: ({ params: { name } }, alerts) => alerts.test({ name }),
    }),
  ]),
} satisfies RouteGroup<AlertModules>;
