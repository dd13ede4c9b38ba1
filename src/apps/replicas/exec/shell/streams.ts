/** Carries byte streams over a link, within its window. */
import type { Readable } from "node:stream";
import { costOf, ReceiveWindow, type Stream, sessionLimits } from "../core/protocol.ts";
import type { Link } from "./link.ts";

/** The sources of one link share its window. */
export class Sender {
  readonly #link: Link;
  readonly #sources: Readable[] = [];
  #open = 0;
  #sentBytes = 0;

  constructor(link: Link) {
    this.#link = link;
    link.listen((message) => {
      if (message.type !== "ack") return;
      this.#open = Math.max(0, this.#open - message.bytes);
      for (const source of this.#sources) if (!this.isBlocked) source.resume();
    });
  }

  get isBlocked(): boolean {
    return this.#open >= sessionLimits.windowBytes;
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** Resolves when all of the source is sent, with its error if it failed. */
  send(source: Readable, stream: Stream): Promise<Error | null> {
    // An empty stream ends without being read.
    if (source.readableEnded || source.destroyed) return Promise.resolve(source.errored);
    this.#sources.push(source);
    source.on("data", (chunk: Buffer) => {
      const bytes = chunk.subarray(0, this.isBlocked ? 0 : sessionLimits.dataBytes);
      if (bytes.length > 0) {
        this.#open += costOf(bytes);
        this.#sentBytes += bytes.length;
        this.#link.send({ type: "data", stream, bytes });
      }
      if (this.isBlocked) for (const each of this.#sources) each.pause();
      if (bytes.length < chunk.length) source.unshift(chunk.subarray(bytes.length));
    });
    return new Promise((resolve) => {
      const done = (): void => resolve(null);
      source.on("error", resolve).on("end", done).on("close", done);
    });
  }
}

/** `write` calls `done` when the bytes have left this process, or have been discarded. */
export function receive(
  link: Link,
  write: (bytes: Uint8Array, stream: Stream, done: () => void) => void,
): void {
  const window = new ReceiveWindow();
  link.listen((message) => {
    if (message.type !== "data") return;
    const { bytes, stream } = message;
    if (!window.received(bytes)) return link.fail("the peer sent more data than the window allows");
    write(bytes, stream, () => {
      const ack = window.consumed(bytes);
      if (ack) link.send(ack);
    });
  });
}
