/** `--since` and `--until`. */
import { durationOf } from "../base/duration.ts";
import type { Arguments } from "./command.ts";
import { usageError } from "./errors.ts";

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

function timeOf(flag: string, text: string, now: number): number {
  const { ms, problem } = durationOf(text.replace(/^(\d+)d/, (_, days) => `${24 * days}h`));
  const time = /^\d{4}-\d\d-\d\d/.test(text)
    ? Date.parse(text)
    : problem === undefined && ms >= 0
      ? now - ms
      : Number.NaN;
  if (Number.isNaN(time))
    throw usageError(
      `--${flag}: "${text}" is not a duration such as 10m or a time such as 2026-03-01T12:00:00Z`,
    );
  // Times are printed in whole seconds, and the end of a period includes what is printed with it.
  const isWholeSecond = flag === "until" && /\d:\d\d:\d\d(?!\.)/.test(text);
  return Math.min(Math.max(0, Math.floor(time) + (isWholeSecond ? 999 : 0)), 1e13 - 1);
}
