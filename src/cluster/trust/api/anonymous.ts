/**
 * The HTTP server for clients without a certificate: health checks and, on a server, joining. It shares nothing with the
 * authenticated router, so a route added there cannot become public by mistake.
 */
import type { Socket } from "node:net";
import fastify, { type FastifyInstance } from "fastify";
import { unmapped } from "../../../base/address-text.ts";
import { Instant } from "../../../base/ids.ts";
import { LimitedLog } from "../../../base/limited-log.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import { healthRoutes, type MonitorModules } from "../../../store/api/ops/plugin.ts";
import { TrustError } from "../core/errors.ts";
import { type JoinRequest, readJoinRequest } from "../core/join.ts";
import type { Hello, Joined } from "../core/messages.ts";
import { RateLimit } from "../core/rate-limit.ts";
import { type JoinModules, joinRoutes } from "./host-routes.ts";
import { bodyLimit, send, trustErrors } from "./respond.ts";

export interface Joining {
  hello(): Promise<Hello>;
  /** `address` is the one that the request came from. */
  join(request: JoinRequest, address: string): Promise<Joined>;
}

const connectionsMax = 256;
const connectionsPerAddressMax = 16;
/** For a whole connection, which carries one request. */
const connectionMs = 30_000;
const joinsPerMinute = 20;

export interface AnonymousServer {
  readonly app: FastifyInstance;
  accept(socket: Socket): void;
}

export async function openAnonymous(modules: {
  readonly health: MonitorModules;
  readonly joining: Joining | null;
  readonly clock: Clock;
  readonly logger: Logger;
}): Promise<AnonymousServer> {
  const { clock } = modules;
  const app = fastify({ logger: false, bodyLimit, maxRequestsPerSocket: 1 });
  app.setErrorHandler((error, _request, reply) => trustErrors.onError(reply, error, modules));
  app.setNotFoundHandler((_request, reply) =>
    send(
      reply,
      401,
      "auth.unauthenticated",
      "a client certificate is required; pass a file from agent credentials create with --credentials",
    ),
  );
  healthRoutes(app, modules.health);
  if (modules.joining) await app.register(serveRoutes(joinRoutes, limitedJoining(modules.joining, modules)));
  await app.ready();

  const open = new Map<Socket, string | undefined>();
  const accept = (socket: Socket): void => {
    const fromThere = [...open.values()].filter((address) => address === socket.remoteAddress).length;
    if (open.size >= connectionsMax || fromThere >= connectionsPerAddressMax || socket.destroyed) {
      socket.destroy();
      return;
    }
    open.set(socket, socket.remoteAddress);
    const timer = clock.at(Instant(clock.now() + connectionMs), () => socket.destroy());
    socket.once("close", () => {
      open.delete(socket);
      timer.cancel();
    });
    app.server.emit("connection", socket);
  };
  return { app, accept };
}

function tokenIdOf(body: unknown): string | undefined {
  const token = (body as { token?: unknown } | null | undefined)?.token;
  return typeof token === "string" ? token.slice(0, 12) : undefined;
}

function limitedJoining(
  joining: Joining,
  modules: { readonly clock: Clock; readonly logger: Logger },
): JoinModules {
  const rate = new RateLimit({ windowMs: 60_000, perKey: joinsPerMinute, keysMax: 1000 });
  const rejections = new LimitedLog({ message: "rejected a join request", counter: "rejections" }, modules);
  const join = async (body: unknown, remoteAddress: string): Promise<Joined> => {
    const address = unmapped(remoteAddress);
    try {
      if (!rate.admit(address, modules.clock.now()))
        throw new TrustError(
          "trust.too-many-requests",
          "too many join requests from this address; wait a minute",
        );
      return await joining.join(readJoinRequest(body), address);
    } catch (error) {
      if (error instanceof TrustError)
        rejections.warn({ address, token: tokenIdOf(body), error: error.message }, address);
      throw error;
    }
  };
  return { hello: () => joining.hello(), join, logger: modules.logger };
}
