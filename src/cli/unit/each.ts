/** One command for several units: each is tried, each failure is one line, one failure makes the command fail. */

import { AgentError, messageOf } from "../../base/errors.ts";
import { escaping } from "../../base/printable.ts";
import type { Arguments } from "../command.ts";
import { show, wantsJson } from "../output.ts";
import type { Terminal } from "../terminal.ts";

/**
 * Gives the exit code. All items are worked on at the same time, since most of it is waiting; `work` gives the line to
 * print, if any, and the lines come in the order of the items, each as soon as those before it are out.
 */
export async function each<Item>(
  items: readonly Item[],
  terminal: Terminal,
  work: (item: Item) => Promise<string | undefined>,
): Promise<number> {
  const outcomes = items.map((item) =>
    work(item).then(
      (line) => ({ line }),
      (error: unknown) => ({ error }),
    ),
  );
  let code = 0;
  for (const pending of outcomes) {
    const outcome = await pending;
    if ("line" in outcome) {
      if (outcome.line !== undefined) terminal.out(escaping`${outcome.line}\n`);
    } else if (outcome.error instanceof AgentError) {
      terminal.complain(`agent: ${outcome.error.message}`);
      code = 1;
    } else throw outcome.error;
  }
  return code;
}

/** The result for one item: its line of text, if any, and its fields for `-o json`. */
export interface Outcome {
  readonly text: string | undefined;
  readonly json: object;
}

/**
 * Like `each`, but with `-o json` it prints one array, in the order of the names. A failure appears there as `{name, error}`.
 * With `isSerial`, each item starts when the previous one has ended.
 */
export async function showEach(
  names: readonly string[],
  { given, terminal, isSerial = false }: { given: Arguments; terminal: Terminal; isSerial?: boolean },
  work: (name: string, index: number) => Promise<Outcome>,
): Promise<number> {
  const results: object[] = [];
  const items = [...names.entries()];
  let code = 0;
  for (const batch of isSerial ? items.map((item) => [item]) : [items]) {
    const failed = await each(batch, terminal, async ([index, name]) => {
      try {
        const { text, json } = await work(name, index);
        results[index] = json;
        return wantsJson(given) ? undefined : text;
      } catch (error) {
        results[index] = { name, error: messageOf(error) };
        throw error;
      }
    });
    code ||= failed;
  }
  if (wantsJson(given)) show(given, terminal, results, () => "");
  return code;
}
