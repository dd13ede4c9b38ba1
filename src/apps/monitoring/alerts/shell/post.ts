/** One request to a webhook. */
import { type HttpClient, HttpError } from "../../../../host/outgoing/http-client.ts";
import type { WebhookRequest, WebhookResult } from "../core/webhooks.ts";

export const webhookTimeoutMs = 8000;

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "the connection was closed",
  ENOTFOUND: "the host name does not resolve",
  EAI_AGAIN: "the DNS lookup failed",
};

/** Never rejects. It follows no redirect and reads no body, so a response of any size costs nothing. */
export async function post(
  client: HttpClient,
  url: string,
  request: WebhookRequest,
  timeoutMs = webhookTimeoutMs,
): Promise<WebhookResult> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const { statusCode, headers } = (await client.send(new URL(url), { ...request, signal })).destroy();
    const seconds = Number(headers["retry-after"]);
    return { status: statusCode!, ...(seconds > 0 && { retryAfterMs: seconds * 1000 }) };
  } catch (error) {
    if (signal.aborted) return { failure: `no response within ${timeoutMs / 1000} s` };
    return { failure: error instanceof HttpError ? reasonOf(error) : "the URL is not valid" };
  }
}

function reasonOf({ code, message }: HttpError): string {
  if (code === "http.untrusted")
    return `the receiver's certificate is not trusted (${message}); install its CA on the servers`;
  if (code === "http.not-tls") return "the receiver does not speak TLS";
  if (code === "http.proxy") return `${message}; check the proxy variables on the servers`;
  return reasons[message] ?? `the request failed (${message})`;
}
