/** The confirmation that precedes a deletion. */
import { isatty } from "node:tty";
import type { Arguments } from "../command.ts";
import { clusterText } from "../context/contexts.ts";
import { failure, usageError } from "../errors.ts";
import { quoted } from "../ssh/options.ts";
import type { Terminal } from "../terminal.ts";

export interface Question {
  /** What the user must type, or pass with --confirm. */
  readonly name: string;
  /** Completes the sentence "This ...". */
  readonly effect: string;
  /** The command line without --confirm. */
  readonly command: string;
}

/** Throws CliError unless the user confirms. */
export async function confirm(
  { name, effect: change, command }: Question,
  given: Arguments,
  terminal: Terminal,
): Promise<void> {
  // Credentials may select the cluster without a word of it on the command line.
  const cluster = given.maybe("credentials") && clusterText(given, terminal.environment);
  const effect = cluster ? `${change} in ${cluster}` : change;
  let answer = given.maybe("confirm");
  if (answer === undefined) {
    if (!isatty(0) || !(await terminal.screen?.()))
      throw usageError(`this ${effect}; to confirm, run ${command} --confirm ${quoted(name)}`);
    terminal.complain(`This ${effect}.`, `Type ${name} to confirm:`);
    answer = await readLine(terminal);
  }
  if (answer !== name)
    throw failure(`the confirmation "${answer}" does not match ${name}; nothing was changed`);
  if (cluster && given.maybe("confirm")) terminal.complain(`This ${effect}.`);
}

/** A terminal delivers one line per read. */
export async function readLine(terminal: Terminal): Promise<string> {
  for await (const chunk of terminal.chunks()) return Buffer.from(chunk).toString().trim();
  return "";
}
