/**
 * The file of `--config-file`: flags of `agent run` by name, in the form of fleet's own file, so that its metadata, public_ip and agent_ttl
 * mean here what they meant there (fleet.md 10). The command line and the environment win.
 *
 *     # comment
 *     metadata = "region=eu,disk=ssd"
 *     public_ip = 10.0.0.1    # comment
 */
import { readFileSync } from "node:fs";
import { ConfigError } from "../../base/config-error.ts";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { decodeTextFile, textProblem, withLineFeeds } from "../../base/text-file.ts";

export interface Setting {
  readonly flag: string;
  readonly value: string;
  /** Where it starts, counted from 1. */
  readonly line: number;
}

/** The settings of the file, in order. Throws ConfigError for a file that cannot be read, or a line that sets no flag of `known`. */
export function readConfigFile(path: string, known: ReadonlySet<string>): Setting[] {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new ConfigError(
      "config-file",
      `cannot be read: ${errnoOf(error) === "ENOENT" ? `${path} does not exist` : messageOf(error)}`,
    );
  }
  return settingsOf(decodeTextFile(bytes), known);
}

/** By flag; the last of equal ones wins. */
export function flagsOf(settings: readonly Setting[]): Record<string, string> {
  return Object.fromEntries(settings.map(({ flag, value }) => [flag, value]));
}

export function lineError(line: number, problem: string): ConfigError {
  return new ConfigError("config-file", `line ${line}: ${problem}`);
}

export function settingsOf(text: string, known: ReadonlySet<string>): Setting[] {
  return joinedLines(text).map(({ line, text }) => {
    const problem = textProblem(text);
    if (problem !== null) throw lineError(line, `the line ${problem}`);
    const [, key, value] = /^([\w-]+)\s*=(.*)$/.exec(text) ?? [];
    if (key === undefined || value === undefined)
      throw lineError(line, `"${text}" is not of the form name=value`);
    const flag = key.toLowerCase().replaceAll("_", "-").replace(/^--/, "");
    if (!known.has(flag)) throw lineError(line, `"${key}" is not a flag of agent run`);
    return { flag, value: unquoted(value, line), line };
  });
}

/** A backslash at the end joins a line to the next one that is not a comment. It has no effect at the end of a comment. */
function joinedLines(text: string): { line: number; text: string }[] {
  const joined: { line: number; text: string }[] = [];
  let continues = false;
  for (const [index, raw] of withLineFeeds(text).split("\n").entries()) {
    if (/^\s*[#;]/.test(raw)) continue;
    if (!continues) joined.push({ line: index + 1, text: "" });
    const current = joined.at(-1)!;
    const before = current.text;
    if (/\\\s+[#;]/.test(raw))
      throw lineError(index + 1, "a comment follows the backslash; move it to a line of its own");
    current.text += raw.replace(/\\\s*$/, "");
    const endsInComment = /^[^"']*\s#|^[^=]*=\s*("[^"]*"|'[^']*')\s*#/.test(before + raw);
    continues = /\\\s*$/.test(raw) && !endsInComment;
  }
  return joined.map(({ line, text }) => ({ line, text: text.trim() })).filter(({ text }) => text !== "");
}

/** What follows the equals sign, without its quotes and without a comment. */
function unquoted(text: string, line: number): string {
  if (/^\s*[\u2018-\u201f]/.test(text))
    throw lineError(line, 'the value has typographic quotes; use " instead');
  if (/^\s*["']/.test(text)) {
    const quoted = /^\s*(?:"([^"]*)"|'([^']*)')\s*(?:[#;].*)?$/.exec(text);
    if (quoted) return quoted[1] ?? quoted[2]!;
    throw lineError(line, 'the quotes do not enclose the whole value; write name = "value"');
  }
  const [, value = "", comment = ""] = /^(.*?)(\s[#;].*)?$/.exec(text)!;
  if (/^\s(;\s*[\w-]+=|[#;]\w.*,\w+=|[#;]\w\S*$)/.test(comment))
    throw lineError(
      line,
      `"${comment.trim()}" could be a comment or part of the value; put the value in quotes`,
    );
  if (/^[^"]*"\s*$/.test(value)) throw lineError(line, "the value has a closing quote but no opening one");
  return value.trim();
}
