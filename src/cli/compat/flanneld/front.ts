/**
 * The program `flanneld`: its command line and environment become an overlay network against an etcd, without the rest of an agent. Exit codes
 * as Go has them: 2 for a command line that its flag package would refuse, 1 for what cannot be done, 0 after a signal.
 */
import { AgentError } from "../../../base/errors.ts";
import type { Front, Terminal } from "../../terminal.ts";
import { helpText, versionText } from "./help.ts";
import { readSettings } from "./settings.ts";
import { renamed, translate } from "./translate.ts";

export const flanneldFront: Front = async (words, terminal) => {
  try {
    return await obey(words, terminal);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    terminal.complain(`flanneld: ${inItsWords(error.message)}`);
    return error.code === "cli.usage" ? 2 : 1;
  }
};

async function obey(words: readonly string[], terminal: Terminal): Promise<number> {
  const settings = readSettings(words, terminal.environment);
  if (settings.type === "help") terminal.out(helpText());
  // flannel writes it there.
  if (settings.type === "version") terminal.complain(versionText());
  if (settings.type !== "start") return 0;
  const { flags, alone, remarks } = translate(settings.values);
  if (settings.unknown.length > 0) {
    const fields = { ignored: settings.unknown };
    remarks.push({ message: "unrecognized environment variables", fields });
  }
  for (const error of settings.invalid)
    remarks.push({ message: "ignoring an invalid environment variable", fields: { error } });
  const [{ parseConfig }, { networkAlone }, { runAgent }] = await Promise.all([
    import("../../../agent/config/config.ts"),
    import("../../../agent/standalone-network.ts"),
    import("../../../agent/run-agent.ts"),
  ]);
  return (await runAgent(parseConfig(flags), remarks, null, networkAlone(alone))).code;
}

/** Complaints about flags name those of `agent run`. */
function inItsWords(message: string): string {
  return message.replace(/^--([a-z0-9-]+)/, (_, flag: string) => {
    const own = Object.entries(renamed).find(([, other]) => other === flag)?.[0];
    return `-${own ?? flag}`;
  });
}
