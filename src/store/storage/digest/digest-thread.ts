/**
 * The SHA-256 of a long stream, made by a thread of its own: a processor without instructions for it takes five seconds for a
 * gigabyte. Bytes are copied into a few pieces of memory that go to and fro, so a sender that is faster waits.
 */
import { once } from "node:events";
import type { Worker } from "node:worker_threads";
import { startThread } from "../../../host/thread/start-thread.ts";
import type { DigestAnswer, DigestRequest } from "./protocol.ts";

const pieceBytes = 512 * 1024;
const pieces = 4;
/** Megabytes of heap; the pieces are outside of it. */
const heapMegabytesMax = 16;

export class DigestThread {
  readonly #worker: Worker;
  readonly #free: ArrayBuffer[] = Array.from({ length: pieces }, () => new ArrayBuffer(pieceBytes));
  #open: Uint8Array = new Uint8Array(this.#free.pop()!);
  #used = 0;
  #digest: Uint8Array | null = null;
  #failure: Error | null = null;
  /** Fires at every answer. */
  #answered = Promise.withResolvers<void>();

  /** Null if the system gives no thread. */
  static async start(): Promise<DigestThread | null> {
    const file = new URL("./worker.ts", import.meta.url);
    try {
      const worker = startThread({ name: "digest", file, folder: "digest", heapMegabytesMax });
      await once(worker, "online");
      return new DigestThread({ worker });
    } catch {
      return null;
    }
  }

  private constructor(modules: { readonly worker: Worker }) {
    const { worker } = modules;
    this.#worker = worker;
    worker.on("message", ({ memory, digest }: DigestAnswer) => {
      this.#free.push(memory);
      this.#digest = digest;
      this.#wake();
    });
    worker.on("error", (error) => this.#lost(error as Error));
    worker.on("exit", () => this.#lost(new Error("the checksum thread has exited")));
  }

  /** The bytes have been taken over when it resolves. Rejects if the thread is lost. */
  async update(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const part = bytes.subarray(at, at + pieceBytes - this.#used);
      this.#open.set(part, this.#used);
      this.#used += part.length;
      at += part.length;
      if (this.#used === pieceBytes) await this.#send(false);
    }
  }

  /** Of all that was given. The thread ends. */
  async digest(): Promise<Uint8Array> {
    await this.#send(true);
    while (this.#digest === null) await this.#answer();
    await this.close();
    return this.#digest;
  }

  /** Ends the thread, whatever it does. Who waits for it gets an error. */
  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  async #send(last: boolean): Promise<void> {
    const memory = this.#open.buffer as ArrayBuffer;
    this.#worker.postMessage({ memory, bytes: this.#used, last } satisfies DigestRequest, [memory]);
    while (this.#free.length === 0) await this.#answer();
    this.#open = new Uint8Array(this.#free.pop()!);
    this.#used = 0;
  }

  async #answer(): Promise<void> {
    if (this.#failure) throw this.#failure;
    await this.#answered.promise;
  }

  #lost(error: Error): void {
    this.#failure ??= error;
    this.#wake();
  }

  #wake(): void {
    this.#answered.resolve();
    this.#answered = Promise.withResolvers();
  }
}
