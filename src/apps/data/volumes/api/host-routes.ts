/** The routes on which a server has a host work on its volume directories, and on which the hosts of a project call each other. See docs/internals/format-volumes.md. */
import type { Readable } from "node:stream";
import type { FastifyReply, FastifyRequest } from "fastify";
import { admins, hosts, unlessFromHost } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { undescribed } from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";

export interface HostRequest {
  readonly operation: string;
  readonly query: Readonly<Record<string, unknown>>;
  readonly body: Readable | undefined;
}

interface Modules {
  /** Loads the code at the first request. */
  readonly serve: (request: HostRequest, reply: FastifyReply) => Promise<FastifyReply>;
}

export const hostVolumeRoutes = {
  tag: "Volumes",
  ...serviceErrors,
  hasStreamBodies: true,
  routes: [
    routesWith<Modules>()("POST /argosy/v1/host-volumes/:operation", {
      summary: "Work on one host's volume directories",
      internal: true,
      roles: admins,
      onWorker: "server",
      permission: "agent",
      audit: unlessFromHost,
      response: undescribed<unknown>(),
      handle: ({ params: { operation }, query, body }, { serve }, reply) =>
        serve({ operation, query, body: body as Readable | undefined }, reply),
    }),
  ],
} satisfies RouteGroup<Modules>;

interface ChannelModules {
  readonly accept: (request: FastifyRequest, reply: FastifyReply) => Promise<void>;
}

export const hostChannelRoutes = {
  tag: "Volumes",
  ...serviceErrors,
  routes: [
    routesWith<ChannelModules>()("GET /argosy/v1/host-channel", {
      summary: "Open a WebSocket for the calls between a primary, its standby and the proxies",
      internal: true,
      roles: hosts,
      onWorker: "host",
      // An agent token cannot be stored or checked without a majority. Grants and rounds need the pair's key.
      permission: "none",
      response: null,
      statuses: [101],
      options: () => ({ exposeHeadRoute: false }),
      async handle(request, { accept }, reply) {
        await accept(request, reply);
        return reply;
      },
    }),
  ],
} satisfies RouteGroup<ChannelModules>;
