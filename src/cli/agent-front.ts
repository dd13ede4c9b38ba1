/** The front `agent`: the tree of its commands, and how a command's outcome becomes an exit code. */

import { AgentError, isUsageError } from "../base/errors.ts";
import { ca, credentials, recoveryKey, token } from "./access/index.ts";
import { alert } from "./alert/index.ts";
import { backup } from "./backup/index.ts";
import { certificate } from "./certificate/index.ts";
import type { Command, Group } from "./command.ts";
import { connectionOptions, outputOption } from "./common-options.ts";
import { completion } from "./completion/index.ts";
import { debug } from "./debug/index.ts";
import { withDefaultConnection } from "./default-connection.ts";
import { deploy } from "./deploy/index.ts";
import { doctor } from "./doctor/index.ts";
import { events } from "./events/index.ts";
import { exec, portForward } from "./exec/index.ts";
import { image, registry } from "./image/index.ts";
import { ingress, route } from "./ingress/index.ts";
import { leave } from "./leave/index.ts";
import { logs } from "./logs/index.ts";
import { machine } from "./machine/index.ts";
import { member } from "./member/index.ts";
import { net } from "./net/index.ts";
import { parse } from "./parse.ts";
import { project } from "./project/index.ts";
import { gateway, grpcProxy } from "./proxy/index.ts";
import { run } from "./run/index.ts";
import { secret } from "./secret/index.ts";
import { service } from "./service/index.ts";
import { init, join, reset } from "./setup/index.ts";
import { snapshot } from "./snapshot/index.ts";
import { status } from "./status/index.ts";
import { storeCommandNames, storeLine } from "./store-commands.ts";
import type { Front, Terminal } from "./terminal.ts";
import { top } from "./top/index.ts";
import { ui } from "./ui/index.ts";
import { unit } from "./unit/index.ts";
import { upgrade } from "./upgrade/index.ts";
import { version } from "./version/index.ts";
import { volume } from "./volume/index.ts";

/** The commands by task, in the order of `agent --help`. */
const sections: Readonly<Record<string, readonly Command[]>> = {
  Applications: [
    deploy,
    project,
    service,
    logs,
    exec,
    portForward,
    events,
    secret,
    route,
    volume,
    image,
    registry,
  ],
  Monitoring: [status, top, alert, ui, doctor],
  Hosts: [init, join, machine, leave, upgrade, reset, member, run],
  Backups: [backup, snapshot, recoveryKey],
  "Network and HTTPS": [ingress, certificate, net],
  Access: [credentials, token, ca],
  "Units and the store": [unit, gateway, grpcProxy, debug],
  Other: [completion, version],
};

/** The whole command line. */
export const agentCommands: Group = {
  name: "agent",
  summary: "Run applications on a cluster of your own hosts.",
  examples: [
    ["init", "Create a secured cluster on this host; add hosts with agent join"],
    ["deploy compose.yaml", "Deploy an application, and wait until it is healthy"],
    ["status", "Show the cluster's hosts, services and problems"],
    [
      "get greeting",
      "Read a key. All etcdctl commands are available: get, put, watch, lease, user, endpoint ...",
    ],
    ["help service scale", "Show the help of a command"],
  ],
  commands: Object.values(sections).flat(),
  sections,
  otherCommands: [...storeCommandNames, "help"],
};

/** Exit codes: 0 done, 1 could not be done, 2 the command line is wrong. */
export const agentFront: Front = async (words, terminal) => {
  if (words[0] === "__complete")
    return (await import("./completion/complete.ts")).complete(agentCommands, words.slice(1), terminal);
  if (storeLine(words)) return (await import("./store-front.ts")).storeFront(words, terminal);
  try {
    const parsed = await parse(agentCommands, asHelp(words), terminal.environment);
    if (parsed.type === "help") {
      terminal.out(parsed.text);
      if (parsed.warning) terminal.complain(parsed.warning);
      return 0;
    }
    const handle = await parsed.action.load();
    // The store's commands also read etcdctl's variables, and complete the connection after that (store-flags.ts).
    const connects = parsed.action.options.endpoint === connectionOptions.endpoint;
    const given = connects ? withDefaultConnection(parsed.given, terminal.environment) : parsed.given;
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
