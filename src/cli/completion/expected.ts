/** Decides from the command tree what may follow on an unfinished command line. */
import { type Command, type Group, positionalsOf } from "../command.ts";
import { connectionOptions } from "../common-options.ts";
import type { Command as StoreCommand } from "../compat/etcdctl/command.ts";
import { rootCommand } from "../compat/etcdctl/commands.ts";
import type { Flag as StoreFlag } from "../compat/etcdctl/flags.ts";
import { storeCommandNames } from "../store-commands.ts";
import { agentFlags } from "../store-flags.ts";
import { scripts } from "./scripts.ts";

export type NameKind = "services" | "units" | "machines" | "hosts" | "members" | "secrets" | "volumes";

interface Values {
  readonly words?: readonly string[];
  readonly names?: readonly NameKind[];
  readonly files?: boolean;
}

export interface Expected extends Values {
  /** The part of the last word that precedes a value: `--output=`. */
  readonly prefix: string;
  /** Values of the flags on the line, by their main names. */
  readonly typed: Readonly<Record<string, string>>;
}

interface Flag {
  /** The main name comes first. */
  readonly names: readonly string[];
  /** Null for a boolean flag. */
  readonly values: Values | null;
}

/** The common shape of our commands and etcdctl's. */
interface Node {
  readonly name: string;
  readonly flags: readonly Flag[];
  readonly children: readonly Node[];
  readonly positionals: readonly (Values & { readonly many: boolean })[];
}

/** By `COMMAND ARGUMENT`, or else by the argument's name. */
const argumentValues: ReadonlyMap<string, Values> = new Map<string, Values>([
  ["service", { names: ["services"] }],
  ["unit", { names: ["units"] }],
  ["machine", { names: ["machines"] }],
  ["member", { names: ["members"] }],
  ["volume", { names: ["volumes"] }],
  ["to", { names: ["machines"] }],
  ["volume import source", { files: true }],
  ["volume export destination", { files: true }],
  ["shell", { words: [...scripts.keys()] }],
  ["logs name", { names: ["services", "units"] }],
  ["machine remove name", { names: ["hosts"] }],
  ["machine forget machine", { names: ["machines", "hosts"] }],
  ["machine ssh word", { names: ["machines", "units"] }],
  ["secret update name", { names: ["secrets"] }],
  ["secret remove name", { names: ["secrets"] }],
  ["unit default-lost mode", { words: ["run", "stop", "wait"] }],
  ["unit submit unit", { names: ["units"], files: true }],
  ["unit load unit", { names: ["units"], files: true }],
  ["unit start unit", { names: ["units"], files: true }],
  ["net docker-opts key", {}],
]);
const fileArgument = /(^|-)(file|dir|directory|socket|cacert|cert|key|credentials|out|snapshot)$/;

function valuesOf(path: string, name: string): Values {
  return (
    argumentValues.get(`${path} ${name}`) ?? argumentValues.get(name) ?? { files: fileArgument.test(name) }
  );
}

function ownNode(command: Command, path: string): Node {
  const isGroup = "commands" in command;
  return {
    name: command.name,
    flags: Object.entries(isGroup ? {} : command.options).map(([name, { alias = [], type, choices }]) => ({
      names: [name, alias].flat(),
      values: type === "boolean" ? null : choices ? { words: choices.map(String) } : valuesOf(path, name),
    })),
    children: isGroup ? command.commands.map((child) => ownNode(child, `${path} ${child.name}`.trim())) : [],
    positionals: positionalsOf(isGroup ? "" : command.positionals).map(({ name, many }) => ({
      ...valuesOf(path, name),
      many,
    })),
  };
}

function storeNode(command: StoreCommand, inherited: readonly StoreFlag[]): Node {
  const flags = [...inherited, ...(command.flags ?? [])];
  const formats = { words: ["simple", "table", "json", "fields", "protobuf"] };
  return {
    name: command.name,
    flags: flags.map(({ name, short, alias, kind }) => ({
      names: [name, short ?? [], alias ?? []].flat(),
      values: kind === "yes" ? null : name === "write-out" ? formats : valuesOf("", name),
    })),
    children: "commands" in command ? command.commands.map((child) => storeNode(child, flags)) : [],
    positionals: [],
  };
}

function treeOf(root: Group): Node {
  const own = ownNode(root, "");
  const store = rootCommand.commands.filter(({ name }) => storeCommandNames.includes(name));
  const children = [...own.children, ...store.map((command) => storeNode(command, agentFlags))];
  return { ...own, children: [...children, { ...own, name: "help", children }] };
}

/** Connection flags may precede the command. */
const leadingFlags: readonly Flag[] = Object.entries(connectionOptions).map(([name, { alias = [] }]) => ({
  names: [name, alias].flat(),
  values: valuesOf("", name),
}));

const dashed = (name: string): string => (name.length === 1 ? `-${name}` : `--${name}`);

/** `words` follow the program's name; the last one is being completed. */
export function expectedAfter(root: Group, words: readonly string[]): Expected {
  let node = treeOf(root);
  const flagNamed = (word: string): Flag | undefined =>
    (node.children.length > 0 ? [...node.flags, ...leadingFlags] : node.flags).find(({ names }) =>
      names.map(dashed).includes(word.split("=")[0]!),
    );
  const typed: Record<string, string> = {};
  let pending: Flag | undefined;
  let position = 0;
  let areFlagsOver = false;
  for (const word of words.slice(0, -1)) {
    if (pending) {
      typed[pending.names[0]!] = word;
      pending = undefined;
    } else if (word === "--") areFlagsOver = true;
    else if (!areFlagsOver && /^-./.test(word)) {
      const flag = flagNamed(word);
      if (flag?.values && word.includes("=")) typed[flag.names[0]!] = word.slice(word.indexOf("=") + 1);
      else if (flag?.values) pending = flag;
    } else if (node.children.length > 0) {
      const child = node.children.find(({ name }) => name === word);
      if (!child) return { prefix: "", typed };
      node = child;
    } else position++;
  }

  const last = words.at(-1) ?? "";
  if (pending) return { ...pending.values, prefix: "", typed };
  if (!areFlagsOver && last.startsWith("-")) {
    const prefix = last.slice(0, last.indexOf("=") + 1);
    if (prefix) return { ...flagNamed(last)?.values, prefix, typed };
    // An alias is offered only when no main name matches, so that `--endp` has one completion.
    const main = [...node.flags.map(({ names }) => dashed(names[0]!)), "--help"];
    const all = node.flags.flatMap(({ names }) => names.map(dashed));
    return { words: main.some((flag) => flag.startsWith(last)) ? main : all, prefix, typed };
  }
  if (node.children.length > 0) return { words: node.children.map(({ name }) => name), prefix: "", typed };
  const rest = node.positionals.findLast(({ many }) => many);
  return { ...(node.positionals[position] ?? rest), prefix: "", typed };
}
