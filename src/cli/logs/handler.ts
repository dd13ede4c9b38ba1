/** Prints the merged log. Warnings go to standard error. */

import { defaultLines, type LogLine, type LogQuery, logLimits } from "../../apps/logs/core/records.ts";
import { durationOf } from "../../base/duration.ts";
import { printable } from "../../base/printable.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { printableLogText, readLogs } from "./read.ts";

export const handleLogs: Handler = async (given, terminal) => {
  const name = targetOf(given);
  // A URL would drop these segments and name another route.
  if (/^\.{0,2}$/.test(name)) throw usageError(`"${name}" is not the name of a service or unit`);
  const query = queryOf(given, Date.now());
  const format = given.text("output") === "json" ? JSON.stringify : formatLine;
  const client = await connect(given, terminal);
  let count = 0;
  for await (const records of readLogs(client, name, query)) {
    for (const record of records) {
      if ("warning" in record) terminal.complain(`agent: warning: ${record.warning}`);
      else terminal.out(`${format(record)}\n`);
    }
    count += records.filter((record) => "text" in record).length;
    await terminal.flushed();
  }
  if (query.follow)
    throw failure(`the agent at ${client.endpoint} closed the log stream; run the command again`);
  if (count === logLimits.lines && given.maybe("lines") === undefined)
    terminal.complain(`agent: warning: only the last ${count} lines are shown`);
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

function formatLine({ time, unit, host, text }: LogLine & { host: string }): string {
  const source = printable(`${unit.replace(/\.service$/, "")} ${host}`);
  return `${new Date(time).toISOString().slice(0, 19)}Z ${source} | ${printableLogText(text)}`;
}

/** Throws `cli.usage`. */
export function queryOf(given: Arguments, now: number): LogQuery {
  const since = given.maybe("since");
  const lines = given.maybe("lines") ?? `${since === undefined ? defaultLines : logLimits.lines}`;
  if (!/^\d+$/.test(lines) || Number(lines) > logLimits.lines)
    throw usageError(`--lines: "${lines}" is not a number from 0 to ${logLimits.lines}`);
  return {
    lines: Number(lines),
    since: since === undefined ? 0 : timeOf(since, now),
    follow: given.flag("follow"),
    ...(given.flag("system") && { system: true }),
  };
}

function timeOf(text: string, now: number): number {
  const { ms, problem } = durationOf(text);
  const time = /^\d{4}-\d\d-\d\d/.test(text)
    ? Date.parse(text)
    : problem === undefined && ms >= 0
      ? now - ms
      : Number.NaN;
  if (Number.isNaN(time))
    throw usageError(
      `--since: "${text}" is not a duration such as 10m or a time such as 2026-03-01T12:00:00Z`,
    );
  return Math.max(0, Math.floor(time));
}
