/** `agent machine forget`: a machine will not come back, so its units need not wait for it. */

import type { VolumeView } from "../../apps/data/volumes/core/views.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { forSteps } from "../output.ts";
import { showEach } from "../unit/each.ts";
import { findMachine } from "./find.ts";
import { machineNames } from "./names.ts";
import { knownVolumes, strandedText } from "./volumes.ts";

export const handleForget: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const names = await machineNames(client);
  const known = await knownVolumes(client);
  const stranded: VolumeView[] = [];
  const code = await showEach(given.list("machine"), { given, terminal }, async (word) => {
    const id = await findMachine(word, client, { withDown: true });
    const { units } = await client.call("DELETE /argosy/v1/machines/:id", { params: { id } });
    const name = names.get(id) ?? "";
    const volumes = known.filter(({ machineId }) => machineId === id);
    stranded.push(...volumes);
    return {
      text: `Forgot machine ${name || id}; ${units} of its units can be rescheduled`,
      json: { id, name, units, volumes: volumes.map((volume) => volume.id) },
    };
  });
  if (stranded.length > 0) forSteps(given, terminal).out(strandedText(stranded));
  return code;
};
