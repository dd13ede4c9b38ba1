/**
 * Parses the command line of `agent` with yargs, into either a help page or a handler to run. yargs neither prints nor exits here.
 * A wrong command line becomes a one-line error that names the problem.
 */

import yargs, { type Argv } from "yargs";
import { nearest } from "../base/nearest.ts";
import { type Action, Arguments, type Command, type Group, positionalsOf } from "./command.ts";
import { fromEnvironment, variableOf } from "./environment.ts";
import { type CliError, usageError } from "./errors.ts";
import { helpPage } from "./help-page.ts";
import { meant } from "./nearest.ts";
import { allValues, withRepeatsJoined } from "./repeats.ts";
import { withPlainSwitches } from "./switches.ts";

/** What a command line asks for. */
export type Parsed =
  | { readonly type: "help"; readonly text: string; readonly warning?: string }
  | { readonly type: "run"; readonly action: Action; readonly given: Arguments };

type Found = { command: Command; path: string; values: Record<string, unknown> };

/**
 * Reads `words` against the commands below `root`. Without an environment no flag has a variable; `nameVariable` says what they are called.
 * Throws CliError `cli.usage`.
 */
export async function parse(
  root: Group,
  words: readonly string[],
  environment: Readonly<Record<string, string | undefined>> | null,
  nameVariable: (flag: string) => string = variableOf,
): Promise<Parsed> {
  // The messages of fleetctl, which shares this parser, stay as they were released.
  const isAgent = root.name === "agent";
  let found: Found | undefined;
  let problem: CliError | undefined;
  const note = (command: Command, path: string) => (values: Record<string, unknown>) => {
    found = { command, path, values };
  };

  const declare = (parser: Argv, group: Group, path: string): Argv => {
    for (const command of group.commands) {
      const own = `${path} ${command.name}`;
      const build = (below: Argv): Argv => {
        if ("commands" in command) return declare(below, command, own);
        for (const [flag, option] of Object.entries(command.options))
          below.option(flag, { ...option, requiresArg: option.type === "string", hidden: true });
        return below.config(fromEnvironment(command.options, environment ?? {}, nameVariable));
      };
      // yargs is not told of the positionals: a misspelt flag may swallow one, and is the thing to complain about then.
      parser.command(command.name, false, build, note(command, own));
    }
    return parser;
  };

  const parser = yargs([])
    .scriptName(root.name)
    .locale("en")
    .parserConfiguration({
      "camel-case-expansion": false,
      "boolean-negation": false,
      "dot-notation": false,
      "duplicate-arguments-array": false,
      "parse-numbers": false,
      "parse-positional-numbers": false,
    })
    .help(false)
    .option("help", { type: "boolean", alias: "h", hidden: true })
    .version(false)
    .exitProcess(false)
    .fail((message, error) => {
      problem ??= usageError(plain(message ?? error?.message ?? "invalid command line", isAgent));
    });
  declare(parser, root, root.name);

  const line = withPlainSwitches(root, await withRepeatsJoined(words));
  const top = (await parser.parseAsync(line)) as Record<string, unknown>;
  const chosen = found ?? { command: root, path: root.name, values: top };
  // A bare `help` as the last argument means --help too.
  const endsInHelp = wordsOf(chosen.values).at(-1) === "help" && !words.includes("--");
  if (chosen.values.help === true || endsInHelp) {
    const { command, path } = found ?? commandNamed(root, words);
    const text = helpPage(command, path, environment && nameVariable);
    const word = wordsOf(chosen.values)[path.split(" ").length - 1];
    if (!isAgent || !("commands" in command) || word === undefined || word === "help")
      return { type: "help", text };
    return { type: "help", text, warning: unknownCommand(command, path, word) };
  }
  if ("options" in chosen.command && chosen.command.needsDashes) requireDashes(words, chosen);
  if (isAgent && "options" in chosen.command) refuseSingleDash(words, chosen.command.options, chosen.path);
  if (problem) throw problem;
  for (const [flag, { isRepeatable, alias = [] }] of "options" in chosen.command
    ? Object.entries(chosen.command.options)
    : []) {
    const values = isRepeatable ? allValues(words, [flag, alias].flat()) : [];
    if (values.length > 0) chosen.values[flag] = values;
  }
  return choose(root.name, chosen);
}

/** The command that the leading words name, for a line that yargs rejected. */
function commandNamed(
  command: Command,
  [word, ...rest]: readonly string[],
  path = command.name,
): Omit<Found, "values"> {
  const below = "commands" in command ? command.commands.find(({ name }) => name === word) : undefined;
  return below ? commandNamed(below, rest, `${path} ${word}`) : { command, path };
}

