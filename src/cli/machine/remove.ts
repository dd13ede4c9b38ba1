/** `agent machine remove`. */

import { isatty } from "node:tty";
import type { VolumeView } from "../../apps/volumes/core/views.ts";
import { escaping } from "../../base/printable.ts";
import { checkedName } from "../../trust/core/records.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { clusterText } from "../context/contexts.ts";
import { usageError } from "../errors.ts";
import { show, wantsJson } from "../output.ts";
import type { Terminal } from "../terminal.ts";
import { confirm } from "../volume/confirm.ts";
import { knownVolumes, strandedText } from "./volumes.ts";

export const handleRemove: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  if (given.maybe("host") && !given.flag("reset")) throw usageError("--host requires --reset");
  const client = await connect(given, terminal);
  const known = await knownVolumes(client);
  const volumes = known.filter(({ host }) => host === name);
  await announceData(name, known, given, terminal);
  const result = { name, volumes: volumes.map(({ id }) => id) };
  if (given.flag("reset")) {
    await (await import("./reset.ts")).resetOverSsh(name, client, given, terminal);
    const cluster = clusterText(given, terminal.environment);
    return show(given, terminal, result, () => `Removed ${name} from ${cluster}, and reset it.\n`);
  }
  await client.call("DELETE /argosy/v1/hosts/:name", {
    params: { name },
    query: given.flag("force") ? { force: true } : {},
  });
  return show(
    given,
    terminal,
    result,
    () =>
      `Removed ${name} and revoked its certificate. Run agent reset on it to stop its units and delete its data.\n`,
  );
};

/** Lists the data that stays on the host. In a terminal, it throws CliError unless the user then confirms. */
async function announceData(
  name: string,
  known: readonly VolumeView[],
  given: Arguments,
  terminal: Terminal,
): Promise<void> {
  const isThere = ({ host }: { readonly host: string }): boolean => host === name;
  const volumes = known.filter(isThere);
  const copies = known.flatMap(({ id, copies }) =>
    copies.filter(isThere).map((copy) => escaping`Kept copy ${copy.id} of ${id} stays on ${name}.\n`),
  );
  const text = strandedText(volumes) + copies.join("");
  if (text === "") return;
  if (wantsJson(given)) terminal.complain(...text.trimEnd().split("\n"));
  else terminal.out(text);
  if (volumes.length === 0 || given.flag("force") || !isatty(0) || !(await terminal.screen?.())) return;
  terminal.complain(
    `If ${name} is up, first move its volumes with agent machine drain ${name} --move-volumes.`,
  );
  const effect = `removes ${name} without moving ${volumes.map(({ id }) => id).join(", ")}`;
  await confirm({ name, effect, command: `agent machine remove ${name}` }, given, terminal);
}
