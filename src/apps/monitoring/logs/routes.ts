/** GET /logs/NAME merges the logs of all hosts. Agents call GET /host-logs/NAME on each other for that. */

import type { Readable } from "node:stream";
import type { FastifyReply } from "fastify";
import { searchHeader } from "../../../base/previous-release/log-search.ts";
import { grantOf } from "../../../host/connections/connection-user.ts";
import { admins, deployers } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import {
  either,
  flag,
  integer,
  object,
  optional,
  type Schema,
  text,
  time,
  undescribed,
  where,
} from "../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../rollout/controller/api/errors.ts";
import { host, unit } from "../../rollout/controller/api/schemas.ts";
import { defaultLines, type LogRecord, logLimits } from "./core/records.ts";
import type { LogStreams } from "./shell/streams.ts";

interface Modules {
  /** Loads the streams at the first request. */
  readonly streams: () => Promise<LogStreams>;
}

const route = routesWith<Modules>();
const responseType = "application/x-ndjson";
const options = () => ({ exposeHeadRoute: false });

const record: Schema<LogRecord> = either(
  object({ time, unit, host, text: text("listening on port 8080") }),
  object({ warning: text("h2 did not respond") }),
);

export const logRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: [
    route("GET /argosy/v1/logs/:name", {
      summary: "Read the logs of a service or unit from all hosts",
      description: "Each line is one JSON record. Empty lines are heartbeats.",
      // Programs print secrets and personal data, so viewers may not read logs.
      roles: deployers,
      dashboard: { fields: ["follow", "lines", "since", "until", "grep", "system"] },
      query: {
        lines: where(optional(integer(defaultLines, "Number of earlier lines")), {
          minimum: 0,
          maximum: logLimits.lines,
        }),
        since: optional(time),
        until: optional(time),
        grep: optional(text("timeout", "Only lines that contain this text, in any case")),
        all: optional(flag(false, "Send every line of the period, instead of the last `lines`")),
        follow: optional(flag(false, "Keep sending new lines")),
        system: optional(flag(false, "Include what systemd and podman log about starts and stops")),
      },
      parsedByHandler: true,
      response: record,
      responseType,
      errors: { 400: "A parameter is malformed", 404: "Not found", 429: "Too many log streams are open" },
      options,
      handle: async (request, { streams }, reply) =>
        sendStream(
          reply,
          await (await streams()).ofCluster(request.params.name, request.query, grantOf(request)),
        ),
    }),
    route("GET /argosy/v1/host-logs/:name", {
      summary: "Read one host's logs",
      internal: true,
      roles: admins,
      onWorker: "server",
      permission: "agent",
      response: undescribed<LogRecord>(),
      options,
      handle: async ({ params, query }, { streams }, reply) =>
        sendStream(reply, await (await streams()).ofHost(params.name, query)),
    }),
  ],
} satisfies RouteGroup<Modules>;

function sendStream(reply: FastifyReply, body: Readable): FastifyReply {
  // A client that has already left would never close the stream.
  if (reply.raw.destroyed) body.destroy();
  return reply.type(responseType).header(searchHeader, "true").send(body);
}
