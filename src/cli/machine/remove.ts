/** `agent machine remove`. */

import { isatty } from "node:tty";
import type { ImageDataView } from "../../apps/projects/core/status.ts";
import { projectOfVolume } from "../../apps/spec/grant.ts";
import { handoverMs } from "../../apps/spec/standby.ts";
import type { VolumeView } from "../../apps/volumes/core/views.ts";
import { escaping } from "../../base/printable.ts";
import { checkedName } from "../../trust/core/records.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { clusterText } from "../context/contexts.ts";
import { CliError, usageError } from "../errors.ts";
import { show, wantsJson } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { confirm } from "../volume/confirm.ts";
import { strandedText } from "./volumes.ts";

export const handleRemove: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  if (given.maybe("host") && !given.flag("reset")) throw usageError("--host requires --reset");
  const client = await connect(given, terminal);
  const { hosts = [] } = (await client.optional("GET /argosy/v1/hosts")) ?? {};
  const known = withoutHandovers(name, await readData(name, client, terminal), given, terminal);
  const volumes = known.volumes.filter(({ host }) => host === name);
  await announceData(name, known, given, terminal);
  const result = { name, volumes: volumes.map(({ id }) => id) };
  // A server cannot report its own removal, and the context would go on using it.
  for (const host of hosts) if (host.name === name) client.avoid(host.address);
  if (given.flag("reset")) {
    await (await import("./reset.ts")).resetOverSsh(name, { client, given, terminal });
    const cluster = clusterText(given, terminal.environment);
    return show(given, terminal, result, () => `Removed ${name} from ${cluster}, and reset it.\n`);
  }
  await client.call("DELETE /argosy/v1/hosts/:name", {
    params: { name },
    query: given.flag("force") ? { force: true } : {},
    timeoutMs: handoverMs + 20_000,
  });
  return show(
    given,
    terminal,
    result,
    () =>
      `Removed ${name} and revoked its certificate. Run agent reset on it to stop its units and delete its data.\n`,
  );
};

interface KnownData {
  readonly volumes: readonly VolumeView[];
  readonly imageData: readonly ImageDataView[];
}

/** Says what happens to the projects with a standby. Their volumes leave a live host, unless the removal is forced. */
function withoutHandovers(name: string, known: KnownData, given: Arguments, terminal: Terminal): KnownData {
  const pooled = known.volumes.filter(
    ({ host, standby, state }) => host === name && standby && state !== "unavailable",
  );
  for (const [project, [volume]] of Map.groupBy(pooled, ({ id }) => projectOfVolume(id))) {
    const { ageMs } = volume!.standby!;
    terminal.complain(
      given.flag("force")
        ? `agent: warning: ${project} loses the writes of the last ${ageMs === null ? "unknown number of" : Math.ceil(ageMs / 1000)} seconds, and any in the next 20, until its replicas on ${name} have stopped`
        : `agent: note: ${project} first moves to its standby, with all its writes`,
    );
  }
  return given.flag("force")
    ? known
    : { ...known, volumes: known.volumes.filter((each) => !pooled.includes(each)) };
}

/** A cluster without a leader cannot list its data, and its hosts must still be removable. */
async function readData(name: string, client: ApiClient, terminal: Terminal): Promise<KnownData> {
  try {
    const [{ volumes }, { projects }] = await Promise.all([
      client.call("GET /argosy/v1/volumes"),
      client.call("GET /argosy/v1/projects"),
    ]);
    return { volumes, imageData: projects.flatMap((project) => project.imageData) };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    // If the caller is rejected, the removal fails with its own error.
    const isRejected = error.detail.code === "cli.refused" && error.detail.status < 500;
    if (!isRejected)
      terminal.complain(`agent: warning: cannot list the data that stays on ${name}: ${error.message}`);
    return { volumes: [], imageData: [] };
  }
}

/** Lists the data that stays on the host. In a terminal, it throws CliError unless the user then confirms. */
async function announceData(
  name: string,
  known: KnownData,
  given: Arguments,
  terminal: Terminal,
): Promise<void> {
  const isThere = ({ host }: { readonly host: string }): boolean => host === name;
  const volumes = known.volumes.filter(isThere);
  const imageData = known.imageData.filter(isThere);
  const copies = known.volumes.flatMap(({ id, copies }) =>
    copies.filter(isThere).map((copy) => escaping`Kept copy ${copy.id} of ${id} stays on ${name}.\n`),
  );
  const unmounted = imageData.map(
    ({ service, paths }) =>
      escaping`The data of ${service} in ${paths.join(", ")} stays on ${name}. To move it, first mount a named volume there and deploy.\n`,
  );
  const text = [strandedText(volumes), ...unmounted, ...copies].join("");
  if (text === "") return;
  if (wantsJson(given)) terminal.complain(...text.trimEnd().split("\n"));
  else terminal.out(text);
  const unmoved = [
    ...volumes.map(({ id }) => id),
    ...imageData.map(({ service }) => `the data of ${service}`),
  ];
  if (unmoved.length === 0 || given.flag("force") || !isatty(0) || !(await terminal.screen?.())) return;
  terminal.complain(
    `If ${name} is up, first move its volumes with agent machine drain ${name} --move-volumes.`,
  );
  const effect = `removes ${name} without moving ${unmoved.join(", ")}`;
  await confirm({ name, effect, command: `agent machine remove ${name}` }, given, terminal);
}
