/** The volumes of a machine that is drained or taken out of the cluster. */
import { globSync } from "node:fs";
import { volumesDirectory } from "../../apps/spec/volumes.ts";
import type { VolumeView } from "../../apps/volumes/core/views.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import { CliError } from "../errors.ts";
import { throughOutage } from "../response-errors.ts";
import { ofVolume, waysOutOf } from "../volume/names.ts";
import { completeMove, reportProblems, type TaskContext } from "../volume/task.ts";

/** For advice only: none if they cannot be listed, as on a worker or with an earlier release. */
export async function knownVolumes(client: ApiClient): Promise<readonly VolumeView[]> {
  try {
    return (await client.optional("GET /argosy/v1/volumes"))?.volumes ?? [];
  } catch (error) {
    if (error instanceof CliError) return [];
    throw error;
  }
}

/** A line for each volume whose host goes away. */
export function strandedText(volumes: readonly VolumeView[]): string {
  return volumes
    .map(
      (volume) =>
        escaping`Volume ${volume.id} stays on ${volume.host}. To use it without that host, ${waysOutOf(volume)}\n`,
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

export interface VolumeMove {
  readonly volume: string;
  /** Null if it has not moved. */
  readonly host: string | null;
  readonly error?: string;
}

/** One replica at a time, so that only one is down, and the scheduler sees each result before it chooses the next host. */
export async function moveVolumesOff(machine: string, context: TaskContext): Promise<VolumeMove[]> {
  const { client, given, terminal } = context;
  const body = given.flag("force") ? { force: true } : {};
  const { volumes } = await throughOutage(() => client.call("GET /argosy/v1/volumes"));
  const moves = new Map<string, VolumeMove>();
  for (const { id, host } of volumes.filter(({ machineId }) => machineId === machine)) {
    if (moves.has(id)) continue;
    let group = [id];
    try {
      const start = await client.call("POST /argosy/v1/volumes/:id/move", { ...ofVolume(id), body });
      group = [...start.volumes];
      const { problems } = await completeMove(start, body, context);
      reportProblems(problems, terminal);
      const error = problems.length > 0 ? { error: problems.join("; ") } : {};
      for (const volume of group) moves.set(volume, { volume, host: start.host, ...error });
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      terminal.complain(`agent: cannot move ${group.join(", ")} off ${host}: ${error.message}`);
      for (const volume of group) moves.set(volume, { volume, host: null, error: error.message });
    }
  }
  return [...moves.values()];
}
