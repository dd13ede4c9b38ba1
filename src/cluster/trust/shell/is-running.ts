/** Decides whether a joining host may take over a name. */
import type { Clock } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { TrustError } from "../core/errors.ts";
import { checkInMs, type HostView } from "../core/messages.ts";

/** A host that went down a moment ago still counts as up, so this waits for new contact or for its silence to show. The leader is always in contact. */
export async function isRunning(
  name: string,
  listHosts: () => Promise<HostView[]>,
  clock: Clock,
): Promise<boolean> {
  for (let silentMs = 0; ; await sleep(clock, checkInMs / 4)) {
    const host = (await listHosts()).find((each) => each.name === name);
    if (host?.state === "unknown")
      throw new TrustError("trust.unavailable", "the servers have no leader; check agent status on a server");
    if (host?.state !== "up") return false;
    if (host.lastContactMs === null || host.lastContactMs <= silentMs) return true;
    silentMs = host.lastContactMs;
  }
}
