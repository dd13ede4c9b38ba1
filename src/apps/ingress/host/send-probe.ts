/** Sends one probe of a route through this host's proxy. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { proxyFiles } from "../core/names.ts";
import { type ProbeRequest, probeTimeoutMs } from "../core/probes.ts";

/** HAProxy's limit for the headers of a response is lower. */
const headerBytesMax = 128 * 1024;

/** The status of the response. Null if the proxy itself does not respond, which says nothing about the replica. */
export async function sendProbe(runDirectory: string, probe: ProbeRequest): Promise<number | null> {
  const request = get({
    ...probe,
    socketPath: `${runDirectory}/${proxyFiles.probeSocket}`,
    agent: false,
    maxHeaderSize: headerBytesMax,
    signal: AbortSignal.timeout(2 * probeTimeoutMs),
  });
  request.on("error", () => {});
  try {
    const [response] = (await once(request, "response")) as [IncomingMessage];
    // An application may log an error if its response is cut off. The signal ends one that never finishes.
    response.on("error", () => {}).resume();
    return response.statusCode ?? null;
  } catch {
    return null;
  }
}
