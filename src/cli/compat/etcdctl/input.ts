/** Standard input, line by line: as it comes, so that a person at a terminal is answered at once. */
import type { Terminal } from "../../terminal.ts";
import { wordOf } from "./words.ts";

const newline = 0x0a;

/** Lines without their ends; what stands behind the last line end is `rest`, which etcd takes for a mistake. */
export class Lines {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #left: Buffer = Buffer.alloc(0);

  constructor(terminal: Terminal) {
    this.#chunks = terminal.chunks()[Symbol.asyncIterator]();
  }

  /** The next whole line; null at the end of the input. */
  async next(): Promise<string | null> {
    for (;;) {
      const end = this.#left.indexOf(newline);
      if (end >= 0) {
        const line = wordOf(this.#left.subarray(0, end));
        this.#left = this.#left.subarray(end + 1);
        return line;
      }
      const chunk = await this.#chunks.next();
      if (chunk.done) return null;
      this.#left = Buffer.concat([this.#left, chunk.value]);
    }
  }

  /** What came behind the last line end. */
  get rest(): string {
    return wordOf(this.#left);
  }
}
