/**
 * `agent __complete SHELL LINE [WORD]`, the hidden command behind the completion scripts. It prints one candidate per line. LINE ends at
 * the cursor. WORD is the end of LINE that bash will replace, which is less than a word after `=`, `:` or `@`.
 */
import { readdir } from "node:fs/promises";
import { printable } from "../../base/printable.ts";
import type { Group } from "../command.ts";
import type { Terminal } from "../terminal.ts";
import { expectedAfter } from "./expected.ts";
import { wantsFiles } from "./scripts.ts";
import { quotedForBash, shellWords } from "./shell-words.ts";

export async function complete(
  root: Group,
  [shell, line = "", replaced = ""]: readonly string[],
  terminal: Terminal,
): Promise<number> {
  const words = shellWords(line).words.slice(1);
  const last = words.at(-1) ?? "";
  const expected = expectedAfter(root, words);
  const isPath = expected.files && last.includes("/");
  const names =
    expected.names && !isPath ? await (await import("./live-names.ts")).liveNames(expected, terminal) : [];
  const matching = (values: readonly string[]): string[] =>
    values
      .map((value) => expected.prefix + value)
      .filter((word) => word !== "" && word.startsWith(last) && printable(word) === word);
  const found = matching([...(expected.words ?? []), ...names]);
  if (found.length === 0) return expected.files ? wantsFiles : 0;
  // bash cannot mix its own file names with other candidates.
  if (expected.files) found.push(...matching(await localFiles()));

  const kept = shellWords(line.slice(0, line.length - replaced.length));
  for (const word of new Set(found.sort())) {
    const text = shell === "bash" ? quotedForBash(word.slice(kept.words.at(-1)!.length), kept.quote) : word;
    terminal.out(`${text}\n`);
  }
  return 0;
}

async function localFiles(): Promise<string[]> {
  const entries = await readdir(".", { withFileTypes: true }).catch(() => []);
  return entries.filter((entry) => !entry.isDirectory() && entry.name[0] !== ".").map(({ name }) => name);
}
