/**
 * The HTTP client for requests from one agent to another: TLS, the agent token, timeouts, size limits and error responses. Callers
 * translate its two errors into their own.
 */
import type { Agent, IncomingMessage } from "node:http";
import { pipeline, type Readable } from "node:stream";
import { AgentError, errnoOf, messageOf } from "../base/errors.ts";
import { jsonOrNull } from "../base/json.ts";
import { startRequest } from "./http-request.ts";
import type { KeptConnections } from "./kept-connections.ts";
import type { Dialing } from "./tls/dialing.ts";

/** The token that an agent presents to other agents while etcd's authentication is enabled. */
export interface PassHolder {
  /** The Authorization header, or undefined until a token has been needed. */
  header(): string | undefined;
  /** Called after a 401. Resolves with true if there is a new token. */
  renew(): Promise<boolean>;
}

export interface AgentHost {
  readonly name: string;
  readonly machineId: string;
  /** Its client URL, if it is known. */
  readonly url: string | undefined;
  readonly tls: Dialing;
}

export interface AgentRequest {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** With the query. */
  readonly path: string;
  readonly json?: unknown;
  /** A body that is sent as it is read, in place of `json`. The response can start before it ends. */
  readonly stream?: Readable;
  readonly tls: Dialing | undefined;
  /** After a 401, the token is renewed and the request is sent again, unless it has a `stream`. */
  readonly pass?: PassHolder;
  /** Aborts the request and its response. */
  readonly signal?: AbortSignal | undefined;
  /** For each attempt, because a slow renewal of the token could use it up. */
  readonly timeoutMs?: number;
  /** The limit for the body that `callAgent` reads. */
  readonly bytesMax?: number;
  /** Without a pool, the request has its own connection. */
  readonly pool?: Agent | undefined;
  /** In place of `pool`. If the host resets the connection, as after a reboot, the request is sent again on one of its own. */
  readonly kept?: KeptConnections | undefined;
  /** Called when the request's own connection is established. Until then, nothing has been sent. */
  readonly onConnect?: () => void;
}

const defaultBytesMax = 64 * 1024;

/** The connection failed or was aborted, or the response was too large. `cause` is the original error. */
export class TransportError extends AgentError<{ code: "http.transport" }> {
  override readonly name = "TransportError";
  /** True if the request's timeout or signal ended it. */
  isAborted = false;

  constructor(cause: unknown) {
    super(messageOf(cause), { code: "http.transport" }, { cause });
  }

  get reason(): string {
    return this.isAborted ? "timed out" : (errnoOf(this.cause) ?? this.message);
  }
}

/** The response has a status other than 2xx. */
export class StatusError extends AgentError<{ code: "http.status" }> {
  override readonly name = "StatusError";
  readonly status: number;
  /** Null if it is not JSON. Not validated. */
  readonly body: { readonly error?: { readonly code?: unknown; readonly message?: unknown } } | null;

  constructor(status: number, text: string) {
    super(`status ${status}`, { code: "http.status" });
    this.status = status;
    this.body = jsonOrNull(text);
  }

  get remoteMessage(): string | undefined {
    const message = this.body?.error?.message;
    return typeof message === "string" ? message : undefined;
  }

  /** The error code in the body, if it is a key of `known`. */
  remoteCode<Code extends string>(known: Readonly<Record<Code, unknown>>): Code | undefined {
    const code = this.body?.error?.code;
    return typeof code === "string" && Object.hasOwn(known, code) ? (code as Code) : undefined;
  }
}

/** Resolves with the body of a 2xx response. `origin` is a URL without a path. Rejects with TransportError or StatusError. */
export function callAgent(origin: string, request: AgentRequest): Promise<string> {
  const read = (response: IncomingMessage): Promise<string> => readText(response, request.bytesMax);
  if (!request.kept) return exchange(origin, request, read);
  return exchange(origin, { ...request, pool: request.kept.poolFor(origin) }, read).catch(
    (error: unknown) => {
      if (!(error instanceof TransportError && ["ECONNRESET", "EPIPE"].includes(error.reason))) throw error;
      return exchange(origin, request, read);
    },
  );
}

/** Like `callAgent`, but resolves when the headers have arrived. The timeout does not apply to the body. */
export function streamFromAgent(
  origin: string,
  request: Omit<AgentRequest, "kept">,
): Promise<IncomingMessage> {
  return exchange(origin, request, async (response) => response);
}

async function exchange<Result>(
  origin: string,
  request: AgentRequest,
  read: (response: IncomingMessage) => Promise<Result>,
): Promise<Result> {
  const { pass, stream, timeoutMs } = request;
  const attempt = async (authorization: string | undefined): Promise<Result> => {
    // The timer of AbortSignal.timeout cannot be cancelled, and would wake an idle agent once more for each report.
    const timeout = new AbortController();
    const timer = timeoutMs === undefined ? undefined : setTimeout(() => timeout.abort(), timeoutMs).unref();
    const signal = request.signal ? AbortSignal.any([request.signal, timeout.signal]) : timeout.signal;
    try {
      const response = await send(origin, { ...request, signal }, authorization);
      const status = response.statusCode!;
      if (status >= 200 && status < 300) return await read(response);
      throw new StatusError(status, await readText(response).catch(() => ""));
    } catch (error) {
      if (error instanceof TransportError) error.isAborted = signal.aborted;
      throw error;
    } finally {
      clearTimeout(timer);
    }
  };
  const presented = pass?.header();
  return attempt(presented).catch(async (error: unknown) => {
    if (!pass || !(error instanceof StatusError) || error.status !== 401) throw error;
    const isRenewed = await pass.renew();
    const current = pass.header();
    const hasNewToken = isRenewed || (current !== undefined && current !== presented);
    if (!hasNewToken || stream) throw error;
    return attempt(current);
  });
}

function send(
  origin: string,
  request: AgentRequest,
  authorization: string | undefined,
): Promise<IncomingMessage> {
  const { method, path, json, stream, tls, signal, pool, onConnect } = request;
  const headers = {
    ...(json !== undefined && { "content-type": "application/json" }),
    ...(stream && { "content-type": "application/octet-stream", "transfer-encoding": "chunked" }),
    ...(authorization !== undefined && { authorization }),
  };
  return new Promise((resolve, reject) => {
    const outgoing = startRequest(
      origin,
      { method, path, headers, tls, signal, agent: pool ?? false },
      resolve,
    );
    const fail = (error: unknown): void => reject(new TransportError(error));
    outgoing.on("error", fail);
    if (onConnect)
      outgoing.on("socket", (socket) =>
        socket.once("encrypted" in socket ? "secureConnect" : "connect", onConnect),
      );
    if (stream === undefined) outgoing.end(JSON.stringify(json));
    else pipeline(stream, outgoing, (error) => error && fail(error)).flushHeaders();
  });
}

/** The whole body. Rejects with TransportError. */
export async function readText(
  response: IncomingMessage,
  bytesMax: number = defaultBytesMax,
): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of response) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw new Error("response is too large");
      chunks.push(chunk);
    }
  } catch (error) {
    throw new TransportError(error);
  }
  return Buffer.concat(chunks).toString("utf8");
}
