/**
 * A file of `EnvironmentFile=`: much like a shell's assignments, without any expansion. Comments take a whole line, quotes may stand in the
 * middle of a value, a backslash at the end of a line joins it with the next.
 *
 *     A=1            A is 1
 *     B="x y"'z'     B is x yz
 *     export C=1     passed over: no name has a blank
 */
import { parseAssignment } from "./environment.ts";
import type { Assignment } from "./exec-settings.ts";

/** The valid assignments, in order. `warn` receives each line that is ignored or probably misread, without its value, which may be secret. */
export function parseEnvironmentFile(
  text: string,
  warn: (line: number, problem: string) => void = () => {},
): Assignment[] {
  const assignments: Assignment[] = [];
  let line = 1;
  let counted = 0;
  const warnAt = (at: number, problem: string): void => {
    for (; counted < at; counted++)
      if (text[counted] === "\n" || (text[counted] === "\r" && text[counted + 1] !== "\n")) line++;
    warn(line, problem);
  };
  for (let at = 0; at < text.length; ) {
    const start = at;
    const char = text[at]!;
    if (/\s/.test(char)) at++;
    else if (char === "#" || char === ";") {
      at = endOfComment(text, at);
      if (/\\[\r\n]\s*\w+=/.test(text.slice(start, at)))
        warnAt(start, "the comment ends in a backslash, so the next line is ignored");
    } else {
      // The first character belongs to the name even if it is an equals sign.
      const [, name, mark] = /(.[^=\n\r]*)([=\n\r]?)/y.exec(text.slice(at))!;
      at += name!.length + 1;
      if (mark !== "=") {
        warnAt(start, "line ignored: expected NAME=VALUE");
        continue;
      }
      const value = readValue(text, at);
      at = value.end;
      const assignment = parseAssignment(`${name!.trimEnd()}=${value.value}`);
      if (assignment) assignments.push(assignment);
      else
        warnAt(
          start,
          'line ignored: names may contain only letters, digits and "_", and "export" is not supported',
        );
      if (/^[^=]*=(?:[^"']*|"[^"]*"|'[^']*')[ \t]#[ \t]/.test(text.slice(start, at)))
        warnAt(start, "the comment is part of the value; move it to a line of its own");
      if (value.end > text.length + 1)
        warnAt(start, "the value runs to the end of the file: a quote or a continued line is not closed");
      if (text.startsWith("\\\r\n", value.end - 3))
        warnAt(start, "a backslash before CRLF does not continue the line; use LF line endings");
    }
  }
  return assignments;
}

/** A backslash takes the next character into the comment, also the end of the line. */
function endOfComment(text: string, at: number): number {
  while (at < text.length && !isNewline(text[at])) at += text[at] === "\\" ? 2 : 1;
  return at + 1;
}

function isNewline(char: string | undefined): boolean {
  return char === "\n" || char === "\r";
}

/** The value that begins at `at`, up to the end of its line. Blanks around it go, those in quotes or behind a backslash stay. */
function readValue(text: string, at: number): { value: string; end: number } {
  let value = "";
  /** Blanks that go if nothing follows them. */
  let blanks = "";
  let bare = false;
  const add = (part: string): void => {
    value += blanks + part;
    blanks = "";
  };
  for (; at < text.length && !isNewline(text[at]); at++) {
    const char = text[at]!;
    if (char === "\\") {
      at++;
      add(at < text.length && !isNewline(text[at]) ? text[at]! : "");
      bare = true;
    } else if (!bare && (char === "'" || char === '"')) {
      const quoted = char === "'" ? readSingleQuoted(text, at + 1) : readDoubleQuoted(text, at + 1);
      add(quoted.value);
      at = quoted.end;
    } else if (/\s/.test(char)) blanks += bare ? char : "";
    else {
      add(char);
      bare = true;
    }
  }
  return { value, end: at + 1 };
}

/** Up to the closing quote, whose position is `end`. */
function readSingleQuoted(text: string, at: number): { value: string; end: number } {
  const end = text.indexOf("'", at);
  return end < 0 ? { value: text.slice(at), end: text.length } : { value: text.slice(at, end), end };
}

/** A backslash counts only before what a shell would want escaped, and joins lines. */
function readDoubleQuoted(text: string, at: number): { value: string; end: number } {
  let value = "";
  for (; at < text.length && text[at] !== '"'; at++) {
    if (text[at] !== "\\") value += text[at];
    else {
      const next = text[++at] ?? "";
      if (next !== "\n") value += '"\\`$'.includes(next) ? next : `\\${next}`;
    }
  }
  return { value, end: at };
}
