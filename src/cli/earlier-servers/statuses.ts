/** Follows a service on a server that cannot wait for a change. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceStatus } from "../../apps/services/core/views.ts";
import type { ApiClient } from "../client.ts";
import { hasStatus, throughOutage } from "../response-errors.ts";
import { ofService } from "../service/names.ts";

const pollMs = { first: 100, max: 500, perService: 30 } as const;

/** With `pace`, it pauses first. */
export async function pollStatus(
  name: string,
  client: ApiClient,
  pace: { readonly followed: number; readonly elapsedMs: number } | null,
): Promise<ServiceStatus | null> {
  if (pace)
    await sleep(
      Math.max(pollMs.first, pace.followed * pollMs.perService, Math.min(pollMs.max, pace.elapsedMs / 100)),
    );
  return throughOutage(() => client.find("GET /argosy/v1/services/:name", ofService(name)));
}

/** True if the service is gone after a short pause. */
export async function pollRemoval(name: string, client: ApiClient): Promise<boolean> {
  // Once it is gone, a bare name may mean the service of a project, or be ambiguous.
  const found = await pollStatus(name, client, { followed: 1, elapsedMs: 0 }).catch((error: unknown) => {
    if (!hasStatus(error, 400)) throw error;
  });
  return found?.name !== name;
}
