/** Reads the overlay's configuration from the servers, because the local agent may not run, and a worker's does not serve it. */
import { utf8 } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import { silent } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { systemClock as clock } from "../../../host/clock.ts";
import { TrustError } from "../core/errors.ts";
import { networkPrefix } from "../core/records.ts";
import type { HostFiles } from "./host-files.ts";

/** The JSON, or null without an overlay. Throws AgentError. */
export async function fetchNetworkConfig(files: HostFiles, attemptsMax = 3): Promise<string | null> {
  const options = {
    endpoints: files.settings()!.servers,
    tls: files.dialing(silent),
    requestTimeoutMs: 5000,
  };
  const { RemoteKv } = await import("../../../store/client/remote-kv.ts");
  const kv = new RemoteKv(options, { clock, logger: silent });
  // Serializable, because the firewall may be the reason why there is no quorum.
  const request = { key: utf8.encode(`${networkPrefix}/config`), serializable: true };
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        const [stored] = (await kv.range(request)).kvs;
        return stored ? utf8.decode(stored.value) : null;
      } catch (error) {
        if (attempt === attemptsMax)
          throw new TrustError(
            "trust.unavailable",
            `cannot read the network configuration (${messageOf(error)}); check that a server is running`,
          );
        // A follower may not have applied this host's join yet.
        await sleep(clock, 1000);
      }
    }
  } finally {
    kv.close();
  }
}
