/** `agent machine remove`. */

import type { VolumeView } from "../../apps/data/volumes/core/views.ts";
import { projectOfVolume } from "../../apps/spec/model/grant.ts";
import { handoverMs } from "../../apps/spec/model/standby.ts";
import { escaping } from "../../base/printable.ts";
import { checkedName } from "../../cluster/trust/core/records.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { clusterText } from "../context/contexts.ts";
import { usageError } from "../errors.ts";
import { show, wantsJson } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { knownVolumes, strandedText } from "./volumes.ts";

export const handleRemove: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  if (given.maybe("host") && !given.flag("reset")) throw usageError("--host requires --reset");
  const client = await connect(given, terminal);
  const { hosts = [] } = (await client.optional("GET /argosy/v1/hosts")) ?? {};
  const known = withoutHandovers(name, await knownVolumes(client), given, terminal);
  const volumes = known.filter(({ host }) => host === name);
  const result = { name, volumes: volumes.map(({ id }) => id) };
  // A server cannot report its own removal, and the context would go on using it.
  for (const host of hosts) if (host.name === name) client.avoid(host.address);
  if (given.flag("reset")) {
    await (await import("./reset.ts")).resetOverSsh(name, { client, given, terminal });
    reportData(name, known, given, terminal);
    const cluster = clusterText(given, terminal.environment);
    return show(given, terminal, result, () => `Removed ${name} from ${cluster}, and reset it.\n`);
  }
  await client.call("DELETE /argosy/v1/hosts/:name", {
    params: { name },
    query: {
      ...(given.flag("force") && { force: true }),
      ...(given.flag("leave-data") && { leaveData: true }),
    },
    timeoutMs: handoverMs + 20_000,
  });
  reportData(name, known, given, terminal);
  return show(
    given,
    terminal,
    result,
    () =>
      `Removed ${name} and revoked its certificate. Run agent reset on it to stop its units and delete its data.\n`,
  );
};

/** Says what happens to the projects with a standby. Their volumes leave a live host, unless the removal is forced. */
function withoutHandovers(
  name: string,
  volumes: readonly VolumeView[],
  given: Arguments,
  terminal: Terminal,
): readonly VolumeView[] {
  const pooled = volumes.filter(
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
  return given.flag("force") ? volumes : volumes.filter((each) => !pooled.includes(each));
}

/** Lists the data that has stayed on the removed host. */
function reportData(
  name: string,
  volumes: readonly VolumeView[],
  given: Arguments,
  terminal: Terminal,
): void {
  const isThere = ({ host }: { readonly host: string }): boolean => host === name;
  const copies = volumes.flatMap(({ id, copies }) =>
    copies.filter(isThere).map((copy) => escaping`Kept copy ${copy.id} of ${id} stays on ${name}.\n`),
  );
  const text = [strandedText(volumes.filter(isThere)), ...copies].join("");
  if (text === "") return;
  if (wantsJson(given)) terminal.complain(...text.trimEnd().split("\n"));
  else terminal.out(text);
}
