/** A warning that remote clients can cause at will, limited so that they cannot fill the log. */
import type { Clock, Logger } from "./ports.ts";

const windowMs = 10_000;
const linesPerWindowMax = 5;

export class LimitedLog {
  readonly #message: string;
  readonly #counter: string;
  readonly #modules: { readonly clock: Clock; readonly logger: Logger };
  /** One entry for each line written in the current window. */
  #written: (string | undefined)[] = [];
  #windowEnd = Number.NEGATIVE_INFINITY;
  #count = 0;

  /** `counter` names the field that counts all events since the start, logged or not. */
  constructor(
    options: { readonly message: string; readonly counter: string },
    modules: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#message = options.message;
    this.#counter = options.counter;
    this.#modules = modules;
  }

  /** Events with the same `kind` get one line per window, so that a frequent kind does not hide the others. */
  warn(fields: object, kind?: string): void {
    this.#count++;
    const now = this.#modules.clock.now();
    if (now >= this.#windowEnd) {
      this.#windowEnd = now + windowMs;
      this.#written = [];
    }
    if (this.#written.length >= linesPerWindowMax) return;
    if (kind !== undefined && this.#written.includes(kind)) return;
    this.#written.push(kind);
    this.#modules.logger.warn({ ...fields, [this.#counter]: this.#count }, this.#message);
  }
}
