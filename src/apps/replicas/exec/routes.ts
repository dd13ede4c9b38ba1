/** The WebSockets of `agent exec`, `agent service run` and `agent port-forward`. */
import type { FastifyReply, FastifyRequest } from "fastify";
import { admins, deployers } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { serviceErrors } from "../../rollout/controller/api/errors.ts";

type Serve = (name: string, request: FastifyRequest, reply: FastifyReply) => Promise<void>;

interface Modules {
  /** Loads the sessions at the first request. */
  readonly sessions: () => Promise<{ readonly ofClient: Serve; readonly ofHost: Serve }>;
}

const route = routesWith<Modules>();
const webSocket = { response: null, statuses: [101], options: () => ({ exposeHeadRoute: false }) };

export const sessionRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: [
    route("GET /argosy/v1/services/:name/session", {
      summary: "Run a command in a replica, or connect to one of its ports",
      description: "A WebSocket with the subprotocol `argosy.session.v1`. Each session is audited.",
      roles: deployers,
      ...webSocket,
      errors: { 400: "The request is no WebSocket", 429: "Too many sessions are open" },
      async handle(request, { sessions }, reply) {
        await (await sessions()).ofClient(request.params.name, request, reply);
        return reply;
      },
    }),
    route("GET /argosy/v1/host-sessions/:unit", {
      summary: "Open a session with a replica on this host",
      internal: true,
      roles: admins,
      onWorker: "server",
      permission: "agent",
      ...webSocket,
      async handle(request, { sessions }, reply) {
        await (await sessions()).ofHost(request.params.unit, request, reply);
        return reply;
      },
    }),
  ],
} satisfies RouteGroup<Modules>;
