/** The `agent secret` commands. */
import { isatty } from "node:tty";
import { checkedSecretName, checkSecretSize, secretLimits } from "../../apps/replicas/secrets/core/model.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure } from "../errors.ts";
import { show, showList, timeText, wantsJson } from "../output.ts";
import { readBounded } from "../read-bounded.ts";
import { followChanges } from "../service/follow.ts";
import type { Terminal } from "../terminal.ts";

/** The prompt drops what is typed beyond this length. */
const promptCharactersMax = 1024;

export const handleCreate: Handler = async (given, terminal) => {
  const name = checkedSecretName(given.text("name"));
  const client = await connect(given, terminal);
  const value = await readValue(name, given, terminal);
  const created = await client.call("POST /argosy/v1/secrets", { body: { name, value } });
  return show(given, terminal, created, () => `Created secret ${name}\n`);
};

export const handleUpdate: Handler = async (given, terminal) => {
  const name = checkedSecretName(given.text("name"));
  const client = await connect(given, terminal);
  const value = await readValue(name, given, terminal);
  const { changes } = await client.call("PUT /argosy/v1/secrets/:name", {
    params: { name },
    body: { value },
  });
  if (!wantsJson(given)) terminal.out(`Updated secret ${name}\n`);
  const code = await followChanges(changes, { client, given, terminal });
  if (code !== 0)
    terminal.complain(
      `agent: the new value of ${name} is still stored, and the next deploy or restart will use it`,
    );
  return code;
};

export const handleList: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const { secrets } = await client.call("GET /argosy/v1/secrets");
  return showList(given, terminal, secrets, {
    NAME: ({ name }) => name,
    VERSION: ({ version }) => version,
    CREATED: ({ createdAt }) => timeText(createdAt),
    UPDATED: ({ updatedAt }) => timeText(updatedAt),
  });
};

export const handleRemove: Handler = async (given, terminal) => {
  const name = checkedSecretName(given.text("name"));
  const client = await connect(given, terminal);
  await client.call("DELETE /argosy/v1/secrets/:name", { params: { name } });
  return show(given, terminal, { name }, () => `Removed secret ${name}\n`);
};

/** In base64. A file or a pipe is taken byte for byte, including a final newline. */
async function readValue(name: string, given: Arguments, terminal: Terminal): Promise<string> {
  const file = given.maybe("file") ?? "-";
  const value =
    file === "-" && isatty(0)
      ? await prompt(name, terminal)
      : await readBounded(file, secretLimits.valueBytes, terminal);
  checkSecretSize(value.length);
  return value.toString("base64");
}

async function prompt(name: string, terminal: Terminal): Promise<Buffer> {
  const typed = (await terminal.secret(`Value of ${name}: `)) ?? "";
  if ([...typed].length >= promptCharactersMax)
    throw failure("the value is too long for the prompt; pass it with --file");
  return Buffer.from(typed);
}
