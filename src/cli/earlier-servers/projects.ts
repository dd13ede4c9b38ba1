/** The project commands, for a leader that keeps no record of a project. */
import { healthOf, type ProjectSummary } from "../../apps/projects/core/status.ts";
import type { ServiceChange } from "../../apps/services/core/views.ts";
import { projectOfVolume } from "../../apps/spec/grant.ts";
import { projectOf } from "../../apps/spec/names.ts";
import type { ApiClient } from "../client.ts";
import type { CommandContext } from "../operation/follow.ts";
import { forSteps, show } from "../output.ts";
import { followChanges } from "../service/follow.ts";
import { ofVolume } from "../volume/names.ts";
import { awaitTask } from "../volume/task.ts";

export async function deriveProjects(ids: readonly string[], client: ApiClient): Promise<ProjectSummary[]> {
  const all = Map.groupBy((await client.call("GET /argosy/v1/services")).services, ({ name }) =>
    projectOf(name),
  );
  const volumes = Map.groupBy(ids, projectOfVolume);
  return [...new Set([...all.keys(), ...volumes.keys()])].sort().map((name) => {
    const services = all.get(name) ?? [];
    const { health, status } = healthOf(services);
    return {
      name,
      health,
      status,
      stopped: health === "stopped",
      source: null,
      operation: null,
      imageData: [],
      services,
      volumes: volumes.get(name) ?? [],
    };
  });
}

/** Each request changes the next services in the order of their dependencies. Returns the exit code. */
export async function switchInSteps(
  name: string,
  verb: "stop" | "start",
  { client, given, terminal }: CommandContext,
): Promise<number> {
  const input = { params: { name }, body: { inOrder: !given.flag("detach") } };
  const changes: ServiceChange[] = [];
  const follow = (some: readonly ServiceChange[]): Promise<number> | number =>
    some.length > 0 ? followChanges(some, { client, given, terminal: forSteps(given, terminal) }) : 0;
  // A service that cannot start must not delay those that do not need it.
  const canWait = ({ hasDependents }: ServiceChange): boolean => hasDependents === false;
  let code = 0;
  while (code === 0) {
    const next = await client.call(`POST /argosy/v1/projects/:name/${verb}`, input);
    if (next.changes.length === 0) break;
    changes.push(...next.changes);
    code = await follow(next.changes.filter((change) => !canWait(change)));
  }
  code ||= await follow(changes.filter(canWait));
  show(given, terminal, { changes }, () => (changes.length > 0 ? "" : `There is nothing to ${verb}.\n`));
  return code;
}

export async function deleteData(
  volumes: readonly string[],
  secrets: readonly string[],
  context: CommandContext,
): Promise<void> {
  const { client, given } = context;
  for (const id of volumes) {
    const query = { confirm: id, ...(given.flag("forget") && { forget: true }) };
    const start = await client.call("DELETE /argosy/v1/volumes/:id", { ...ofVolume(id), query });
    await awaitTask(start, context, { isRemoval: true });
  }
  for (const name of secrets) await client.call("DELETE /argosy/v1/secrets/:name", { params: { name } });
}
