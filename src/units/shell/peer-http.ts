/** PeerHttp over node:http, with connections kept. (The global fetch would do, and costs several megabytes at first use.) */
import { Agent } from "node:http";
import { connect } from "node:net";
import { urlToHttpOptions } from "node:url";
import { AgentError, errnoOf } from "../../base/errors.ts";
import { callAgent, type PassHolder, StatusError, TransportError } from "../../host/agent-client.ts";
import { securePool } from "../../host/http-request.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { PeerHttp } from "./ports.ts";

/** Another agent did not answer, or answered with a refusal. */
export class PeerHttpError extends AgentError<{
  code: "peer.failed";
  url: string;
  status: number | null;
  isUnsent: boolean;
}> {
  override readonly name = "PeerHttpError";
}

type RequestOptions = Parameters<PeerHttp["request"]>[1];

const bytesMax = 64 * 1024 * 1024;

/** For one method. */
class Connections {
  readonly plain: Agent;
  readonly secure: ReturnType<typeof securePool>;

  constructor(maxSockets = 4) {
    this.plain = new Agent({ keepAlive: true, maxSockets });
    this.secure = securePool({ maxSockets });
  }
}

export class NodePeerHttp implements PeerHttp {
  /** A new leader holds questions back until it has reports, so these must not queue behind questions. */
  readonly #connections = { GET: new Connections(), POST: new Connections(), longPoll: new Connections(256) };
  readonly #modules: { readonly pass: PassHolder; readonly tls?: Dialing };

  constructor(modules: { pass: PassHolder; tls?: Dialing }) {
    this.#modules = modules;
  }

  async request(url: string, options: RequestOptions): Promise<unknown> {
    const { method, body, timeoutMs, atMostOnce = false } = options;
    const { pass, tls } = this.#modules;
    const { origin, pathname, search, protocol } = new URL(url);
    const pool =
      this.#connections[options.isLongPoll ? "longPoll" : method][protocol === "https:" ? "secure" : "plain"];
    const abort = new AbortController();
    let isUnsent = atMostOnce;
    const onConnect = (): void => {
      isUnsent = false;
    };
    options.signal?.addEventListener("abort", () => {
      if (isUnsent || !atMostOnce) abort.abort();
    });
    const failure = (problem: string, status: number | null, cause?: unknown): PeerHttpError =>
      new PeerHttpError(
        `${method} ${url}: ${problem}`,
        { code: "peer.failed", url, status, isUnsent },
        { cause },
      );
    const request = { method, path: pathname + search, json: body, tls, pass, timeoutMs, bytesMax };
    const connection = atMostOnce ? { onConnect } : { pool };
    const signal = options.signal && abort.signal;
    try {
      return JSON.parse(await callAgent(origin, { ...request, ...connection, signal }));
    } catch (error) {
      if (error instanceof StatusError) throw failure(error.message, error.status);
      if (error instanceof SyntaxError) throw failure("response is not valid JSON", 200, error);
      if (!(error instanceof TransportError)) throw error;
      throw failure(error.isAborted ? "request timed out" : error.message, null, error.cause);
    }
  }

  readonly isUnreachable: PeerHttp["isUnreachable"] = isUnreachable;

  close(): void {
    for (const { plain, secure } of Object.values(this.#connections)) {
      plain.destroy();
      secure.destroy();
    }
  }
}

/** See PeerHttp. */
export async function isUnreachable(url: string, timeoutMs: number): Promise<boolean> {
  const parsed = URL.parse(url);
  if (!parsed?.hostname || !parsed.port) return false;
  const socket = connect({ host: urlToHttpOptions(parsed).hostname!, port: Number(parsed.port) });
  const { promise, resolve } = Promise.withResolvers<boolean>();
  let timer: NodeJS.Timeout | undefined;
  // The time counts from the SYN, not from the name lookup. After a blocked event loop, timers run before waiting I/O is seen.
  socket.on("connectionAttempt", () => {
    clearTimeout(timer);
    timer = setTimeout(() => setImmediate(resolve, true), timeoutMs).unref();
  });
  socket.on("connect", () => resolve(false));
  socket.on("error", (error) => resolve(errnoOf(error) === "EHOSTUNREACH"));
  socket.unref();
  try {
    return await promise;
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
