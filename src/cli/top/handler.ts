/** Prints the usage once, or redraws it on a terminal. */
import { setTimeout as delay } from "node:timers/promises";
import type { Usage } from "../../apps/monitoring/usage/core/views.ts";
import { projectOf, resolveName } from "../../apps/spec/model/names.ts";
import { printable } from "../../base/printable.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, failure, usageError } from "../errors.ts";
import { show, wantsJson } from "../output.ts";
import { checkProjectName, serviceName } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";
import { type SortKey, usageText, type View, views } from "./tables.ts";

const refreshMs = 2000;

export const handleTop: Handler = async (given, terminal) => {
  const shown = viewsOf(given);
  const project = given.maybe("project");
  if (project !== undefined) checkProjectName(project);
  const client = await connect(given, terminal);
  const read = async (): Promise<Usage> => selected(await client.call("GET /argosy/v1/usage"), given);
  const text = (usage: Usage, width?: number): string =>
    usageText(usage, shown, given.text("sort") as SortKey, width);
  const usage = await read();
  const { TERM = "dumb" } = terminal.environment;
  if (given.flag("once") || wantsJson(given) || TERM === "dumb" || !(await terminal.screen?.())?.hasOutput) {
    for (const line of warningsOf(usage)) terminal.complain(line);
    return show(given, terminal, usage, () => text(usage));
  }
  for (let [latest, notes] = [usage, warningsOf(usage)]; ; ) {
    const clock = new Date(latest.time).toTimeString().slice(0, 8);
    await draw(terminal, [
      `Usage at ${clock}; press Ctrl-C to quit`,
      ...notes.map(printable),
      "",
      ...text(latest, process.stdout.columns || undefined)
        .trimEnd()
        .split("\n"),
    ]);
    await delay(refreshMs);
    try {
      latest = await read();
      notes = warningsOf(latest);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      notes = [`warning: these figures are out of date: ${error.message}`];
    }
  }
};

function viewsOf(given: Arguments): readonly View[] {
  const word = given.maybe("view");
  if (word === undefined) {
    if (given.maybe("host") !== undefined) return ["hosts", "replicas"];
    return given.maybe("project") === undefined ? ["hosts", "services"] : ["services", "replicas"];
  }
  const view = views.find((each) => each === word || each === `${word}s`);
  if (view === "services" && given.maybe("host") !== undefined)
    throw usageError("a service's figures cover all hosts; use agent top replicas --host");
  if (view) return [view];
  throw usageError(
    `"${word}" is not one of ${views.join(", ")}; for one service, run agent top replicas ${word}`,
  );
}

function selected(usage: Usage, given: Arguments): Usage {
  const [name, project] = [given.maybe("name"), given.maybe("project")];
  const namesHost = given.maybe("view")?.startsWith("host") === true;
  const host = (namesHost ? name : undefined) ?? given.maybe("host");
  const names = new Set(usage.services.map((each) => each.name));
  const word = name === undefined || namesHost ? undefined : serviceName(name);
  const service =
    word && (project && names.has(`${word}.${project}`) ? `${word}.${project}` : resolveName(word, names));
  if (service && !names.has(service))
    throw failure(`there is no service named ${word}; see agent service list`);
  if (project !== undefined && ![...names].some((each) => projectOf(each) === project))
    throw failure(`there is no project named ${project}; see agent project list`);
  const isHost = (each: string): boolean => host === undefined || each === host;
  const isService = (each: string): boolean =>
    (service ?? each) === each && (project ?? projectOf(each)) === projectOf(each);
  const hosts = usage.hosts.filter((each) => isHost(each.name));
  const unreachable = usage.unreachable.filter((each) => isHost(each.host));
  if (host !== undefined && hosts.length + unreachable.length === 0)
    throw failure(`there is no host named ${host}; see agent status`);
  return {
    ...{ time: usage.time, hosts },
    services: usage.services.filter((each) => isService(each.name)),
    replicas: usage.replicas.filter((each) => isHost(each.host) && isService(each.service)),
    unreachable,
  };
}

function warningsOf({ unreachable }: Usage): string[] {
  return unreachable.map(({ host, problem }) => `warning: no figures from ${host}: ${problem}`);
}

/** Overwrites the screen without clearing it first, which would flicker. No mode stays changed, so any signal may end the command. */
function draw(terminal: Terminal, lines: readonly string[]): Promise<void> {
  const rows = Math.max(2, (process.stdout.rows || 24) - 1);
  const fitting =
    lines.length > rows
      ? [...lines.slice(0, rows - 1), `${lines.length - rows + 1} more lines; --once prints all`]
      : lines;
  const cut = fitting.map((line) => `\x1b[2K${line.slice(0, process.stdout.columns || undefined)}\n`);
  terminal.write(Buffer.from(`\x1b[H${cut.join("")}\x1b[J`));
  return terminal.flushed();
}
