/** The store commands under the agent's name (store-commands.ts). */
import { identityProblem } from "./client.ts";
import { rootCommand } from "./compat/etcdctl/commands.ts";
import { type Caller, runLine } from "./compat/etcdctl/front.ts";
import { withoutLoss } from "./compat/etcdctl/words.ts";
import { storeLine } from "./store-commands.ts";
import { agentFlags, withAgentEnvironment } from "./store-flags.ts";
import type { Front } from "./terminal.ts";

const agent: Caller = {
  root: { ...rootCommand, name: "agent" },
  flags: agentFlags,
  withEnvironment: withAgentEnvironment,
  // As the agent's other commands do.
  async refuse({ message }, path, terminal) {
    const command = ["agent", ...path.map(({ name }) => name)].join(" ");
    terminal.complain(`${command}: ${message}; see ${command} --help`);
    return 2;
  },
  advise({ code }, terminal) {
    if (code === "auth.user-empty")
      terminal.complain(`warning: the cluster ${identityProblem(401, undefined)}`);
  },
};

/** For words that `storeLine` knows. */
export const storeFront: Front = (words, terminal) =>
  runLine(storeLine(withoutLoss(words))!, terminal, agent);
