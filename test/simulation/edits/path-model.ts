/** Checks that a slot finds what it last wrote to a host path, whether or not that path is a volume. */
import { type Start, Violation } from "./events.ts";
import { isPath } from "./steps.ts";

export interface PathLoss {
  readonly source: string;
  /** The process whose files are left behind. */
  readonly last: Start;
}

export class PathModel {
  /** The last writer of each service, slot and path. */
  readonly #last = new Map<string, PathLoss>();

  /** The present command carries the user's word. */
  isExcused = false;

  forget(isExempt: (loss: PathLoss) => boolean): void {
    for (const [key, loss] of this.#last) if (isExempt(loss)) this.#last.delete(key);
  }

  observe(start: Start): void {
    const { id, service, slot, host } = start;
    for (const { source, found, readOnly } of start.mounts) {
      if (!isPath(source) || readOnly) continue;
      const key = `${service} ${slot} ${source}`;
      const earlier = this.#last.get(key);
      if (earlier && !found.includes(earlier.last.id) && !this.isExcused)
        throw new Violation(
          "host path left",
          `${id} in slot ${slot} on ${host} lacks what ${earlier.last.id} wrote to ${source} on ${earlier.last.host}`,
        );
      this.#last.set(key, { source, last: start });
    }
  }
}
