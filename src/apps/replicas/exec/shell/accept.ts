/** Turns an authorized request into the link of a session, and ends it when its caller may no longer have one. */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import type { FastifyReply, FastifyRequest } from "fastify";
import { WebSocketServer } from "ws";
import { AgentError } from "../../../../base/errors.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { grantOf } from "../../../../host/connections/connection-user.ts";
import { claimOf } from "../../../../host/connections/http-memory.ts";
import { isStillAuthorized, upgradeHeadOf } from "../../../../host/routes/upgrades.ts";
import { grantKey, isWithinShare } from "../../../spec/model/grant.ts";
import { isStart, type Start, sessionLimits, sessionProtocol } from "../core/protocol.ts";
import { heartbeatMs, Link, type LinkOptions, socketOptions } from "./link.ts";

/** Long enough for a laptop to change its network, or for a short Ctrl-Z. */
const clientSilenceMs = 60_000;
const startMs = 10_000;
const farewellMs = 1000;

/** Null if the handshake was malformed, or the client has left. */
export function acceptLink(
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  options: Pick<LinkOptions, "unsent"> = {},
): Link | null {
  const server = new WebSocketServer({
    ...socketOptions,
    noServer: true,
    clientTracking: false,
    // A chunk full of tiny messages would be handled in one iteration of the event loop.
    allowSynchronousEvents: false,
    handleProtocols: (offered) => offered.has(sessionProtocol) && sessionProtocol,
  });
  let link: Link | null = null;
  server.handleUpgrade(request, socket, head, (opened) => {
    link = new Link(opened, { ...options, silenceMs: clientSilenceMs });
  });
  return link;
}

/** Null if the link ends first. */
export function startOf(link: Link): Promise<Start | null> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => link.abort(), startMs);
    const stop = link.listen((message) => {
      clearTimeout(timer);
      stop();
      if (isStart(message)) resolve(message);
      else link.fail("the first message must be exec, run or connect");
    });
    link.onEnd(() => {
      clearTimeout(timer);
      resolve(null);
    });
  });
}

/** The sessions of one route. */
export class Acceptor {
  /** With the `grantKey` of a deployer. */
  readonly #links = new Map<Link, string | undefined>();
  readonly #serving = new Set<Promise<void>>();

  /** An AgentError from `serve` is sent to the client. Throws ServiceError before the handshake. */
  async accept(
    request: FastifyRequest,
    reply: FastifyReply,
    serve: (link: Link, start: Start) => Promise<void>,
  ): Promise<void> {
    const [{ raw }, grant] = [request, grantOf(request)];
    const holder = grant && grantKey(grant);
    const [head, { socket }] = [upgradeHeadOf(raw), raw];
    if (!head)
      throw new ServiceError("services.invalid", "this route needs a WebSocket; use agent exec SERVICE");
    const own = [...this.#links.values()].filter((each) => each === holder).length;
    if (holder && !isWithinShare({ own, all: this.#links.size, limit: sessionLimits.sessions }))
      throw new ServiceError(
        "services.busy",
        `these credentials have ${own} sessions, which is their share of the agent's limit; close one and try again`,
      );
    if (this.#links.size >= sessionLimits.sessions)
      throw new ServiceError(
        "services.busy",
        `the agent already has ${sessionLimits.sessions} sessions; close one and try again`,
      );
    reply.hijack();
    const memory = claimOf(raw);
    const link = acceptLink(raw, socket, head, { unsent: (bytes) => memory.holdUnsent(bytes) });
    if (!link) return;
    // The window limits what is kept of the input.
    socket.on("data", (chunk: Buffer) => memory.consumed(chunk.length));
    this.#links.set(link, holder);
    const recheck = setInterval(async () => {
      if (!(await isStillAuthorized(raw))) close(link, "the credentials no longer allow this session");
    }, heartbeatMs);
    socket.once("close", () => {
      clearInterval(recheck);
      this.#links.delete(link);
    });
    const start = await startOf(link);
    if (!start) return;
    const serving = serve(link, start);
    this.#serving.add(serving);
    try {
      await serving;
    } catch (error) {
      link.fail(error instanceof AgentError ? error.message : "internal error; see the agent's log");
      if (!(error instanceof AgentError)) throw error;
    } finally {
      this.#serving.delete(serving);
    }
  }

  /** Resolves when the commands have ended. If the agent exited first, they would take that for the end of their input. */
  async closeAll(reason: string): Promise<void> {
    for (const link of this.#links.keys()) close(link, reason);
    await Promise.allSettled(this.#serving);
  }
}

function close(link: Link, reason: string): void {
  link.fail(reason);
  setTimeout(() => link.abort(), farewellMs).unref();
}
