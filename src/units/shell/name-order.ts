/** The names of all units, in order, for lists that are read page by page. Sorted again only when units came or went. */
import type { Clock } from "../../base/ports.ts";
import { sortSteps } from "../../base/steps.ts";
import { runSliced } from "../../base/time-slice.ts";

const sliceMs = 4;

const byName = (one: string, other: string): number => (one < other ? -1 : one > other ? 1 : 0);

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
    this.#sorted ??= runSliced(sortSteps([...names()], byName), sliceMs, this.#clock);
    return this.#sorted;
  }
}
