/** One JSON request to another host of the cluster. */
import type { Agent } from "node:http";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { startRequest } from "../../host/http-request.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import { httpStatusOf, TrustError, type TrustErrorCode } from "../core/errors.ts";

const responseBytesMax = 1 << 20;

export interface Call {
  readonly method: "GET" | "POST" | "DELETE";
  /** Below /argosy/v1. */
  readonly path: string;
  readonly body?: object;
  readonly tls: Dialing;
  readonly timeoutMs: number;
  /** Keeps connections open. */
  readonly pool?: Agent;
}

/** Rejects with the TrustError that the host responded with, or with `trust.unavailable`. */
export function callHost<Response>(
  url: string,
  { method, path, body, tls, timeoutMs, pool }: Call,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const fail = (cause: unknown): void => {
      const reason = signal.aborted ? `no response within ${timeoutMs / 1000} s` : reasonOf(cause);
      reject(new TrustError("trust.unavailable", `cannot reach ${url} (${reason})`, cause));
    };
    const headers = body === undefined ? {} : { "content-type": "application/json" };
    const options = { method, path: `/argosy/v1${path}`, headers, tls, signal, agent: pool ?? false };
    const request = startRequest(url, options, (response) => {
      let text = "";
      response.setEncoding("utf8").on("error", fail);
      response.on("data", (chunk: string) => {
        text += chunk;
        if (text.length > responseBytesMax) request.destroy(new Error("the response is too large"));
      });
      response.on("end", () => {
        const parsed = parseObject(text);
        if (parsed === null) fail(new Error("it is not a server of a cluster created by agent init"));
        else if (response.statusCode === 200) resolve(parsed as Response);
        else reject(errorOf(parsed, `${url} responded with status ${response.statusCode}`));
      });
    });
    request.on("error", fail).end(body && JSON.stringify(body));
  });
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
