/** The front `agent`: finds the command, and decides how a command's outcome becomes an exit code. */

import { AgentError, isUsageError } from "../base/errors.ts";
import { loadAllCommands, loadCommand } from "./agent-commands.ts";
import { connectionOptions, outputOption } from "./common-options.ts";
import { clusterText } from "./context/contexts.ts";
import { withDefaultConnection } from "./default-connection.ts";
import { parse } from "./parse.ts";
import type { Front, Terminal } from "./terminal.ts";

/** These name the cluster if a context chose it. */
const deleting: readonly string[] = ["remove", "prune", "destroy", "restore", "import"];

/** Exit codes: 0 done, 1 could not be done, 2 the command line is wrong. */
export const agentFront: Front = async (words, terminal) => {
  if (words[0] === "__complete")
    return (await import("./completion/complete.ts")).complete(
      await loadAllCommands(),
      words.slice(1),
      terminal,
    );
  const named = await loadCommand(words[0] ?? "");
  if (!named && (await import("./store-commands.ts")).storeLine(words))
    return (await import("./store-front.ts")).storeFront(words, terminal);
  try {
    const parsed = await parse(named ?? (await loadAllCommands()), asHelp(words), terminal.environment);
    if (parsed.type === "help") {
      terminal.out(parsed.text);
      if (parsed.warning) terminal.complain(parsed.warning);
      return 0;
    }
    const handle = await parsed.action.load();
    // The store's commands also read etcdctl's variables, and complete the connection after that (store-flags.ts).
    const connects = parsed.action.options.endpoint === connectionOptions.endpoint;
    const given = connects ? withDefaultConnection(parsed.given, terminal.environment) : parsed.given;
    if (
      deleting.includes(parsed.action.name) &&
      given.maybe("credentials") !== parsed.given.maybe("credentials")
    )
      terminal.complain(`Using ${clusterText(given, terminal.environment)}`);
    const screen = parsed.action.options.output === outputOption.output && (await terminal.screen?.());
    if (!screen) return await handle(given, terminal);
    const { interactively } = await import("./interactive.ts");
    return await interactively(terminal, screen, (decorated) => handle(given, decorated));
  } catch (error) {
    return explain(error, terminal);
  }
};

/** `help unit start` is `unit start --help`; nothing at all is `--help`; `--version` is `version`. */
function asHelp(words: readonly string[]): readonly string[] {
  if (words.length === 0) return ["--help"];
  if (words.length === 1 && ["--version", "-v", "-V"].includes(words[0]!)) return ["version"];
  return words[0] === "help" ? [...words.slice(1), "--help"] : words;
}

/** One line for an operating error. A bug is thrown on, to die with its stack. */
function explain(error: unknown, terminal: Terminal): number {
  if (!(error instanceof AgentError)) throw error;
  const wrongLine = isUsageError(error) || error.code === "config.invalid";
  terminal.complain(error.message.startsWith("agent") ? error.message : `agent: ${error.message}`);
  return wrongLine ? 2 : 1;
}
