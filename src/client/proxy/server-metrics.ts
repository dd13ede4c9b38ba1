/** The proxy's /metrics is that of a server behind it, as in etcd. Its own metrics are at /proxy/metrics. */
import type { IncomingMessage } from "node:http";
import { messageOf } from "../../base/errors.ts";
import { startRequest } from "../../host/http-request.ts";
import type { Dialing } from "../../host/tls/dialing.ts";

/** For each server; Prometheus waits 10 s by default. */
const timeoutMs = 4000;
const bytesMax = 16 << 20;

/** The function asks the server that answered last, then the others. It throws if none answers. */
export function serverMetrics(endpoints: readonly string[], tls: Dialing): () => Promise<string> {
  let current = 0;
  return async () => {
    const problems: string[] = [];
    for (const at of endpoints.map((_, step) => (current + step) % endpoints.length)) {
      try {
        const text = await scrape(endpoints[at]!, tls);
        current = at;
        return text;
      } catch (error) {
        problems.push(`${endpoints[at]}: ${messageOf(error)}`);
      }
    }
    throw new Error(`cannot read the metrics of any server (${problems.join("; ")})`);
  };
}

async function scrape(endpoint: string, tls: Dialing): Promise<string> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const options = { path: "/metrics", tls, agent: false, signal: AbortSignal.timeout(timeoutMs) };
    startRequest(endpoint, options, resolve).on("error", reject).end();
  });
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += chunk;
    if (text.length > bytesMax) throw new Error(`the response exceeds ${bytesMax} bytes`);
  }
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  return text;
}
