/**
 * Writes to standard output and standard error, completely and in order.
 *
 * Node's own streams do neither: they drop what a pipe has not taken when the process exits, ignore a short write to a file, and keep
 * separate queues, which mixes the two streams under `2>&1`. They also make a pipe non-blocking for every process that shares it.
 */
import { write } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { errnoOf } from "../base/errors.ts";

const writeSome = promisify(write);

/** Delay before another try on a full descriptor that was inherited in non-blocking mode. */
const retryMs = 2;

/** The queue has no limit of its own: a command that prints without end must wait for `flushed`. */
export class OutputQueue {
  readonly #onError: (descriptor: number, error: unknown) => void;
  /** Consecutive chunks for one descriptor leave in one write. */
  readonly #batches: {
    readonly descriptor: number;
    readonly chunks: Uint8Array[];
    readonly callbacks: (() => void)[];
  }[] = [];
  #writing: Promise<void> | null = null;

  constructor(onError: (descriptor: number, error: unknown) => void) {
    this.#onError = onError;
  }

  /** `written` is called when the kernel has taken the chunk, or the write has failed. */
  push(descriptor: number, chunk: Uint8Array, written?: () => void): void {
    if (chunk.length === 0) return;
    const last = this.#batches.at(-1);
    if (last?.descriptor === descriptor) last.chunks.push(chunk);
    else this.#batches.push({ descriptor, chunks: [chunk], callbacks: [] });
    if (written) this.#batches.at(-1)!.callbacks.push(written);
    this.#writing ??= this.#writeBatches();
  }

  /** Resolves when the kernel has taken everything pushed so far. */
  async flushed(): Promise<void> {
    await this.#writing;
  }

  async #writeBatches(): Promise<void> {
    for (let batch = this.#batches.shift(); batch; batch = this.#batches.shift()) {
      const { descriptor, chunks, callbacks } = batch;
      const bytes = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
      await writeAll(descriptor, bytes).catch((error: unknown) => this.#onError(descriptor, error));
      for (const written of callbacks) written();
    }
    this.#writing = null;
  }
}

/** `fs.write` takes a 32-bit length. */
const writeBytesMax = 2 ** 30;

async function writeAll(descriptor: number, bytes: Uint8Array): Promise<void> {
  // A Windows console would decode the bytes in its own code page, and may not interpret escape sequences. Node's stream converts both.
  if (process.platform === "win32" && process.getBuiltinModule("node:tty").isatty(descriptor)) {
    const stream = descriptor === 2 ? process.stderr : process.stdout;
    return new Promise((resolve, reject) =>
      stream.write(bytes, (error) => (error ? reject(error) : resolve())),
    );
  }
  for (let at = 0; at < bytes.length; ) {
    try {
      at += (await writeSome(descriptor, bytes, at, Math.min(bytes.length - at, writeBytesMax))).bytesWritten;
    } catch (error) {
      if (errnoOf(error) !== "EAGAIN") throw error;
      await sleep(retryMs);
    }
  }
}
