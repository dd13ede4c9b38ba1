/** The names of all units, in order, for lists that are read page by page. Sorted again only when units came or went. */
import type { Clock } from "../../base/ports.ts";
import { sortInTurns } from "./sort-in-turns.ts";

export class NameOrder {
  readonly #clock: Clock;
  #sorted: Promise<readonly string[]> | null = null;

  constructor(modules: { readonly clock: Clock }) {
    this.#clock = modules.clock;
  }

  /** Units came or went. */
  changed(): void {
    this.#sorted = null;
  }

  /** `names` are those of now; they are read only where the order is not known. */
  sorted(names: () => Iterable<string>): Promise<readonly string[]> {
    this.#sorted ??= sortInTurns([...names()], (one, other) => one < other, this.#clock);
    return this.#sorted;
  }
}
