/**
 * Reads a unit file that a user submits. A file that fleet's parser accepts is read by fleet's rules, so that it has the same hash as in fleet.
 * Any other is read by systemd's rules for line ends, comments and continuation lines, and gives the options of the equivalent clean file.
 */

import { UnitsError } from "./errors.ts";
import { parseUnitFile, serializeUnitFile, type UnitOption } from "./unit-file.ts";
import { optionsProblem, regroupOptions } from "./unit-options.ts";
import { continuesLine, isCommentLine, splitLines } from "./unit-text.ts";

/** Throws `units.file-malformed`. */
export function parseSubmittedFile(text: string): UnitOption[] {
  return parseAsFleet(text) ?? parseAsSystemd(text);
}

function parseAsFleet(text: string): UnitOption[] | undefined {
  try {
    const options = parseUnitFile(text);
    const usable =
      options.length > 0 &&
      !serializeUnitFile(options).includes("\0") &&
      !optionsProblem(regroupOptions(options));
    return usable ? options : undefined;
  } catch (error) {
    if (error instanceof UnitsError) return undefined;
    throw error;
  }
}

/** A line of the clean file, with its number in the user's file. */
interface Line {
  readonly number: number;
  readonly text: string;
}

function parseAsSystemd(text: string): UnitOption[] {
  const lines = cleanLines(text);
  try {
    return parseUnitFile(lines.map((line) => `${line.text}\n`).join(""));
  } catch (error) {
    if (!(error instanceof UnitsError) || error.detail.code !== "units.file-malformed") throw error;
    const line = lines[error.detail.line - 1]!;
    const previous = lines[error.detail.line - 2];
    if (previous && /\\\s+$/.test(previous.text) && !line.text.includes("="))
      throw malformed(previous.number, "whitespace after the backslash; remove it to continue the line");
    const advice = adviceByError.find(([start]) => error.message.startsWith(start))?.[1] ?? "";
    throw malformed(line.number, `${error.message}${advice}`);
  }
}

/** fleet's error texts, and what to do about them. */
const adviceByError: ReadonlyArray<readonly [start: string, advice: string]> = [
  ["unexpected newline", "; write NAME=VALUE, or end the previous line with a backslash"],
  ["line too long", "; split it with a backslash at the end of each part"],
  ["found garbage", "; a section header must be alone on its line"],
];

function cleanLines(text: string): Line[] {
  const lines: Line[] = [];
  let continued = false;
  for (const [i, line] of splitLines(text).entries()) {
    const number = i + 1;
    if (isCommentLine(line)) continue;
    if (line.includes("\0")) throw malformed(number, "NUL character; save the file as UTF-8 text");
    if (!continued && /^\s*\[(?![^[\]\p{Cc}]*\])/u.test(line))
      throw malformed(number, "unable to find end of section; write the header as [Name]");
    lines.push({ number, text: line });
    continued = continuesLine(line);
    // fleet continues after an escaped backslash too, unless an empty line follows.
    if (!continued && line.endsWith("\\")) lines.push({ number, text: "" });
  }
  return lines;
}

function malformed(line: number, message: string): UnitsError {
  return new UnitsError(message, { code: "units.file-malformed", line });
}
