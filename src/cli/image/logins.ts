/** The `agent registry` commands. */
import { createInterface } from "node:readline/promises";
import { isatty } from "node:tty";
import { loginScope } from "../../apps/spec/model/image.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { show, showList, timeText } from "../output.ts";

export const handleLogin: Handler = async (given, terminal) => {
  const registry = loginScope(given.text("registry"));
  const isInteractive = isatty(0) && !given.flag("password-stdin");
  const username = given.maybe("username") ?? (isInteractive ? await askUsername() : undefined);
  if (!username) throw usageError("the user name is missing; pass --username");
  const client = await connect(given, terminal);
  const typed = isInteractive ? await terminal.secret(`Password for ${registry}: `) : await terminal.input();
  const password = typed?.replace(/\r?\n$/, "");
  if (!password) throw usageError("the password is empty; type it, or pass it on standard input");
  const login = await client.call("PUT /argosy/v1/registries/:registry", {
    ...{ params: { registry }, body: { username, password }, timeoutMs: 20_000 },
  });
  if (!login.checked)
    terminal.complain(
      `warning: ${login.registry} did not ask for a login, so the password was stored unchecked`,
    );
  return show(given, terminal, login, () => `Logged in to ${login.registry} for the whole cluster\n`);
};

async function askUsername(): Promise<string> {
  const lines = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  const closed = new Promise<string>((resolve) => lines.once("close", () => resolve("")));
  return (await Promise.race([lines.question("User name: "), closed]).finally(() => lines.close())).trim();
}

export const handleList: Handler = async (given, terminal) => {
  const { registries } = await (await connect(given, terminal)).call("GET /argosy/v1/registries");
  return showList(given, terminal, registries, {
    REGISTRY: ({ registry }) => registry,
    USER: ({ username }) => username,
    UPDATED: ({ updatedAt }) => timeText(updatedAt),
  });
};

export const handleLogout: Handler = async (given, terminal) => {
  const params = { registry: loginScope(given.text("registry")) };
  const result = await (await connect(given, terminal)).call("DELETE /argosy/v1/registries/:registry", {
    params,
  });
  return show(given, terminal, result, () => `Logged out of ${result.registry}\n`);
};
