/** The npm client under the name `argosy`. It renames the command in help, errors and completion, and never in a command's data. */
import { commandNames } from "../../src/cli/agent-commands.ts";
import { agentFront } from "../../src/cli/agent-front.ts";
import { storeCommandNames } from "../../src/cli/store-commands.ts";
import type { Front } from "../../src/cli/terminal.ts";

/** Hints with these commands are for a host, where the name is always `agent`. */
const hostCommands = ["run", "join", "reset", "doctor"];
const following = [...commandNames, ...storeCommandNames, "help", "--help", "COMMAND"].filter(
  (name) => !hostCommands.includes(name),
);
/** After an article or a possessive, "agent" is the daemon: "the agent service". */
const command = new RegExp(
  `^agent(?=:)|(?<![\\w./-]|(?:\\b[Tt]he|\\b[Aa]n|\\bits|'s) )agent(?= (?:${following.join("|")})\\b)`,
  "g",
);

const inText = (text: string): string => text.replace(command, "argosy");
const everywhere = (text: string): string => text.replaceAll("agent", "argosy");

export const argosyFront: Front = (words, terminal) => {
  const own = words.includes("--") ? words.slice(0, words.indexOf("--")) : words;
  const isProse =
    [undefined, "help", "init"].includes(own[0]) || own.includes("--help") || own.includes("-h");
  const renamed = own[0] === "completion" ? everywhere : inText;
  return agentFront(words, {
    ...terminal,
    out: (text) => terminal.out(isProse || own[0] === "completion" ? renamed(text) : text),
    complain: (...lines) => terminal.complain(...lines.map(inText)),
  });
};
