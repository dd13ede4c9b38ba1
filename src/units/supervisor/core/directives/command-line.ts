/** Command lines of a unit (fleet.md 11.2): one value may hold several commands, separated by a lone `;`. No shell is involved. */
import type { Command } from "./command.ts";
import { expandSpecifiers, type LoadContext } from "./specifiers.ts";
import { simplifyPath } from "./values.ts";
import { isBlank, nextWord, skipBlanks } from "./words.ts";

export interface CommandLines {
  /** The commands in front of the problem, or all. */
  readonly commands: readonly Command[];
  readonly problem?: string;
  /** The problem makes the whole unit unusable. Otherwise only the rest of this value is passed over. */
  readonly fatal?: boolean;
}

/** Reads the commands of one value. */
export function parseCommandLines(text: string, context: LoadContext): CommandLines {
  const commands: Command[] = [];
  for (let at = 0; ; ) {
    const first = nextWord(text, at, "c");
    if (first.type === "malformed") return { commands, problem: "unbalanced quotes", fatal: false };
    if (first.type === "end") return { commands };
    at = first.end;
    if (first.word === ";") continue;
    const { path, flags } = readPrefixes(first.word);
    const program = expandSpecifiers(path, context);
    const rest = readArguments(text, at, context);
    const problem = programProblem(program) ?? rest.problem;
    const words = flags.ownName ? rest.words : [program!, ...rest.words];
    if (problem || words.length === 0) {
      return {
        commands,
        problem: problem ?? "missing argv[0] after the executable path",
        fatal: !flags.ignoreFailure,
      };
    }
    commands.push({
      path: simplifyPath(program!),
      words,
      ignoreFailure: flags.ignoreFailure,
      expandVariables: flags.expandVariables,
      privileges: flags.privileges,
    });
    at = rest.end;
  }
}

interface Flags {
  ignoreFailure: boolean;
  /** `@`: the next word is argv[0]. */
  ownName: boolean;
  expandVariables: boolean;
  privileges: Command["privileges"];
}

/** Takes the prefixes off, in any order, each at most once. */
function readPrefixes(word: string): { path: string; flags: Flags } {
  const flags: Flags = { ignoreFailure: false, ownName: false, expandVariables: true, privileges: "unit" };
  let at = 0;
  let privilegeMarks = "";
  for (; at < word.length; at++) {
    const char = word[at]!;
    if (char === "-" && !flags.ignoreFailure) flags.ignoreFailure = true;
    else if (char === "@" && !flags.ownName) flags.ownName = true;
    else if (char === ":" && flags.expandVariables) flags.expandVariables = false;
    else if (["+", "!", "!!"].includes(privilegeMarks + char)) privilegeMarks += char;
    else break;
  }
  // `!!` is for kernels without ambient capabilities; on those we run on it changes nothing.
  if (privilegeMarks === "+") flags.privileges = "full";
  if (privilegeMarks === "!") flags.privileges = "no-user-change";
  return { path: word.slice(at), flags };
}

function programProblem(program: string | null): string | undefined {
  if (program === null) return "unknown specifier";
  if (program === "") return "empty executable path";
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must not be there
  if (/[\x00-\x1f\x7f"'\\]/.test(program)) return "executable path contains special characters";
  if (program.endsWith("/")) return "executable path is a directory";
  const isName = !program.includes("/") && program !== "." && program !== "..";
  return program.startsWith("/") || isName
    ? undefined
    : "executable must be an absolute path or a plain file name";
}

/** Words up to a lone `;` or the end. */
function readArguments(
  text: string,
  from: number,
  context: LoadContext,
): { words: string[]; end: number; problem?: string } {
  const words: string[] = [];
  for (let at = from; ; ) {
    if (standsAlone(text, at, ";")) return { words, end: at + 1 };
    // Only unquoted: what a quoted "\;" becomes is the same text, but not the same thing.
    if (standsAlone(text, at, "\\;")) {
      words.push(";");
      at = skipBlanks(text, at + 2);
      continue;
    }
    const next = nextWord(text, at, "c");
    if (next.type === "end") return { words, end: text.length };
    if (next.type === "malformed") return { words, end: at, problem: "unbalanced quotes" };
    const word = expandSpecifiers(next.word, context);
    if (word === null) return { words, end: at, problem: "unknown specifier" };
    words.push(word);
    at = next.end;
  }
}

function standsAlone(text: string, at: number, word: string): boolean {
  const after = text[at + word.length];
  return text.startsWith(word, at) && (after === undefined || isBlank(after));
}
