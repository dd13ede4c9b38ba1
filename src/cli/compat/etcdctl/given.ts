/** What a command line gave, after environment and defaults. */

import { durationOf } from "../../../base/duration.ts";
import { badArguments } from "./exit.ts";
import { type Flag, isYes, type Parsed, safeNumber, wholeValue } from "./flags.ts";

export class Given {
  readonly words: readonly string[];
  /** How many words stood before `--`; undefined without one. */
  readonly separator: number | undefined;
  readonly #values: ReadonlyMap<string, string>;
  readonly #initial: ReadonlyMap<string, string>;

  constructor(flags: readonly Flag[], parsed: Parsed) {
    this.words = parsed.words;
    this.separator = parsed.separator;
    this.#values = parsed.values;
    this.#initial = new Map(flags.map(({ name, initial }) => [name, initial]));
  }

  text(name: string): string {
    return this.#values.get(name) ?? this.#initial.get(name) ?? "";
  }

  yes(name: string): boolean {
    return isYes(this.text(name));
  }

  /** Revisions, limits, seconds. */
  whole(name: string): number {
    return safeNumber(wholeValue(this.text(name)));
  }

  ms(name: string): number {
    return durationOf(this.text(name)).ms;
  }

  /** The only word. Throws CtlError with `complaint` if it is missing, or not alone. */
  onlyWord(complaint: string): string {
    if (this.words.length !== 1) throw badArguments(complaint);
    return this.words[0]!;
  }

  /** Whether it was given at all. */
  has(name: string): boolean {
    return this.#values.has(name);
  }
}
