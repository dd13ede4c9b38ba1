/** One JSON request to another host of the cluster. */
import type { Agent } from "node:http";
import { errnoOf } from "../../../base/errors.ts";
import { isObject, jsonOrNull } from "../../../base/json.ts";
import { callAgent, StatusError, TransportError } from "../../../host/agent-client.ts";
import type { KeptConnections } from "../../../host/kept-connections.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
import { httpStatusOf, TrustError } from "../core/errors.ts";

/** The largest response is a stored file of 1 MiB, in base64. */
const bytesMax = 2 << 20;
const notAServer = "it is not a server of a cluster created by agent init";

export interface Call {
  readonly method: "GET" | "POST" | "DELETE";
  /** Below /argosy/v1. */
  readonly path: string;
  readonly body?: object | undefined;
  readonly tls: Dialing;
  readonly timeoutMs: number;
  /** Keeps connections open. */
  readonly pool?: Agent;
  /** See AgentRequest. */
  readonly kept?: KeptConnections;
}

/** Rejects with the TrustError that the host responded with, or with `trust.unavailable`. */
export async function callHost<Response>(url: string, { path, body, ...call }: Call): Promise<Response> {
  const unreachable = (reason: string, cause?: unknown): TrustError =>
    new TrustError("trust.unavailable", `cannot reach ${url} (${reason})`, cause);
  try {
    const response = jsonOrNull(
      await callAgent(url, { ...call, path: `/argosy/v1${path}`, json: body, bytesMax }),
    );
    if (response === null || typeof response !== "object") throw unreachable(notAServer);
    return response;
  } catch (error) {
    if (error instanceof TransportError) {
      const reason = reasons[error.reason] ?? error.message;
      throw unreachable(
        error.isAborted ? `no response within ${call.timeoutMs / 1000} s` : reason,
        error.cause,
      );
    }
    if (!(error instanceof StatusError)) throw error;
    if (!isObject(error.body)) throw unreachable(notAServer);
    const message = error.remoteMessage ?? `${url} responded with status ${error.status}`;
    throw new TrustError(error.remoteCode(httpStatusOf) ?? "trust.unavailable", message);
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
