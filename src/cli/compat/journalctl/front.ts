/** The front `journalctl` for hosts whose units the agent runs itself: what they have said, from the files of their supervisor. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ParseArgsOptionsConfig } from "node:util";
import { parseTimeSpan } from "../../../units/supervisor/core/directives/time-span.ts";
import type { LogLine } from "../../../units/supervisor/host/log-frame.ts";
import { CliError, usageError } from "../../errors.ts";
import type { Front, Terminal } from "../../terminal.ts";
import { parseOptions } from "../systemctl/flags.ts";
import { fullName } from "../systemctl/full-name.ts";
import { type Format, formats } from "./formats.ts";
import { findLogs, type UnitLog } from "./unit-log.ts";

/** Those without a use below change nothing here. */
const options = {
  unit: { type: "string", short: "u", multiple: true },
  lines: { type: "string", short: "n" },
  output: { type: "string", short: "o" },
  since: { type: "string", short: "S" },
  until: { type: "string", short: "U" },
  follow: { type: "boolean", short: "f" },
  reverse: { type: "boolean", short: "r" },
  quiet: { type: "boolean", short: "q" },
  "no-pager": { type: "boolean" },
  "no-tail": { type: "boolean" },
  "no-hostname": { type: "boolean" },
  boot: { type: "boolean", short: "b" },
  all: { type: "boolean", short: "a" },
  full: { type: "boolean", short: "l" },
  "pager-end": { type: "boolean", short: "e" },
  catalog: { type: "boolean", short: "x" },
  system: { type: "boolean" },
  help: { type: "boolean", short: "h" },
} as const satisfies ParseArgsOptionsConfig;

const helpText = `journalctl [OPTIONS...]

Show the logs of units that the agent's embedded supervisor runs on this host.

  -u --unit=UNIT      Show the logs of this unit or pattern
  -n --lines=N        Show the last N lines
  -f --follow         Keep printing new lines
  -o --output=FORMAT  Output format: ${[...formats.keys()].join(", ")}
  -S --since=TIME     Show lines from this time on, such as "2026-01-31 12:00", "5min ago" or today
  -U --until=TIME     Show lines up to this time
`;

/** Between two looks for more. */
const lookMs = 200;

interface Entry {
  readonly line: LogLine;
  readonly log: UnitLog;
}

export const journalctlFront: Front = async (words, terminal) => {
  try {
    const { values: flags } = parseOptions(words, options);
    if (flags.help) {
      terminal.out(helpText);
      return 0;
    }
    const format = formats.get(flags.output ?? "short");
    if (!format) throw usageError(`Unknown output format '${flags.output}'.`);
    const logs = await findLogs((flags.unit ?? []).map(fullName), terminal.environment);
    const since = momentOf(flags.since, Number.NEGATIVE_INFINITY);
    const until = momentOf(flags.until, Number.POSITIVE_INFINITY);
    const all = (await entriesOf(logs)).filter(({ line }) => line.wallMs >= since && line.wallMs <= until);
    const chosen = lastOf(all, flags.lines ?? (flags.follow && !flags["no-tail"] ? "10" : "all"));
    // `-o cat` is the unit's output as it wrote it.
    const print = flags.output === "cat" ? terminal.document : terminal.out;
    print(textOf(flags.reverse ? chosen.reverse() : chosen, format));
    if (all.length === 0 && !flags.quiet && !flags.follow) terminal.out("-- No entries --\n");
    while (flags.follow) {
      await sleep(lookMs);
      print(textOf(await entriesOf(logs, "more"), format));
      await terminal.flushed();
    }
    return 0;
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    terminal.complain(error.message);
    return 1;
  }
};

/** The last lines of a unit, as `systemctl status` shows them. */
export async function lastLines(
  unit: string,
  count: number,
  environment: Terminal["environment"],
): Promise<string> {
  const entries = await entriesOf(await findLogs([unit], environment));
  return textOf(lastOf(entries, String(count)), formats.get("short")!);
}

/** The lines of all logs, in the order of their times. */
async function entriesOf(logs: readonly UnitLog[], read: "all" | "more" = "all"): Promise<Entry[]> {
  const entries = await Promise.all(
    logs.map(async (log) => (await log[read]()).map((line) => ({ line, log }))),
  );
  return entries.flat().sort((one, other) => one.line.wallMs - other.line.wallMs);
}

function textOf(entries: readonly Entry[], format: Format): string {
  return entries.map(({ line, log }) => format(line, log)).join("");
}

function lastOf(entries: Entry[], count: string): Entry[] {
  if (count === "all") return entries;
  if (!/^\d+$/.test(count)) throw usageError(`Failed to parse lines '${count}'`);
  return count === "0" ? [] : entries.slice(-Number(count));
}

/** `today`, `yesterday`, `now`, `5min ago`, `-5min`, `@SECONDS`, or a date with or without a time. */
function momentOf(text: string | undefined, unsaid: number): number {
  if (text === undefined) return unsaid;
  const midnight = new Date().setHours(0, 0, 0, 0);
  const named: Record<string, number> = {
    now: Date.now(),
    today: midnight,
    yesterday: midnight - 86_400_000,
  };
  const span = parseTimeSpan(/^-(.*)$|^(.*) ago$/.exec(text)?.slice(1).join("") ?? "");
  const seconds = /^@(\d+(?:\.\d+)?)$/.exec(text)?.[1];
  const date = Date.parse(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text} 00:00` : text);
  const moment =
    named[text] ??
    (span === undefined ? (seconds === undefined ? date : Number(seconds) * 1000) : Date.now() - span);
  if (Number.isNaN(moment)) throw usageError(`Failed to parse timestamp: ${text}`);
  return moment;
}
