/** Reads the demo's state as its user does: through the guest book's URL, and with `agent`. */

import type { VolumeView } from "../../src/apps/data/volumes/core/views.ts";
import type { ProjectStatus } from "../../src/apps/deploy/projects/core/status.ts";
import { executable } from "../lab/cluster.ts";
import { attempt } from "../lab/command.ts";
import { until } from "../support/until.ts";
import { credentialsPath } from "./control.ts";

const volumeId = "web.guestbook/entries";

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

/** Whether the guest book has confirmed the entry. */
export async function sign(url: string, text: string): Promise<boolean> {
  try {
    const response = await fetch(url, {
      method: "POST",
      body: `text=${text}`,
      signal: AbortSignal.timeout(2000),
    });
    await response.text();
    return response.ok;
  } catch {
    return false;
  }
}

function agent(words: readonly string[]) {
  return attempt([executable, ...words, "--credentials", credentialsPath], { timeout: 20_000 });
}

/** The output of an `agent` command, or null if it fails. */
async function query<Result>(...words: string[]): Promise<Result | null> {
  const { code, stdout } = await agent([...words, "-o", "json"]);
  return code === 0 ? JSON.parse(stdout) : null;
}

export async function readVolume(): Promise<VolumeView | undefined> {
  const volumes = await query<VolumeView[]>("volume", "list");
  return volumes?.find(({ id }) => id === volumeId);
}

/** Whether the host reports to the leader. */
export async function isLive(host: string): Promise<boolean> {
  const status = await query<{ machines: { name: string; state: string }[] }>("status");
  return status?.machines.some(({ name, state }) => name === host && state === "live") === true;
}

/** Waits until a failover would be fast, and keep every answered write. Returns the host of the volume. */
export function isProtected(): Promise<string> {
  return until("the standby has every answered write", async () => {
    const { standby } = (await query<ProjectStatus>("project", "status", "guestbook")) ?? {};
    return standby?.promise?.slowBecause === null && standby.primary;
  });
}

/** False if one is left. */
export async function deleteKeptCopies(): Promise<boolean> {
  const volume = await readVolume();
  for (const { id } of volume?.copies ?? []) {
    const words = ["volume", "remove", volumeId, "--copy", `${id}`, "--confirm", volumeId];
    if ((await agent(words)).code !== 0) return false;
    console.log(`Deleted the data from before the failover: agent ${words.join(" ")}`);
  }
  return volume !== undefined;
}

export async function hasNoProblems(): Promise<boolean> {
  return (await agent(["status", "--check-all"])).code === 0;
}
