/** Reads the demo's state as its user does: through the guest book's URL, and with `agent`. */
import type { VolumeView } from "../../src/apps/volumes/core/views.ts";
import { executable } from "../lab/cluster.ts";
import { attempt } from "../lab/command.ts";
import { until } from "../support/until.ts";
import { credentialsPath } from "./control.ts";

/** Null if the guest book does not respond. */
export async function readEntries(url: string): Promise<string[] | null> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(2000) });
    const text = await response.text();
    return response.ok ? text.split("\n").slice(0, -1) : null;
  } catch {
    return null;
  }
}

/** The output of an `agent` command, or null if it fails. */
async function query<Result>(...words: string[]): Promise<Result | null> {
  const command = [executable, ...words, "-o", "json", "--credentials", credentialsPath];
  const { code, stdout } = await attempt(command, { timeout: 20_000 });
  return code === 0 ? JSON.parse(stdout) : null;
}

export async function readVolume(): Promise<VolumeView | undefined> {
  const volumes = await query<VolumeView[]>("volume", "list");
  return volumes?.find(({ id }) => id === "web.guestbook/entries");
}

/** Whether the host reports to the leader. */
export async function isLive(host: string): Promise<boolean> {
  const status = await query<{ machines: { name: string; state: string }[] }>("status");
  return status?.machines.some(({ name, state }) => name === host && state === "live") === true;
}

/** Waits until the standby has every write that was acknowledged by `time`. Returns the volume. */
export function standbyHasWritesOf(time: number): Promise<VolumeView> {
  return until("the standby has a current copy", async () => {
    const elapsedMs = Date.now() - time;
    const volume = await readVolume();
    const { state, ageMs = null } = volume?.standby ?? {};
    return state === "current" && ageMs !== null && ageMs < elapsedMs && volume;
  });
}
