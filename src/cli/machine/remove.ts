/** `agent machine remove`. */

import { checkedName } from "../../trust/core/records.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { clusterText } from "../context/contexts.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";
import { knownVolumes, strandedText } from "./volumes.ts";

export const handleRemove: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  if (given.maybe("host") && !given.flag("reset")) throw usageError("--host requires --reset");
  const client = await connect(given, terminal);
  const volumes = (await knownVolumes(client)).filter(({ host }) => host === name);
  const result = { name, volumes: volumes.map(({ id }) => id) };
  if (given.flag("reset")) {
    await (await import("./reset.ts")).resetOverSsh(name, client, given, terminal);
    const cluster = clusterText(given, terminal.environment);
    return show(
      given,
      terminal,
      result,
      () => `Removed ${name} from ${cluster}, and reset it.\n${strandedText(volumes)}`,
    );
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
      `Removed ${name} and revoked its certificate. Run agent reset on it to stop its units and delete its data.\n${strandedText(volumes)}`,
  );
};
