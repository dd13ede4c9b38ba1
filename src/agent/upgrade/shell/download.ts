import { messageOf } from "../../../base/errors.ts";
import { streamFromAgent } from "../../../host/agent-client.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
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
  try {
    const response = await Promise.any(servers.map((url) => streamFromAgent(url, request))).catch(() => {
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
