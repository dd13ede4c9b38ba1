/** The volumes of a machine that is drained or taken out of the cluster. */
import { globSync } from "node:fs";
import type { DrainResult, VolumeMove, VolumeView } from "../../apps/data/volumes/core/views.ts";
import { volumesDirectory } from "../../apps/spec/model/volumes.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import { unlessFailed } from "../errors.ts";
import { type CommandContext, followOperation, resultOf } from "../operation/follow.ts";
import { waysOutOf } from "../volume/names.ts";

/** For advice only: none if they cannot be listed, as on a worker. */
export async function knownVolumes(client: ApiClient): Promise<readonly VolumeView[]> {
  return (await unlessFailed(client.optional("GET /argosy/v1/volumes")))?.volumes ?? [];
}

/** A line for each volume whose host goes away. */
export function strandedText(volumes: readonly VolumeView[]): string {
  return volumes
    .map((volume) =>
      volume.standby?.host
        ? escaping`Volume ${volume.id} has a standby on ${volume.standby.host}. If agent volume status ${volume.id} does not show a failover, run agent volume promote ${volume.id}\n`
        : escaping`Volume ${volume.id} stays on ${volume.host}. To use it without that host, ${waysOutOf(volume)}\n`,
    )
    .join("");
}

/** The volumes of the agent's own host, and what to tell the user before that host leaves. */
export async function ownVolumes(client: ApiClient): Promise<{ ids: readonly string[]; text: string }> {
  const known = await knownVolumes(client);
  const status = known.length > 0 ? await client.optional("GET /argosy/v1/status").catch(() => null) : null;
  const own = known.filter(({ host }) => host === status?.self.name);
  const isLocal = client.endpoint.startsWith("/");
  if (status !== null || !isLocal) return { ids: own.map(({ id }) => id), text: strandedText(own) };
  // A worker may not list volumes. The directories do not tell which replica's volume they are.
  const ids = globSync("*/*", { cwd: volumesDirectory }).sort();
  const text = escaping`This host's instances of ${ids.join(", ")} stay in ${volumesDirectory}. To use a volume without this host, find its ID with agent volume list on a server; then restore a backup with agent volume restore ID, or start empty with agent volume restore ID --empty\n`;
  return { ids, text: ids.length > 0 ? text : "" };
}

/** Returns the moves of each machine. All drains are requested first, so that an interrupt leaves none out. */
export async function moveVolumesOff(
  machines: readonly { readonly id?: string; readonly name: string }[],
  context: CommandContext,
): Promise<(readonly VolumeMove[])[]> {
  const { client, given, terminal } = context;
  const body = given.flag("force") ? { force: true } : {};
  const drains = [];
  for (const { id = "", name } of machines) {
    const { operation } = await client.call("POST /argosy/v1/machines/:id/drain", { params: { id }, body });
    drains.push({ id, name, operation });
  }
  const results = [];
  for (const { id, name, operation } of drains) {
    const moves = await followDrain(operation, context);
    for (const [error, group] of Map.groupBy(moves, (move) => move.error)) {
      const ids = group.map(({ volume }) => volume).join(", ");
      if (error)
        terminal.complain(`agent: ${group[0]!.host ? "" : `cannot move ${ids} off ${name || id}: `}${error}`);
    }
    results.push(moves);
  }
  return results;
}

async function followDrain(operation: number, context: CommandContext): Promise<readonly VolumeMove[]> {
  const view = await followOperation<DrainResult>(operation, context);
  const hasFailedMoves = view.state === "failed" && view.result.volumes.some(({ error }) => error);
  return (hasFailedMoves ? view.result : resultOf(view)).volumes;
}
