/**
 * The program `etcd`: its command line, environment and configuration file become flags of `agent run`, and its exit codes are kept:
 * 2 for a command line that Go's flag package would refuse, 1 for everything else that cannot stand (etcd.md 15.5).
 */
import { AgentError } from "../../../base/errors.ts";
import { isProxyCommand } from "../../proxy/index.ts";
import type { Front, Terminal } from "../../terminal.ts";
import { helpText, versionText } from "./help.ts";
import { readSettings } from "./settings.ts";
import { translate } from "./translate.ts";

export const etcdFront: Front = async (words, terminal) => {
  if (isProxyCommand(words)) return (await import("../../proxy/front.ts")).proxyFront(words, terminal);
  try {
    return await obey(words, terminal);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    terminal.complain(`etcd: ${error.message}`);
    return error.code === "cli.usage" ? 2 : 1;
  }
};

async function obey(words: readonly string[], terminal: Terminal): Promise<number> {
  const settings = await readSettings(words, terminal.environment);
  if (settings.type !== "start") {
    terminal.out(settings.type === "help" ? helpText() : versionText(process.arch));
    return 0;
  }
  const { flags, remarks } = translate(settings.values);
  const { startEtcd } = await import("./start.ts");
  return startEtcd(flags, [...settings.remarks, ...remarks]);
}
