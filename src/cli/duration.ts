/** Durations on the command line: `30s`, `1m30s`, `500ms`; a bare number is seconds. */
import { durationOf } from "../base/duration.ts";
import { usageError } from "./errors.ts";

/** Milliseconds; 0 means "without end" to its users. Throws `cli.usage` naming the flag. */
export function durationMs(flag: string, text: string): number {
  if (/^\d+$/.test(text)) return Number(text) * 1000;
  const { ms, problem } = durationOf(text);
  if (problem !== undefined || ms < 0)
    throw usageError(`--${flag}: "${text}" is not a duration such as 30s or 1m30s`);
  return ms;
}
