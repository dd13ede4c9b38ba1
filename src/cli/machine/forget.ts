/** `agent machine forget`: a machine will not come back, so its units need not wait for it. */
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { each } from "../unit/each.ts";
import { findMachine } from "./find.ts";

export const handleForget: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  return each(given.list("machine"), terminal, async (word) => {
    const id = await findMachine(word, client, { withDown: true });
    const answer = await client.send("DELETE", `/argosy/v1/machines/${encodeURIComponent(id)}`);
    if (answer.status !== 200) throw client.refusal(answer);
    const { units } = client.json<{ units: number }>(answer);
    return `Forgot machine ${id}; ${units} of its units can be rescheduled`;
  });
};
