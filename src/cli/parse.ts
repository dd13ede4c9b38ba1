/**
 * Parses the command line of `agent` into either a help page or a handler to run. A wrong command line becomes a one-line error that
 * names the problem. Only the parser of yargs is used: its command framework would cost more time than a short command's request.
 */

import { Parser } from "yargs/helpers";
import { nearest } from "../base/nearest.ts";
import { type Action, Arguments, type Command, type Group, positionalsOf } from "./command.ts";
import { fromEnvironment, variableOf } from "./environment.ts";
import { usageError } from "./errors.ts";
import { helpPage } from "./help-page.ts";
import { meant } from "./nearest.ts";
import { allValues, withRepeatsJoined } from "./repeats.ts";
import { withPlainSwitches } from "./switches.ts";

/** What a command line asks for. */
export type Parsed =
  | { readonly type: "help"; readonly text: string; readonly warning?: string }
  | { readonly type: "run"; readonly action: Action; readonly given: Arguments };

interface Flags {
  readonly values: Record<string, unknown>;
  /** The flag that lacks its value. */
  readonly incomplete: string | undefined;
}

interface Found extends Flags {
  readonly command: Command;
  readonly path: string;
}

const configuration = {
  "camel-case-expansion": false,
  "boolean-negation": false,
  "dot-notation": false,
  "duplicate-arguments-array": false,
  "parse-numbers": false,
  "parse-positional-numbers": false,
};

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
  const line = withPlainSwitches(root, await withRepeatsJoined(words));
  const found = findCommand(root, line);
  const options = "options" in found.command ? found.command.options : {};
  const variables = fromEnvironment(options, environment ?? {}, nameVariable);
  const chosen = { ...found, ...readFlags(line, options, variables) };
  // A bare `help` as the last argument means --help too.
  const endsInHelp = wordsOf(chosen.values).at(-1) === "help" && !words.includes("--");
  if (chosen.values.help === true || endsInHelp) {
    const { command, path } = chosen;
    const text = helpPage(command, path, environment && nameVariable);
    const word = wordsOf(chosen.values)[path.split(" ").length - 1];
    if (!isAgent || !("commands" in command) || word === undefined || word === "help")
      return { type: "help", text };
    return { type: "help", text, warning: unknownCommand(command, path, word) };
  }
  if ("options" in chosen.command && chosen.command.needsDashes) requireDashes(words, chosen);
  if (isAgent) refuseSingleDash(words, options, chosen.path);
  const { incomplete } = chosen;
  if (incomplete !== undefined)
    throw usageError(`${isAgent && incomplete.length === 1 ? "-" : "--"}${incomplete} needs a value`);
  refuseOtherChoices(chosen.values, options, isAgent);
  for (const [flag, { isRepeatable, alias = [] }] of Object.entries(options)) {
    const values = isRepeatable ? allValues(words, [flag, alias].flat()) : [];
    if (values.length > 0) chosen.values[flag] = values;
  }
  return choose(root.name, chosen);
}

/** The flags are not known yet, so one that stands before a command's name takes the next word as its value. */
function findCommand(root: Group, line: readonly string[]): Pick<Found, "command" | "path"> {
  const beforeDashes = line.includes("--") ? line.slice(0, line.indexOf("--")) : line;
  let command: Command = root;
  let path = root.name;
  for (const word of wordsOf(readFlags(beforeDashes, {}, {}).values)) {
    if (!("commands" in command)) break;
    const below: Command | undefined = command.commands.find(({ name }) => name === word);
    if (!below) break;
    command = below;
    path += ` ${word}`;
  }
  return { command, path };
}

/** The line wins over `variables`, and these over the defaults. */
function readFlags(line: readonly string[], options: Action["options"], variables: object): Flags {
  const entries = Object.entries({ help: { type: "boolean", alias: "h" }, ...options } as Action["options"]);
  const named = (type: string): string[] =>
    entries.flatMap(([flag, each]) => (each.type === type ? flag : []));
  const { argv, error } = Parser.detailed([...line], {
    configuration,
    boolean: named("boolean"),
    string: named("string"),
    narg: Object.fromEntries(named("string").map((flag) => [flag, 1])),
    alias: Object.fromEntries(
      entries.flatMap(([flag, { alias }]) => (alias ? [[flag, [alias].flat()]] : [])),
    ),
    default: Object.fromEntries(
      entries.flatMap(([flag, each]) => (each.default === undefined ? [] : [[flag, each.default]])),
    ),
    configObjects: [variables],
    // The only error that these settings allow. Its translation is the flag's name.
    __: (_message: string, flag: string) => flag,
  } as Parser.Options & { configObjects: object[] });
  return { values: argv, incomplete: error?.message };
}

function refuseOtherChoices(values: Found["values"], options: Action["options"], suggests: boolean): void {
  for (const [flag, value] of Object.entries(values)) {
    const allowed = options[flag]?.choices?.map(String);
    if (!allowed || allowed.includes(String(value))) continue;
    const near = suggests ? nearest(String(value).toLowerCase(), allowed) : undefined;
    throw usageError(`--${flag}: "${value}" is not one of ${allowed.join(", ")}${suggestion(near)}`);
  }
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
  const positionals = assign(words, command.positionals ?? "", path);
  return { type: "run", action: command, given: new Arguments({ ...values, ...positionals }, program) };
}

function unknownCommand(group: Group, path: string, word: string): string {
  if (path.startsWith("agent") && group.commands.some(({ name }) => name === word))
    return `${path}: put the command "${word}" before any flags and --`;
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
  const known = new Set(["_", "help", "h", ...flags, ...aliases]);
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
