/** Fetches an executable from the server that the admin uploaded it to. */
import type { IncomingMessage } from "node:http";
import { messageOf } from "../../base/errors.ts";
import { send } from "../../host/agent-client.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import { UpgradeError } from "../core/errors.ts";

const silenceMs = 30_000;

/** `tls` accepts only the certificates of servers. Throws UpgradeError. */
export async function* download(
  sha256: string,
  { servers, tls, signal }: { servers: readonly string[]; tls: Dialing; signal: AbortSignal },
): AsyncGenerator<Buffer> {
  const done = new AbortController();
  const timer = setTimeout(() => done.abort(), silenceMs);
  const path = `/argosy/v1/upgrade/files/${sha256}`;
  const request = { method: "GET", path, tls, signal: AbortSignal.any([signal, done.signal]) } as const;
  const ask = async (url: string): Promise<IncomingMessage> => {
    const response = await send(url, request);
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
    return response;
  };
  try {
    const response = await Promise.any(servers.map(ask)).catch(() => {
      throw new Error("no reachable server has the file");
    });
    for await (const chunk of response) {
      timer.refresh();
      yield chunk;
    }
  } catch (cause) {
    throw new UpgradeError(
      "upgrade.unavailable",
      `cannot download the executable (${messageOf(cause)})`,
      cause,
    );
  } finally {
    clearTimeout(timer);
    done.abort();
  }
}
