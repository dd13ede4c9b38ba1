/** Removes value files that no row points to, once no reader of an older state needs them. */
import { join } from "node:path";
import type { ValueDisk } from "./appender.ts";
import { fileName } from "./format.ts";
import type { ValueReader } from "./reader.ts";

export class RetiredFiles {
  readonly #directory: string;
  readonly #disk: ValueDisk;
  readonly #reader: ValueReader;
  readonly #pins = new Set<symbol>();
  /** By file number: the pins that are older than the file's retirement. */
  readonly #waiting = new Map<number, Set<symbol>>();

  constructor(
    options: { readonly directory: string },
    modules: { readonly disk: ValueDisk; readonly reader: ValueReader },
  ) {
    this.#directory = options.directory;
    this.#disk = modules.disk;
    this.#reader = modules.reader;
  }

  /** Keeps the files that exist now until the returned function is called. That function never rejects. */
  pin(): () => Promise<void> {
    const pin = Symbol();
    this.#pins.add(pin);
    return () => {
      this.#pins.delete(pin);
      for (const pins of this.#waiting.values()) pins.delete(pin);
      return this.#sweep();
    };
  }

  /** The batch that dropped the files must be durable. */
  retire(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) this.#waiting.set(number, new Set(this.#pins));
    return this.#sweep();
  }

  /** Leaves the remaining files to the next start. */
  close(): void {
    this.#waiting.clear();
  }

  async #sweep(): Promise<void> {
    for (const [number, pins] of this.#waiting) {
      if (pins.size > 0) continue;
      this.#waiting.delete(number);
      this.#reader.forget(number);
      // The next start removes a file that is left.
      await this.#disk.remove(join(this.#directory, fileName(number))).catch(() => {});
    }
  }
}
