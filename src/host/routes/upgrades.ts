/** Sends WebSocket requests for Argosy's own routes through fastify, so that the same access checks apply as to any request. */
import { type IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { FastifyInstance } from "fastify";
import { clientCertificate } from "../tls/client-certificate.ts";

interface Upgrade {
  readonly head: Buffer;
  recheck?: () => Promise<boolean>;
}

const upgrades = new WeakMap<IncomingMessage, Upgrade>();

export function isOwnRoute({ url = "" }: IncomingMessage): boolean {
  return url.startsWith("/argosy/");
}

/** With `hasGateway`, other paths are left to the JSON gateway's listener. */
export function routeUpgrades(app: FastifyInstance, { hasGateway }: { hasGateway: boolean }): void {
  app.server.on("upgrade", (request, socket, head) => {
    if (hasGateway && !isOwnRoute(request)) return;
    upgrades.set(request, { head });
    socket.on("error", () => {}); // `close` follows
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    try {
      response.assignSocket(socket as Socket);
    } catch {
      // The request was pipelined behind one that has not had its response yet.
      return void socket.destroy();
    }
    response.on("finish", () => (socket as Socket).destroySoon());
    app.routing(request, response);
  });
}

/** The bytes that followed the headers. Undefined unless the request asks for a WebSocket. */
export function upgradeHeadOf(request: IncomingMessage): Buffer | undefined {
  return upgrades.get(request)?.head;
}

/** For the guard that has admitted a request. A WebSocket can outlast the permission. */
export function recheckWith(request: IncomingMessage, recheck: () => Promise<boolean>): void {
  const upgrade = upgrades.get(request);
  if (upgrade) upgrade.recheck = recheck;
}

/** An unavailable store ends no session. */
export async function isStillAuthorized(request: IncomingMessage): Promise<boolean> {
  const certificate = clientCertificate(request.socket);
  if (certificate && certificate.validToDate.getTime() < Date.now()) return false;
  const recheck = upgrades.get(request)?.recheck;
  return recheck ? recheck().catch(() => true) : true;
}
