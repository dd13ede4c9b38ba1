/** One JSON request to another host of the cluster. */
import type { Agent } from "node:http";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { readText, send, TransportError } from "../../host/agent-client.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import { httpStatusOf, TrustError, type TrustErrorCode } from "../core/errors.ts";

/** The largest response is a stored file of 1 MiB, in base64. */
const responseBytesMax = 2 << 20;

export interface Call {
  readonly method: "GET" | "POST" | "DELETE";
  /** Below /argosy/v1. */
  readonly path: string;
  readonly body?: object | undefined;
  readonly tls: Dialing;
  readonly timeoutMs: number;
  /** Keeps connections open. */
  readonly pool?: Agent;
}

/** Rejects with the TrustError that the host responded with, or with `trust.unavailable`. */
export async function callHost<Response>(
  url: string,
  { method, path, body, tls, timeoutMs, pool }: Call,
): Promise<Response> {
  const signal = AbortSignal.timeout(timeoutMs);
  const unreachable = (cause: unknown): TrustError => {
    const reason = signal.aborted ? `no response within ${timeoutMs / 1000} s` : reasonOf(cause);
    return new TrustError("trust.unavailable", `cannot reach ${url} (${reason})`, cause);
  };
  try {
    const response = await send(url, { method, path: `/argosy/v1${path}`, json: body, tls, signal, pool });
    const parsed = parseObject(await readText(response, responseBytesMax));
    if (parsed === null)
      throw unreachable(new Error("it is not a server of a cluster created by agent init"));
    if (response.statusCode === 200) return parsed as Response;
    throw errorOf(parsed, `${url} responded with status ${response.statusCode}`);
  } catch (error) {
    throw error instanceof TransportError ? unreachable(error.cause) : error;
  }
}

/** Tries the hosts in order until one is available. Rejects as the last one did. */
export async function callAny<Response>(urls: readonly string[], call: Call): Promise<Response> {
  let last = new TrustError("trust.unavailable", "no other server is known");
  for (const url of urls) {
    try {
      return await callHost<Response>(url, call);
    } catch (error) {
      if (!(error instanceof TrustError) || error.code !== "trust.unavailable") throw error;
      last = error;
    }
  }
  throw last;
}

/** True if the call failed because one side did not accept the other's certificate. */
export function isCertificateRejected({ cause }: TrustError): boolean {
  return /^(ECONNRESET|EPIPE|UNABLE_TO_)/.test(errnoOf(cause) ?? "");
}

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "the connection was closed; the certificate may be expired or revoked",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  EPROTO: "it does not speak TLS",
};

function reasonOf(cause: unknown): string {
  return reasons[errnoOf(cause) ?? ""] ?? messageOf(cause);
}

function parseObject(text: string): object | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" ? value : null;
  } catch {
    return null;
  }
}

function errorOf({ error }: { error?: { code?: unknown; message?: unknown } }, fallback: string): TrustError {
  const code = String(error?.code);
  const known = Object.hasOwn(httpStatusOf, code) ? (code as TrustErrorCode) : "trust.unavailable";
  return new TrustError(known, typeof error?.message === "string" ? error.message : fallback);
}
