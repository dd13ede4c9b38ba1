/** `--since` and `--until`. */
import { durationOf, localTimeText } from "../base/duration.ts";
import type { Arguments } from "./command.ts";
import { usageError } from "./errors.ts";
import type { Terminal } from "./terminal.ts";

/** In milliseconds since 1970. Throws `cli.usage`. */
export function periodOf(
  given: Arguments,
  now: number,
): { since: number | undefined; until: number | undefined } {
  const [since, until] = ["since", "until"].map((flag) => {
    const text = given.maybe(flag);
    return text === undefined ? undefined : timeOf(flag, text, now);
  });
  if (until !== undefined && given.flag("follow"))
    throw usageError("--until cannot be combined with --follow");
  if (until !== undefined && until < (since ?? 0))
    throw usageError(
      "--until is earlier than --since; a duration counts back from now, as in --since 8h --until 6h",
    );
  return { since, until };
}

/** Names the period on standard error. For a script, it does so only if the period depends on a time zone. */
export async function announcePeriod(given: Arguments, now: number, terminal: Terminal): Promise<void> {
  const texts = ["since", "until"].flatMap((flag) => given.maybe(flag) ?? []);
  if (
    texts.length === 0 ||
    (texts.every((text) => /^\d.*[a-zZ]$/.test(text)) && !(await terminal.screen?.()))
  )
    return;
  const { since, until } = periodOf(given, now);
  const period = Object.entries({ since, until }).flatMap(([word, time]) =>
    time === undefined ? [] : `${word} ${localTimeText(time)}`,
  );
  const note = texts.some((text) => /^\d{4}-\d\d-\d\d$/.test(text))
    ? "; a date alone means midnight UTC"
    : "";
  terminal.complain(
    `Period: ${period.join(" ")} (${Intl.DateTimeFormat().resolvedOptions().timeZone})${note}`,
  );
}

/** NaN for an invalid text. A period cannot start later today, so such a time of day is yesterday's. */
function parseTime(text: string, now: number, isStart: boolean): number {
  if (/^\d{4}-\d\d-\d\d/.test(text)) return Date.parse(text);
  const [isLocal, day, clock = "0:00"] = /^(today|yesterday)? ?(\d\d?:\d\d(?::\d\d)?)?$/.exec(text) ?? [];
  if (isLocal?.trim()) {
    const date = new Date(now);
    const timeOnDate = (): number =>
      Date.parse(`${localTimeText(date.getTime()).slice(0, 10)}T${clock.replace(/^\d:/, "0$&")}`);
    if (day === "yesterday" || (isStart && !day && timeOnDate() > now)) date.setDate(date.getDate() - 1);
    return timeOnDate();
  }
  const { ms, problem } = durationOf(text.replace(/^(\d+)d/, (_, days) => `${24 * days}h`));
  return problem === undefined && ms >= 0 ? now - ms : Number.NaN;
}

function timeOf(flag: string, text: string, now: number): number {
  const time = parseTime(text, now, flag === "since");
  if (Number.isNaN(time))
    throw usageError(
      `--${flag}: "${text}" is not a duration such as 10m or a time such as 13:28, yesterday or 2026-03-01T12:00:00Z`,
    );
  // Times are printed in whole seconds, and the end of a period includes what is printed with it.
  const isWholeSecond = flag === "until" && /\d:\d\d:\d\d(?!\.)/.test(text);
  return Math.min(Math.max(0, Math.floor(time) + (isWholeSecond ? 999 : 0)), 1e13 - 1);
}
