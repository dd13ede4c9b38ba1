/**
 * Options are written to unit files verbatim, so their text must not be able to start another option or section, or to swallow the next one.
 * Both readers of the file count: fleet's parser (unit-file.ts) and systemd (unit-text.ts).
 */

import type { UnitOption } from "./unit-file.ts";
import { continuesLine, isCommentLine } from "./unit-text.ts";

/**
 * fleet's own fleetctl splits a continued value into several options if the file has CRLF line ends or a comment in the value, for example
 * `ExecStart=docker run \` and `--name=web`. systemd joins them again, so a value may continue into anything but a directive.
 */
const directiveName = /^[A-Z][A-Za-z0-9-]*[a-z][A-Za-z0-9-]*$/;

/** The reason why these options cannot be written to a unit file, if there is one. */
export function optionsProblem(options: readonly UnitOption[]): string | undefined {
  for (const [section, members] of Map.groupBy(options, (option) => option.section)) {
    if (/[[\]\p{Cc}]/u.test(section))
      return `invalid section name ${JSON.stringify(section)}: remove brackets and control characters`;
    for (const [i, option] of members.entries()) {
      const problem = optionProblem(option, members[i + 1]);
      if (problem) return `invalid option ${JSON.stringify(option.name)} in section [${section}]: ${problem}`;
    }
  }
  return undefined;
}

function optionProblem(
  { section, name, value }: UnitOption,
  next: UnitOption | undefined,
): string | undefined {
  if (/[=\r\n]|^\s*[[#;]/.test(name))
    return 'a name cannot contain "=" or a line break, or begin with "[", "#" or ";"';
  // systemd ends a line at a carriage return, too. One at the very end does no harm.
  if (value.replace(/(?<!\\)\r$/, "").includes("\r"))
    return "the value contains a carriage return; remove it";
  const [assignment, ...more] = groupLines(`${name}=${value}`.split("\n"));
  if (more.length > 0) return "the value contains a newline; end the line with a backslash, or write \\n";
  const swallows = assignment!.open || (section === "X-Fleet" && value.endsWith("\\"));
  if (swallows && next && directiveName.test(next.name.trim()))
    return `the value would continue into the option ${next.name.trim()}; remove the backslash at its end`;
  return undefined;
}

/** Options with the same canonical text, divided where systemd divides them. This undoes the splits and joins of fleet's parser. */
export function regroupOptions(options: readonly UnitOption[]): UnitOption[] {
  const regrouped: UnitOption[] = [];
  for (const option of options) {
    const last = regrouped.at(-1);
    const joins = last?.section === option.section && last.value.endsWith("\\");
    const lines = (joins ? [regrouped.pop()!, option] : [option]).map(
      ({ name, value }) => `${name}=${value}`,
    );
    for (const [i, { text }] of groupLines(lines.join("\n").split("\n")).entries()) {
      const equals = text.indexOf("=");
      if (i > 0 && equals < 0) {
        const previous = regrouped.pop()!;
        regrouped.push({ ...previous, value: `${previous.value}\n${text}` });
      } else
        regrouped.push({
          section: option.section,
          name: text.slice(0, equals),
          value: text.slice(equals + 1),
        });
    }
  }
  return regrouped;
}

/** Lines that both readers take for one assignment. `open`: systemd would also take the line that follows. */
function groupLines(lines: readonly string[]): Array<{ text: string; open: boolean }> {
  const groups: Array<{ text: string; open: boolean }> = [];
  for (const [i, line] of lines.entries()) {
    const group = groups.at(-1);
    const continued = lines[i - 1]?.endsWith("\\") && (group?.open || isCommentLine(line));
    if (group && (continued || line.trim() === "")) {
      group.text += `\n${line}`;
      if (!isCommentLine(line)) group.open = continuesLine(line);
    } else groups.push({ text: line, open: continuesLine(line) });
  }
  return groups;
}
