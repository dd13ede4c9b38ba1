/** Prints the merged log. Warnings go to standard error. */

import {
  defaultLines,
  type LogLine,
  type LogQuery,
  logLimits,
  matcherOf,
} from "../../apps/monitoring/logs/core/records.ts";
import { printable } from "../../base/printable.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { announcePeriod, periodOf } from "../period.ts";
import { printableLogText, readLogs } from "./read.ts";

const linesMax = 1_000_000;

type HostLine = LogLine & { readonly host: string };

export const handleLogs: Handler = async (given, terminal) => {
  const name = targetOf(given);
  // A URL would drop these segments and name another route.
  if (/^\.{0,2}$/.test(name)) throw usageError(`"${name}" is not the name of a service or unit`);
  const query = queryOf(given, Date.now());
  const format = given.text("output") === "json" ? JSON.stringify : formatLine;
  const select = contextFilter(given, query);
  await announcePeriod(given, Date.now(), terminal);
  const client = await connect(given, terminal);
  const limit = query.all ? lineCount(given) : undefined;
  let last: string[] = [];
  for await (const records of readLogs(client, name, select ? { ...query, grep: undefined } : query)) {
    const lines: string[] = [];
    for (const record of records)
      if ("warning" in record) terminal.complain(`agent: warning: ${record.warning}`);
      else for (const line of select?.(record) ?? [record]) lines.push(`${format(line)}\n`);
    if (limit === undefined) terminal.out(lines.join(""));
    else if (last.push(...lines) > 2 * limit) last = last.slice(-limit);
    await terminal.flushed();
  }
  if (query.follow)
    throw failure(`the agent at ${client.endpoint} closed the log stream; run the command again`);
  for (const line of last.slice(-(limit ?? 0))) terminal.out(line);
  return 0;
};

function targetOf(given: Arguments): string {
  const [name, project] = [given.maybe("name"), given.maybe("project")];
  if (project !== undefined)
    return name === undefined
      ? `project:${project}`
      : name.replace(/^[\w-]+(?=@|$)/, (service) => `${service}.${project}`);
  if (name === undefined) throw usageError("agent logs: missing argument <name>; see agent logs --help");
  return name;
}

function formatLine({ time, unit, host, text }: HostLine): string {
  const source = printable(`${unit.replace(/\.service$/, "")} ${host}`);
  return `${new Date(time).toISOString().slice(0, 19)}Z ${source} | ${printableLogText(text)}`;
}

/** The server selects a number of lines only up to its limit, so this command selects a larger one. Throws `cli.usage`. */
export function queryOf(given: Arguments, now: number): LogQuery {
  const { since, until } = periodOf(given, now);
  const [grep, follow] = [given.maybe("grep"), given.flag("follow")];
  const lines = lineCount(given) ?? ((since ?? grep) === undefined ? defaultLines : Number.POSITIVE_INFINITY);
  if (follow && (lineCount(given) ?? 0) > logLimits.lines)
    throw usageError(`--lines: with --follow, the limit is ${logLimits.lines}`);
  return {
    lines: Math.min(lines, logLimits.lines),
    since: since ?? 0,
    until,
    grep,
    follow,
    ...((lines > logLimits.lines || hasContext(given)) && !follow && { all: true }),
    ...(given.flag("system") && { system: true }),
  };
}

function hasContext(given: Arguments): boolean {
  return ["after-context", "before-context", "context-lines"].some((flag) => given.maybe(flag) !== undefined);
}

/** Returns the lines to print for each line read. Each replica has its own context, because their lines are interleaved. */
function contextFilter(given: Arguments, query: LogQuery): ((line: HostLine) => HostLine[]) | null {
  if (!hasContext(given)) return null;
  if (query.grep === undefined) throw usageError("-A, -B and -C need --grep");
  const countOf = (flag: string): number => lineCount(given, flag) ?? lineCount(given, "context-lines") ?? 0;
  const context = { before: countOf("before-context"), after: countOf("after-context") };
  const matches = matcherOf(query);
  const sources = new Map<string, { earlier: HostLine[]; remaining: number }>();
  return (line) => {
    const key = `${line.host} ${line.unit}`;
    const source = sources.get(key) ?? { earlier: [], remaining: 0 };
    sources.set(key, source);
    source.remaining = matches(line) ? context.after + 1 : Math.max(0, source.remaining - 1);
    if (source.remaining > 0) return [...source.earlier.splice(0), line];
    if (source.earlier.push(line) > context.before) source.earlier.shift();
    return [];
  };
}

function lineCount(given: Arguments, flag = "lines"): number | undefined {
  const text = given.maybe(flag);
  if (text !== undefined && !(/^\d+$/.test(text) && Number(text) <= linesMax))
    throw usageError(`--${flag}: "${text}" is not a number from 0 to ${linesMax}; use --since to see more`);
  return text === undefined ? undefined : Number(text);
}
