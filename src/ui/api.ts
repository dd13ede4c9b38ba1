/** Requests to the public HTTP API, directly or through `agent ui`. */
import type { Api } from "../agent/routes.ts";
import { type InputArguments, requestOf } from "../host/routes/core/request.ts";

const tokenKey = "argosy.token";

export function sessionToken(): string | null {
  return localStorage.getItem(tokenKey);
}

export class ApiError extends Error {
  /** 0 if there was no response. */
  readonly status: number;
  readonly code: unknown;

  constructor(message: string, status: number, code?: unknown) {
    super(message);
    this.status = status;
    this.code = code;
  }

  /** The server has understood the request, and rejects it. */
  get isRejection(): boolean {
    return this.status >= 400 && this.status < 500;
  }

  get isDisconnected(): boolean {
    return this.status === 0 || this.status === 502;
  }
}

interface Options {
  readonly method?: string;
  /** A string is sent as it is. */
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
  readonly token?: string | null;
}

/** Rejects with ApiError unless the status is a success. */
async function request(path: string, options: Options = {}): Promise<Response> {
  const {
    body,
    method = body === undefined ? "GET" : "POST",
    signal = null,
    token = sessionToken(),
  } = options;
  const headers = {
    ...(token && { "x-argosy-token": token }),
    ...(body !== undefined && { "content-type": "application/json" }),
  };
  const text = typeof body === "string" ? body : (JSON.stringify(body) ?? null);
  const response = await fetch(`..${path}`, { method, headers, body: text, signal }).catch(() => {
    throw new ApiError("The server does not respond.", 0);
  });
  if (response.ok) return response;
  const { error, message } = await response.json().catch(() => ({}));
  throw new ApiError(
    String(error?.message ?? message ?? `HTTP status ${response.status}`),
    response.status,
    error?.code,
  );
}

/** The routes that are declared for the dashboard. */
export type Key = { [Each in keyof Api]: Api[Each]["isForDashboard"] extends true ? Each : never }[keyof Api];
export type CallArguments<K extends Key> = InputArguments<Api[K], Pick<Options, "signal">>;

function send(key: Key, input: Pick<Options, "signal"> = {}): Promise<Response> {
  const { path, ...rest } = requestOf(key, input);
  return request(path, { ...rest, signal: input.signal });
}

/** Rejects with ApiError unless the status is a success. */
export async function call<K extends Key>(key: K, ...[input]: CallArguments<K>): Promise<Api[K]["response"]> {
  const response = await send(key, input);
  if (response.status !== 200) return undefined;
  return key === "GET /metrics" ? response.text() : response.json();
}

/** Like `call`, for a response with one JSON value per line. */
export async function* stream<K extends Key>(
  key: K,
  ...[input]: CallArguments<K>
): AsyncGenerator<Api[K]["response"][]> {
  yield* recordsOf(await send(key, input));
}

/** For the JSON gateway and the login, which are not declared routes. */
export async function json<Body>(path: string, options?: Options): Promise<Body> {
  return (await request(path, options)).json();
}

/** Like `json`, for a response with one JSON value per line. */
export async function* records<Item>(path: string, options: Options): AsyncGenerator<Item[]> {
  yield* recordsOf(await request(path, options));
}

/** Yields the records in the groups in which they arrive. */
async function* recordsOf<Item>(response: Response): AsyncGenerator<Item[]> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = ""; ; ) {
      const { value, done } = await reader.read();
      if (done) return;
      const lines = (rest + value).split("\n");
      rest = lines.pop()!;
      yield lines.filter(Boolean).map((line) => JSON.parse(line));
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

/** Exchanges a one-time code for a session. Resolves to the problem, if there is one. */
export async function logIn(code: string): Promise<string | null> {
  try {
    const { token } = await json<{ token: string }>("/ui/login", { method: "POST", token: code });
    localStorage.setItem(tokenKey, token);
    return null;
  } catch (error) {
    return asApiError(error).message;
  }
}

/** Anything else is a response that broke off. */
export function asApiError(error: unknown): ApiError {
  return error instanceof ApiError ? error : new ApiError("The connection was interrupted.", 0);
}
