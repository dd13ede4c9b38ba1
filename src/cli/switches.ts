/**
 * The values of boolean flags, on the line and in variables: Go's words for true and false, as etcd takes them. Whatever else is refused; yargs would
 * take it for false, and `--client-cert-auth=yes` would start an agent that everybody may talk to.
 */
import type { Command, Group } from "./command.ts";
import { truthOf } from "./compat/etcdctl/flags.ts";
import { usageError } from "./errors.ts";

/** `source` is what the user wrote, and names the flag. Throws `cli.usage`. */
export function readSwitch(source: string, text: string): boolean {
  const value = truthOf(text);
  if (value === null) throw usageError(`${source}: "${text}" is neither true nor false`);
  return value;
}

/** The line with `--flag=T` as `--flag=true`. Throws `cli.usage`. */
export function withPlainSwitches(root: Group, words: readonly string[]): string[] {
  const switches = new Set(switchesOf(root));
  const end = words.indexOf("--");
  return words.map((word, at) => {
    const [, flag, text] = /^--([^=]+)=(.*)$/s.exec(word) ?? [];
    if (flag === undefined || !switches.has(flag) || (end >= 0 && at > end)) return word;
    return `--${flag}=${readSwitch(`--${flag}`, text!)}`;
  });
}

/** All names of all boolean flags; none is a flag with text elsewhere. */
function switchesOf(command: Command): string[] {
  if ("commands" in command) return command.commands.flatMap(switchesOf);
  return Object.entries(command.options)
    .filter(([, { type }]) => type === "boolean")
    .flatMap(([flag, { alias }]) => [flag, ...(alias === undefined ? [] : [alias].flat())]);
}
