/**
 * The front `fleetctl`: fleet's command line over the commands that `agent unit` has too. What it takes beyond fleet's, and where it says no
 * instead of nothing, is in docs/reference/compatibility.md.
 */
import { AgentError } from "../../../base/errors.ts";
import { parse } from "../../parse.ts";
import type { Front, Terminal } from "../../terminal.ts";
import { fleetctlCommands } from "./commands.ts";
import { fleetctlVariable, withEndpoint } from "./global-options.ts";
import { arranged } from "./line.ts";

/** Exit codes: 0 done, 1 could not be done, 2 the command line is wrong; `status`, `journal` and `ssh` give that of what they ran. */
export const fleetctlFront: Front = async (words, terminal) => {
  const own: Terminal = {
    ...terminal,
    // The commands speak as the agent.
    complain: (...lines) => terminal.complain(...lines.map((line) => line.replace(/^agent: /, ""))),
  };
  try {
    const parsed = await parse(fleetctlCommands, arranged(words), terminal.environment, fleetctlVariable);
    if (parsed.type === "help") {
      terminal.out(parsed.text);
      return 0;
    }
    const handle = await parsed.action.load();
    return await handle(withEndpoint(parsed.given), own);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    terminal.complain(error.message);
    return error.code === "cli.usage" ? 2 : 1;
  }
};
