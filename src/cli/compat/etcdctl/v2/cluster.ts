/**
 * The servers as etcd's v2 client sees them: a request goes to one after another until one of them serves it. What may be done twice
 * without harm is asked again elsewhere whatever happened; the rest only if nothing had been sent.
 */
import type { IncomingMessage } from "node:http";
import { text as readText } from "node:stream/consumers";
import type { ConnectionOptions } from "node:tls";
import { messageOf } from "../../../../base/errors.ts";
import { startRequest } from "../../../../host/http-request.ts";
import type { User } from "../servers.ts";
import { AnswerError, ClusterError, dialProblem } from "./cluster-error.ts";

export interface V2Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** With its query, escaped. */
  readonly path: string;
  readonly body?: { readonly type: string; readonly text: string };
  /** It must not be done twice. */
  readonly once?: boolean;
  /** The answer may take as long as it likes, once it has begun. */
  readonly waits?: boolean;
}

export interface V2Answer {
  readonly status: number;
  /** X-Etcd-Index; 0 without one. */
  readonly index: number;
  readonly text: string;
}

/** A server did not answer. */
export interface Silence {
  readonly problem: string;
  /** It may have got the request. */
  readonly sent: boolean;
}

export interface ClusterOptions {
  /** URLs, in the order in which they are tried. */
  readonly endpoints: readonly string[];
  readonly tls: () => ConnectionOptions;
  readonly user: User | null;
  /** How long a server may take to begin its answer; 0: for ever. */
  readonly headerTimeoutMs: number;
  /** How long all requests of a command may take, but for those that wait. */
  readonly totalTimeoutMs: number;
  readonly debug: (line: string) => void;
}

/** Node's timers take no longer time. */
const timerMaxMs = 2 ** 31 - 1;

export class V2Cluster {
  #endpoints: readonly string[];
  #deadline: AbortSignal;
  readonly #options: ClusterOptions;

  constructor(options: ClusterOptions) {
    this.#endpoints = options.endpoints;
    this.#options = options;
    this.#deadline = deadlineIn(options.totalTimeoutMs);
  }

  /** For a command that goes on: the time that it may take begins anew. */
  renewDeadline(): void {
    this.#deadline = deadlineIn(this.#options.totalTimeoutMs);
  }

  get endpoints(): readonly string[] {
    return this.#endpoints;
  }

  /** From now on `endpoints` are asked, after the one that answered last. */
  learn(endpoints: readonly string[]): void {
    const [proven] = this.#endpoints;
    this.#endpoints = [...new Set([proven!, ...endpoints])];
  }

  /** Any answer below 500. Throws ClusterError and AnswerError. */
  async send(request: V2Request): Promise<V2Answer> {
    const problems: string[] = [];
    for (const endpoint of this.#endpoints) {
      const outcome = await this.ask(endpoint, request);
      if ("status" in outcome && outcome.status < 500) {
        // Who served is asked first the next time.
        this.#endpoints = [endpoint, ...this.#endpoints.filter((other) => other !== endpoint)];
        return outcome;
      }
      if (!request.waits && this.#deadline.aborted) throw new AnswerError("context deadline exceeded");
      problems.push("status" in outcome ? serverProblem(endpoint, outcome.status) : outcome.problem);
      if (request.once && ("status" in outcome || outcome.sent)) break;
    }
    throw request.once ? new AnswerError(problems.at(-1)!) : new ClusterError(problems);
  }

  /** One server, whatever it answers. */
  async ask(endpoint: string, request: V2Request): Promise<V2Answer | Silence> {
    const { headerTimeoutMs, debug } = this.#options;
    debug(curlOf(endpoint, request));
    const late = new AbortController();
    const timer =
      headerTimeoutMs > 0 ? setTimeout(() => late.abort(), Math.min(headerTimeoutMs, timerMaxMs)) : undefined;
    const signal = request.waits ? late.signal : AbortSignal.any([late.signal, this.#deadline]);
    try {
      const response = await this.#start(endpoint, request, signal);
      clearTimeout(timer);
      const index = Number(response.headers["x-etcd-index"] ?? 0);
      // A wait that breaks off is one without a change: who waits begins again behind `index`, and misses nothing.
      const text = request.waits ? await readText(response).catch(() => "") : await readText(response);
      return { status: response.statusCode ?? 0, index, text };
    } catch (error) {
      const problem = late.signal.aborted
        ? `client: endpoint ${endpoint} exceeded header timeout`
        : dialProblem(error);
      return { problem, sent: !isOfConnecting(error) };
    } finally {
      clearTimeout(timer);
    }
  }

  #start(endpoint: string, request: V2Request, signal: AbortSignal): Promise<IncomingMessage> {
    const { user, tls } = this.#options;
    const [, base, prefix] = /^(unixs?:.*|\w+:\/\/[^/]*)(.*?)\/*$/.exec(endpoint)!;
    const headers = {
      ...(request.body ? { "content-type": request.body.type } : {}),
      ...(user ? { authorization: basic(user) } : {}),
    };
    return new Promise((resolve, reject) => {
      const { method } = request;
      const options = {
        path: `${prefix}${request.path}`,
        method,
        headers,
        agent: false,
        signal,
        tls,
      } as const;
      startRequest(base!, options, resolve).on("error", reject).end(request.body?.text);
    });
  }
}

function deadlineIn(ms: number): AbortSignal {
  // A response can arrive before even the shortest timer fires.
  return ms > 0 ? AbortSignal.timeout(Math.min(Math.ceil(ms), timerMaxMs)) : AbortSignal.abort();
}

/** Nothing was sent before it. */
function isOfConnecting(error: unknown): boolean {
  const first = error instanceof AggregateError ? error.errors[0] : error;
  const { syscall } = first as { syscall?: string };
  return syscall === "connect" || syscall === "getaddrinfo";
}

function serverProblem(endpoint: string, status: number): string {
  return status === 500 || status === 503
    ? `client: etcd member ${endpoint} has no leader`
    : `client: etcd member ${endpoint} returns server error [${status}]`;
}

function basic({ name, password }: User): string {
  return `Basic ${Buffer.from(`${name}:${password}`).toString("base64")}`;
}

/** What a person can try by hand; passwords are left out. */
function curlOf(endpoint: string, { method, path, body }: V2Request): string {
  const text = body?.text.replace(/("password":)"(?:[^"\\]|\\.)*"/, '$1"(hidden)"');
  const url = `${endpoint.replace(/\/+$/, "")}${path}`;
  return `cURL Command: curl -X ${method} ${url}${text === undefined ? "" : ` -d ${JSON.stringify(text)}`}`;
}

/** The body as JSON. Throws AnswerError. */
export function parseAnswer<Body>({ text, status }: V2Answer): Body {
  try {
    return JSON.parse(text) as Body;
  } catch (error) {
    throw new AnswerError(messageOf(error), status);
  }
}
