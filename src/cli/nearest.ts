/** The command that an unknown word probably meant. */
import { nearest } from "../base/nearest.ts";
import type { Group } from "./command.ts";

/** What users of docker, kubectl and systemctl type. */
const elsewhere: Readonly<Record<string, readonly string[]>> = {
  ps: ["list", "status"],
  ls: ["list", "status"],
  get: ["list", "status"],
  show: ["cat", "status"],
  inspect: ["explain", "status"],
  describe: ["explain", "status"],
  logs: ["journal"],
  log: ["journal"],
  run: ["start"],
  create: ["submit"],
  apply: ["start"],
  enable: ["start"],
  up: ["start"],
  down: ["stop"],
  kill: ["stop"],
  disable: ["unload"],
  rm: ["destroy", "remove"],
  remove: ["destroy"],
  delete: ["destroy", "remove"],
  cordon: ["drain"],
  uncordon: ["undrain"],
  network: ["net"],
  networks: ["net"],
};

/** The command that a word probably means: mistyped, named as in another tool, or typed without its group. */
export function meant(typed: string, group: Group): string | undefined {
  const word = typed.toLowerCase();
  const commands = [...group.commands.map(({ name }) => name), ...(group.otherCommands ?? [])];
  const names = Object.hasOwn(elsewhere, word) ? elsewhere[word]! : [];
  const nested = group.commands
    .filter((below) => "commands" in below && below.commands.some(({ name }) => name === word))
    .map(({ name }) => `${name} ${word}`);
  const alternatives =
    nested.length > 1 ? `${nested.slice(0, -1).join(", ")} or ${nested.at(-1)}` : nested[0];
  return names.find((name) => commands.includes(name)) ?? alternatives ?? nearest(word, commands);
}
