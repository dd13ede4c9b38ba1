/**
 * Frees the buffers of a long stream early. They hardly fill the young generation, so V8 would free them with a full collection every 20 MB
 * or so, which costs more than the transfer itself. A young collection takes about a millisecond.
 */
import { type Collect, garbageCollector } from "./collect-garbage.ts";

export class GarbageMeter {
  readonly #collectEveryBytes: number;
  #bytes = 0;
  #collect: Collect | undefined;

  constructor(collectEveryBytes = 4 * 2 ** 20) {
    this.#collectEveryBytes = collectEveryBytes;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < this.#collectEveryBytes) return;
    this.#bytes = 0;
    this.#collect ??= garbageCollector();
    this.#collect({ type: "minor" });
  }
}
