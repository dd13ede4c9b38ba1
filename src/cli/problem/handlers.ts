/** The `agent problem` commands. */
import { escaping } from "../../base/printable.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { show, showList, timeText } from "../output.ts";
import { problemLine } from "../status/problems.ts";

export const handleList: Handler = async (given, terminal) => {
  const { problems } = await (await connect(given, terminal)).call("GET /argosy/v1/problems");
  return showList(given, terminal, problems, {
    ID: ({ id }) => id,
    SEVERITY: ({ severity }) => severity,
    SINCE: ({ since }) => timeText(since),
    PROBLEM: problemLine,
  });
};

export const handleAcknowledge: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const ended = await client.call("POST /argosy/v1/problems/acknowledge", { body: { id: given.text("id") } });
  return show(given, terminal, ended, () => escaping`Acknowledged: ${ended.message}\n`);
};
