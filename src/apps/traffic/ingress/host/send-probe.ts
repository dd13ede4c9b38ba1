/** Sends one probe of a route through this host's proxy. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { proxyFiles } from "../core/names.ts";
import { type ProbeRequest, probeTimeoutMs, redirected } from "../core/probes.ts";

/** HAProxy's limit for the headers of a response is lower. */
const headerBytesMax = 128 * 1024;
const redirectsMax = 3;

/** The status of the last response. Null if the proxy itself does not respond, which says nothing about the replica. */
export async function sendProbe(runDirectory: string, first: ProbeRequest): Promise<number | null> {
  let probe = first;
  for (let redirects = 0; ; redirects++) {
    const response = await responseTo(runDirectory, probe);
    if (!response?.statusCode) return null;
    const next =
      redirects < redirectsMax && redirected(probe, response.statusCode, response.headers.location);
    if (!next) return response.statusCode;
    probe = next;
  }
}

async function responseTo(runDirectory: string, probe: ProbeRequest): Promise<IncomingMessage | null> {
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
    return response;
  } catch {
    return null;
  }
}
