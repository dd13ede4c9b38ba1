/** `agent machine remove`. */

import { checkedName } from "../../trust/core/records.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { show } from "../output.ts";
import { knownVolumes, strandedText } from "./volumes.ts";

export const handleRemove: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  const client = await connect(given, terminal);
  const volumes = (await knownVolumes(client)).filter(({ host }) => host === name);
  await client.call("DELETE /argosy/v1/hosts/:name", {
    params: { name },
    query: given.flag("force") ? { force: true } : {},
  });
  return show(
    given,
    terminal,
    { name, volumes: volumes.map(({ id }) => id) },
    () =>
      `Removed ${name} and revoked its certificate. Run agent reset on it to stop its units and delete its data.\n${strandedText(volumes)}`,
  );
};