function wordsOf(values: Found["values"]): string[] {
  return Array.isArray(values._) ? values._.map(String) : [];
}

function choose(program: string, { command, path, values }: Found): Parsed {
  const words = wordsOf(values).slice(path.split(" ").length - 1);
  if ("commands" in command) {
    const names = command.commands.map((below) => below.name);
    // The flags of a mistyped command are unknown too, but the command is the mistake.
    if (program !== "agent" || words[0] === undefined) refuseUnknown(values, {}, path);
    if (words[0] === undefined) throw usageError(`${path}: missing command; use one of ${names.join(", ")}`);
    throw usageError(unknownCommand(command, path, words[0]));
  }
  refuseUnknown(values, command.options, path);
  const positionals = assign(words, command.positionals, path);
  return { type: "run", action: command, given: new Arguments({ ...values, ...positionals }, program) };
}

function unknownCommand(group: Group, path: string, word: string): string {
  return `${path}: unknown command "${word}"${suggestion(meant(word, group))}`;
}

/** Otherwise `exec db cp -n a b` would take -n for its own flag, and run another command than the one typed. */
function requireDashes(words: readonly string[], { path, values }: Found): void {
  const [first, ...rest] = wordsOf(values).slice(path.split(" ").length - 1);
  const afterDashes = words.includes("--") ? words.length - words.indexOf("--") - 1 : 0;
  if (rest.length > afterDashes)
    throw usageError(`${path}: put the command after --, as in: ${path} ${first} -- ${rest[0]} ...`);
}

/** yargs would read `-endpoint` as eight one-letter flags. */
function refuseSingleDash(words: readonly string[], options: Action["options"], path: string): void {
  for (const word of words) {
    if (word === "--") return;
    const name = /^-([a-z][a-z-]+)(=|$)/.exec(word)?.[1];
    if (name !== undefined && Object.hasOwn(options, name))
      throw usageError(`${path}: unknown flag -${name}${suggestion(`--${name}`)}`);
  }
}

/** Gives the words their names. Throws if there are too few or too many. */
function assign(left: readonly string[], spec: string, path: string): Record<string, string | string[]> {
  const named: Record<string, string | string[]> = {};
  let at = 0;
  for (const { name, required, many } of positionalsOf(spec)) {
    if (required && at === left.length)
      throw usageError(`${path}: missing argument <${name}>; see ${path} --help`);
    if (many) named[name] = left.slice(at);
    else if (at < left.length) named[name] = left[at]!;
    at = many ? left.length : at + 1;
  }
  if (at < left.length) throw usageError(`${path}: unexpected argument "${left[at]}"; see ${path} --help`);
  return named;
}

/** Throws for the first flag that the command does not have. */
function refuseUnknown(
  values: Readonly<Record<string, unknown>>,
  options: Action["options"],
  path: string,
): void {
  const flags = Object.keys(options);
  const aliases = Object.values(options).flatMap((option) => option.alias ?? []);
  const known = new Set(["_", "$0", "help", "h", ...flags, ...aliases]);
  for (const name of Object.keys(values)) {
    if (known.has(name)) continue;
    const dashes = name.length === 1 ? "-" : "--";
    const near =
      nearest(name, [...flags, "help"]) ??
      (path.startsWith("agent") ? nearAlias(name, flags, aliases) : undefined);
    throw usageError(`${path}: unknown flag ${dashes}${name}${suggestion(near && `--${near}`)}`);
  }
}

/** A mistyped alias, another case, or the end of the only flag that ends so: `--urls` for `--peer-urls`. */
function nearAlias(name: string, flags: readonly string[], aliases: readonly string[]): string | undefined {
  const endings = flags.filter((flag) => flag.endsWith(`-${name}`));
  const long = [...flags, ...aliases.filter((alias) => alias.length > 1)];
  return nearest(name.toLowerCase(), long) ?? (endings.length === 1 ? endings[0] : undefined);
}

function suggestion(word: string | undefined): string {
  return word ? `; did you mean ${word}?` : "";
}

/** yargs' own complaints, as one line in our words. */
function plain(message: string, suggests: boolean): string {
  const missing = /^Not enough arguments following: (.+)$/.exec(message);
  if (missing) return `--${missing[1]} needs a value`;
  const choices = /Argument: (\S+), Given: "?([^"]*)"?, Choices: (.+)/.exec(message);
  if (choices) {
    const allowed = choices[3]!.replaceAll('"', "");
    const near = suggests ? nearest(choices[2]!.toLowerCase(), allowed.split(", ")) : undefined;
    return `--${choices[1]}: "${choices[2]}" is not one of ${allowed}${suggestion(near)}`;
  }
  return message.replaceAll(/\s*\n\s*/g, " ");
}
