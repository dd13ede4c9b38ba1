/**
 * A unit file as systemd reads it, which is not quite as fleet does (units/core/unit-file.ts): a line goes on behind an odd number of
 * backslashes, comments vanish from the middle of a value, and a line that makes no sense is passed over.
 */

import { withoutByteOrderMark } from "../../base/text-file.ts";
import type { UnitOption } from "./unit-file.ts";

/** An option with its first and last line and the line of its section's header, counted from 1. */
export interface LocatedOption extends UnitOption {
  readonly line: number;
  readonly lastLine: number;
  readonly sectionLine: number;
}

export interface UnitText {
  readonly options: readonly LocatedOption[];
  /** Lines that were passed over, counted from 1. */
  readonly complaints: readonly { readonly line: number; readonly problem: string }[];
}

/** Reads the text. Null: a section's header is broken, and systemd refuses the whole file. */
export function readUnitText(text: string): UnitText | null {
  const options: LocatedOption[] = [];
  const complaints: { line: number; problem: string }[] = [];
  let section: string | undefined;
  let sectionLine = 0;
  for (const { line, lastLine, content } of logicalLines(text)) {
    if (content.startsWith("[")) {
      if (!content.endsWith("]")) return null;
      section = content.slice(1, -1);
      sectionLine = line;
      continue;
    }
    const equals = content.indexOf("=");
    if (section === undefined) complaints.push({ line, problem: "assignment outside of a section" });
    else if (equals <= 0)
      complaints.push({ line, problem: equals < 0 ? "missing '='" : "missing key name before '='" });
    else {
      const [name, value] = [content.slice(0, equals).trimEnd(), content.slice(equals + 1).trimStart()];
      options.push({ section, name, value, line, lastLine, sectionLine });
    }
  }
  return { options, complaints };
}

/** Lines without comments and blanks around them, continued ones joined by a blank. Empty ones are left out. */
function* logicalLines(text: string): Generator<{ line: number; lastLine: number; content: string }> {
  let content = "";
  let line = 0;
  let lastLine = 0;
  for (const [i, physical] of splitLines(text).entries()) {
    if (isCommentLine(physical)) continue;
    lastLine = i + 1;
    if (content === "") line = lastLine;
    if (continuesLine(physical)) {
      content += `${physical.slice(0, -1)} `;
      continue;
    }
    content = (content + physical).trim();
    if (content !== "") yield { line, lastLine, content };
    content = "";
  }
  if (content.trim() !== "") yield { line, lastLine, content: content.trim() };
}

/** systemd ends a line at LF, CR, or a pair of both in either order. */
export function splitLines(text: string): string[] {
  return withoutByteOrderMark(text).split(/\r\n|\n\r|\r|\n/);
}

export function isCommentLine(line: string): boolean {
  return /^[ \t]*[#;]/.test(line);
}

/** Whether the line ends in an odd number of backslashes. */
export function continuesLine(line: string): boolean {
  let count = 0;
  while (line[line.length - 1 - count] === "\\") count++;
  return count % 2 === 1;
}
