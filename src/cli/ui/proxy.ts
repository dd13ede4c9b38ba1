/**
 * The loopback server of `agent ui`. It serves the page, and forwards the page's requests with the caller's credentials.
 *
 * Other local users and other web sites can reach this port too, so each request needs a session token. The token travels in a
 * header, which a cross-site request cannot set. A cookie would also be sent to every other port of this host.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { tokenProtocolPrefix } from "../../apps/replicas/exec/core/protocol.ts";
import { messageOf } from "../../base/errors.ts";
import { securityHeaders, sendDashboardFile, sendText } from "../../store/api/dashboard.ts";
import type { ApiClient } from "../client.ts";
import type { Logins } from "./logins.ts";
import { pageRequest } from "./page-requests.ts";

const bodyBytesMax = 1024 * 1024;
/** Any port, because an SSH tunnel may use another. Other names could be a web site's own, made to resolve to loopback. */
const loopbackHost = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/;

export class DashboardProxy {
  readonly #client: ApiClient;
  readonly #logins: Logins;

  constructor(client: ApiClient, logins: Logins) {
    this.#client = client;
    this.#logins = logins;
  }

  /** Never rejects. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#route(request, response);
    } catch (error) {
      if (response.headersSent) response.destroy();
      else sendError(response, 502, "ui.unreachable", messageOf(error));
    }
  }

  /** For a WebSocket, which browsers let any site open. */
  async upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    socket.on("error", () => {}); // `close` follows
    const { host = "", origin, "sec-websocket-protocol": protocols = "" } = request.headers;
    const offered = protocols.split(/\s*,\s*/).find((each) => each.startsWith(tokenProtocolPrefix)) ?? "";
    const isOwnPage = loopbackHost.test(host) && origin === `http://${host}`;
    if (!isOwnPage || !this.#logins.isSession(offered.slice(tokenProtocolPrefix.length)))
      return void socket.end("HTTP/1.1 403 Forbidden\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    await (await import("./terminal-proxy.ts")).forwardTerminal(request, socket, head, this.#client);
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { host = "", origin, "x-argosy-token": token = "" } = request.headers;
    if (!loopbackHost.test(host))
      return sendText(response, 421, "Open the dashboard as 127.0.0.1 or localhost.");
    if (origin !== undefined && origin !== `http://${host}`)
      return sendText(response, 403, "Requests from other sites are not allowed.");
    if (!request.url?.startsWith("/")) return sendText(response, 400, "The request target must be a path.");
    const url = new URL(`http://localhost${request.url}`);
    const { pathname } = url;
    if (pathname === "/" || pathname === "/ui")
      return void response.writeHead(302, { location: "/ui/" }).end();
    if (pathname === "/ui/login" && request.method === "POST") {
      const session = this.#logins.redeem(String(token));
      if (session === null)
        return sendError(response, 401, "ui.login", "This link has been used or has expired.");
      return sendJson(response, 200, { token: session });
    }
    if (pathname.startsWith("/ui/"))
      return sendDashboardFile(pathname.slice("/ui/".length), request, response);
    if (!this.#logins.isSession(String(token)))
      return sendError(response, 401, "ui.login", "You are not logged in.");
    return this.#forward(url, request, response);
  }

  async #forward(url: URL, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of request) {
      bytes += chunk.length;
      if (bytes <= bodyBytesMax) chunks.push(chunk);
    }
    if (bytes > bodyBytesMax)
      return sendError(response, 413, "ui.too-large", `the request is larger than ${bodyBytesMax} bytes`);
    const allowed = pageRequest(request.method!, url, Buffer.concat(chunks).toString());
    if (allowed === null)
      return sendError(
        response,
        404,
        "ui.not-forwarded",
        "agent ui forwards only the requests that the dashboard makes",
      );
    const left = new AbortController();
    response.on("close", () => response.writableFinished || left.abort());
    const upstream = await this.#client.forward(allowed.method, allowed.path, allowed.body, left.signal);
    response.writeHead(upstream.statusCode!, {
      ...securityHeaders,
      "content-type": upstream.headers["content-type"] ?? "text/plain",
    });
    response.flushHeaders();
    await pipeline(upstream, response);
  }
}

function sendError(response: ServerResponse, status: number, code: string, message: string): void {
  sendJson(response, status, { error: { code, message } });
}

function sendJson(response: ServerResponse, status: number, body: object): void {
  response
    .writeHead(status, { ...securityHeaders, "content-type": "application/json" })
    .end(JSON.stringify(body));
}
