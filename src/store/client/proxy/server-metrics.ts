import { messageOf } from "../../../base/errors.ts";
import { callAgent } from "../../../host/agent-client.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";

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
        const text = await callAgent(endpoints[at]!, {
          method: "GET",
          path: "/metrics",
          tls,
          timeoutMs,
          bytesMax,
        });
        current = at;
        return text;
      } catch (error) {
        problems.push(`${endpoints[at]}: ${messageOf(error)}`);
      }
    }
    throw new Error(`cannot read the metrics of any server (${problems.join("; ")})`);
  };
}
