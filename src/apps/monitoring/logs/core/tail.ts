/** The newest lines of several logs, in bounded memory. */
import { type LogLine, logLimits } from "./records.ts";

export class Tail<Line extends LogLine> {
  /** True if the size limit dropped lines that the line limit would have kept. */
  isCut = false;
  readonly #limit: number;
  #lines: Line[] = [];
  #size = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(line: Line): void {
    this.#lines.push(line);
    this.#size += line.text.length;
    if (this.#lines.length > 2 * this.#limit || this.#size > 1.5 * logLimits.backlogBytes) this.#trim();
  }

  /** Oldest first. Lines with the same time keep their order. */
  lines(): Line[] {
    this.#trim();
    return this.#lines;
  }

  #trim(): void {
    const lines = this.#lines.sort((a, b) => a.time - b.time);
    let first = 0;
    while (lines.length - first > this.#limit || this.#size > logLimits.backlogBytes) {
      if (lines.length - first <= this.#limit) this.isCut = true;
      this.#size -= lines[first++]!.text.length;
    }
    this.#lines = lines.slice(first);
  }
}
