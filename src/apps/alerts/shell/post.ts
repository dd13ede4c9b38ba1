/** One request to a webhook. */
import { request as plainRequest } from "node:http";
import { request as secureRequest } from "node:https";
import { errnoOf } from "../../../base/errors.ts";
import { agentVersion } from "../../../base/version.ts";
import type { WebhookRequest, WebhookResult } from "../core/webhooks.ts";

export const webhookTimeoutMs = 8000;

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "the connection was closed",
  ENOTFOUND: "the host name does not resolve",
  EAI_AGAIN: "the DNS lookup failed",
  EPROTO: "the receiver does not speak TLS",
  ERR_INVALID_URI: "the user name or password is not percent-encoded",
};

/** Never rejects. It follows no redirect and reads no body, so a response of any size costs nothing. */
export async function post(
  url: string,
  { method, headers, body }: WebhookRequest,
  timeoutMs = webhookTimeoutMs,
): Promise<WebhookResult> {
  const signal = AbortSignal.timeout(timeoutMs);
  const options = {
    method,
    signal,
    agent: false,
    headers: { ...headers, "user-agent": `argosy/${agentVersion}` },
  };
  try {
    return await new Promise((resolve, reject) => {
      const request = (url.startsWith("https:") ? secureRequest : plainRequest)(url, options, (response) => {
        const seconds = Number(response.headers["retry-after"]);
        resolve({ status: response.statusCode!, ...(seconds > 0 && { retryAfterMs: seconds * 1000 }) });
        response.destroy();
      });
      // An upgrade closes the request without a response or an error.
      request.on("error", reject).on("close", reject).end(body);
    });
  } catch (error) {
    if (signal.aborted) return { failure: `no response within ${timeoutMs / 1000} s` };
    const code = error instanceof URIError ? "ERR_INVALID_URI" : (errnoOf(error) ?? "ECONNRESET");
    if (/CERT|SIGNATURE|ISSUER/.test(code))
      return { failure: `the receiver's certificate is not trusted (${code}); see NODE_EXTRA_CA_CERTS` };
    return { failure: reasons[code] ?? `the request failed (${code})` };
  }
}
