/** PeerHttp over node:http, with connections kept. (The global fetch would do, and costs several megabytes at first use.) */
import { Agent } from "node:http";
import { connect } from "node:net";
import { urlToHttpOptions } from "node:url";
import { AgentError, errnoOf } from "../../base/errors.ts";
import { readText, TokenClient, TransportError } from "../../host/agent-client.ts";
import { securePool } from "../../host/http-request.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { PassHolder, PeerHttp } from "./ports.ts";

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

const answerBytesMax = 64 * 1024 * 1024;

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
  readonly #tls: Dialing | undefined;
  readonly #client: TokenClient;

  constructor(modules: { pass: PassHolder; tls?: Dialing }) {
    this.#tls = modules.tls;
    this.#client = new TokenClient(modules.pass);
  }

  async request(url: string, options: RequestOptions): Promise<unknown> {
    const { method, body, timeoutMs, atMostOnce = false } = options;
    const { origin, pathname, search, protocol } = new URL(url);
    const pool =
      this.#connections[options.isLongPoll ? "longPoll" : method][protocol === "https:" ? "secure" : "plain"];
    // The timer of AbortSignal.timeout cannot be cancelled, and would wake an idle agent once more for each report.
    let timer: NodeJS.Timeout | undefined;
    let abort!: AbortController;
    const newSignal = (): AbortSignal => {
      abort = new AbortController();
      clearTimeout(timer);
      timer = setTimeout(() => abort.abort(), timeoutMs).unref();
      return abort.signal;
    };
    let isUnsent = atMostOnce;
    const onConnect = (): void => {
      isUnsent = false;
    };
    options.signal?.addEventListener("abort", () => {
      if (isUnsent || !atMostOnce) abort.abort();
    });
    let status: number | null = null;
    const failure = (problem: string, cause?: unknown): PeerHttpError =>
      new PeerHttpError(
        `${method} ${url}: ${problem}`,
        { code: "peer.failed", url, status, isUnsent },
        { cause },
      );
    try {
      const request = {
        method,
        path: pathname + search,
        json: body,
        tls: this.#tls,
        signal: newSignal(),
        ...(atMostOnce ? { onConnect } : { pool }),
      };
      const response = await this.#client.send(origin, request, newSignal);
      const text = await readText(response, answerBytesMax);
      status = response.statusCode ?? 0;
      if (status < 200 || status > 299) throw failure(`status ${status}`);
      return JSON.parse(text);
    } catch (error) {
      if (error instanceof SyntaxError) throw failure("response is not valid JSON", error);
      if (!(error instanceof TransportError)) throw error;
      throw failure(abort.signal.aborted ? "request timed out" : error.message, error.cause);
    } finally {
      clearTimeout(timer);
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
