/** The store commands under the agent's name (store-commands.ts). */

import { nearest } from "../base/nearest.ts";
import { Arguments } from "./command.ts";
import type { Command } from "./compat/etcdctl/command.ts";
import { rootCommand } from "./compat/etcdctl/commands.ts";
import { type Caller, runLine } from "./compat/etcdctl/front.ts";
import { withoutLoss } from "./compat/etcdctl/words.ts";
import { clusterText } from "./context/contexts.ts";
import { identityProblem } from "./response-errors.ts";
import { storeLine } from "./store-commands.ts";
import { agentFlags, withAgentEnvironment } from "./store-flags.ts";
import type { Front } from "./terminal.ts";

const deleting: readonly string[] = ["del", "delete", "remove", "revoke", "compaction"];

const agent: Caller = {
  root: { ...rootCommand, name: "agent" },
  flags: agentFlags,
  withEnvironment: withAgentEnvironment,
  // As the agent's other commands do.
  async refuse({ message, mistyped }, path, terminal) {
    const names = mistyped?.flags.flatMap(({ name, alias }) => (alias ? [alias, name] : name)) ?? [];
    const near = mistyped && nearest(mistyped.name.toLowerCase(), names);
    const advice = near ? `did you mean --${near}?` : `see ${nameOf(path)} --help`;
    terminal.complain(`${nameOf(path)}: ${message}; ${advice}`);
    return 2;
  },
  warnUnknown(word, { commands }, path, terminal) {
    const names = commands.map(({ name }) => name);
    const near = nearest(word.toLowerCase(), names);
    terminal.complain(`${nameOf(path)}: unknown command "${word}"${near ? `; did you mean ${near}?` : ""}`);
  },
  announce({ name }, connection, terminal) {
    if (!deleting.includes(name)) return;
    const given = new Arguments({
      endpoint: connection.get("endpoints"),
      credentials: connection.get("credentials"),
    });
    terminal.complain(`Using ${clusterText(given, terminal.environment)}`);
  },
  advise({ code }, terminal) {
    if (code === "auth.user-empty")
      terminal.complain(`warning: the cluster ${identityProblem(401, undefined)}`);
  },
};

function nameOf(path: readonly Command[]): string {
  return ["agent", ...path.map(({ name }) => name)].join(" ");
}

/** For words that `storeLine` knows. */
export const storeFront: Front = (words, terminal) =>
  runLine(storeLine(withoutLoss(words))!, terminal, agent);
