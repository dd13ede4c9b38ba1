/** One HTTP request that need not be a declared route, or well-formed. */
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { text } from "node:stream/consumers";

/** `endpoint` is an http, https or unix URL. */
export function rawRequest(endpoint: string, method: string, path: string, body?: string, tls = {}) {
  const { protocol, hostname, port, pathname } = new URL(endpoint);
  const place = protocol === "unix:" ? { socketPath: pathname } : { host: hostname, port };
  const headers = body === undefined ? {} : { "content-type": "application/json" };
  const options = {
    ...place,
    ...tls,
    method,
    path,
    headers,
    agent: false,
    signal: AbortSignal.timeout(60_000),
  };
  return new Promise<{ status: number; text: string }>((resolve, reject) => {
    (protocol === "https:" ? httpsRequest : httpRequest)(options, (response) =>
      text(response).then((text) => resolve({ status: response.statusCode, text }), reject),
    )
      .on("error", reject)
      .end(body);
  });
}
