/**
 * Passes HTTP requests on to one of several servers, and their answers back, as they come: neither is ever whole in memory, and who
 * reads slowly slows down the other side. A server that cannot be reached is left for the next one; a request that may have
 * reached one is not sent again.
 */
import { Agent, type ClientRequest, type IncomingMessage, type ServerResponse } from "node:http";
import { pipeline } from "node:stream";
import { messageOf } from "../base/errors.ts";
import type { Logger } from "../base/ports.ts";
import { securePool, startRequest } from "./http-request.ts";
import type { Dialing } from "./tls/dialing.ts";

/** Of one connection only (RFC 9110, 7.6.1), and what this side has judged or sets itself. */
const ownHeaders: ReadonlySet<string> = new Set([
  ...["connection", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"],
  ...["expect", "host", "origin"],
]);
/** Idle connections to each server. */
const idleMax = 100;

export interface HttpRelayOptions {
  /** URLs without a path. */
  readonly endpoints: readonly string[];
  /** Added to every request. */
  readonly headers: Readonly<Record<string, string>>;
}

export class HttpRelay {
  readonly #options: HttpRelayOptions;
  readonly #tls: Dialing | undefined;
  readonly #logger: Logger;
  readonly #plain = new Agent({ keepAlive: true, maxFreeSockets: idleMax });
  readonly #secure = securePool({ maxFreeSockets: idleMax });
  readonly #open = new Set<ClientRequest>();
  /** The server that answered last. */
  #current = 0;

  constructor(
    options: HttpRelayOptions,
    modules: { readonly tls?: Dialing | undefined; readonly logger: Logger },
  ) {
    this.#options = options;
    this.#tls = modules.tls;
    this.#logger = modules.logger;
  }

  /** `request` has not been read yet, `response` has not begun. Of requests that came together each waits for the one before. */
  relay(request: IncomingMessage, response: ServerResponse): void {
    const begin = (): void => this.#try(request, response, this.#options.endpoints.length);
    if (response.socket === null) response.once("socket", begin);
    else begin();
  }

  /** Breaks off what is under way. */
  close(): void {
    for (const request of this.#open) request.destroy();
    this.#plain.destroy();
    this.#secure.destroy();
  }

  #try(request: IncomingMessage, response: ServerResponse, left: number): void {
    const { endpoints } = this.#options;
    const number = this.#current;
    const endpoint = endpoints[number % endpoints.length]!;
    let isConnected = false;
    const failed = (error: unknown): void => {
      if (response.destroyed) return;
      if (this.#current === number) this.#current++;
      const mayRepeat = !isConnected || request.method === "GET" || request.method === "HEAD";
      if (mayRepeat && !response.headersSent && left > 1) {
        this.#try(request, response, left - 1);
        return;
      }
      this.#logger.debug({ endpoint, error: messageOf(error) }, "failed to forward request");
      if (response.headersSent) response.destroy();
      else response.writeHead(503, { "content-type": "application/json" }).end(unreachable);
    };
    let passed: ClientRequest;
    try {
      passed = this.#start(endpoint, request, (answer) => answerWith(answer, response));
    } catch (error) {
      failed(error);
      return;
    }
    this.#open.add(passed);
    const abandon = (): void => void passed.destroy();
    response.on("close", abandon);
    passed.on("close", () => {
      this.#open.delete(passed);
      response.off("close", abandon);
    });
    passed.on("error", failed);
    passed.on("socket", (socket) => {
      const send = (): void => {
        isConnected = true;
        request.pipe(passed);
      };
      if (socket.connecting) socket.once("connect", send);
      else send();
    });
  }

  #start(
    endpoint: string,
    { method, url, headers }: IncomingMessage,
    answered: (answer: IncomingMessage) => void,
  ): ClientRequest {
    const kept = Object.entries(headers).filter(([name]) => !ownHeaders.has(name));
    const options = {
      method,
      path: url ?? "/",
      headers: { ...Object.fromEntries(kept), ...this.#options.headers },
      agent: /^(?:https|unixs):/.test(endpoint) ? this.#secure : this.#plain,
      tls: this.#tls,
    };
    return startRequest(endpoint, options, answered);
  }
}

const unreachable = '{"message":"no server is reachable"}';

function answerWith(answer: IncomingMessage, response: ServerResponse): void {
  // By the names that were sent: scripts look for `X-Etcd-Index` with grep.
  for (const name of answer.rawHeaders.filter((_, at) => at % 2 === 0)) {
    const value = answer.headers[name.toLowerCase()];
    if (value !== undefined && !ownHeaders.has(name.toLowerCase()) && !response.hasHeader(name))
      response.setHeader(name, value);
  }
  response.writeHead(answer.statusCode ?? 502);
  // A long poll tells by its headers from where on it waits.
  response.flushHeaders();
  pipeline(answer, response, () => {});
}
