/**
 * Frees the buffers of a long stream early. They hardly fill the young generation, so V8 would free them with a full collection every 20 MB
 * or so, which costs more than the transfer itself. A young collection takes about a millisecond.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export class GarbageMeter {
  readonly #collectEveryBytes: number;
  #bytes = 0;
  #collect: ((options: { type: "minor" }) => void) | undefined;

  constructor(collectEveryBytes = 4 * 2 ** 20) {
    this.#collectEveryBytes = collectEveryBytes;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < this.#collectEveryBytes) return;
    this.#bytes = 0;
    if (!this.#collect) setFlagsFromString("--expose-gc");
    this.#collect ??= runInNewContext("gc");
    this.#collect?.({ type: "minor" });
  }
}
