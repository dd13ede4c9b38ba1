/** The command that an unknown word probably meant. */
import { nearest } from "../base/nearest.ts";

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
};

/** The command that a word probably means: mistyped, or what it is called elsewhere. */
export function meant(word: string, commands: readonly string[]): string | undefined {
  const names = Object.hasOwn(elsewhere, word) ? elsewhere[word]! : [];
  return names.find((name) => commands.includes(name)) ?? nearest(word, commands);
}
