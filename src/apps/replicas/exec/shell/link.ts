/** One WebSocket of a session: its messages, its heartbeat and its end. */
import type { RawData, WebSocket } from "ws";
import { GarbageMeter } from "../../../../host/garbage-meter.ts";
import { decode, encode, type Message, sessionLimits } from "../core/protocol.ts";

export const heartbeatMs = 5000;
/** After its last message, a link waits this long for the peer to read it and close. */
const lingerMs = 600_000;
/** Only a peer that acknowledges what it has not read, or floods pings, can cause this much. */
const unsentBytesMax = 2 * sessionLimits.windowBytes;

export const socketOptions = { perMessageDeflate: false, maxPayload: sessionLimits.messageBytes } as const;

export interface LinkOptions {
  /** The peer counts as gone after this silence. */
  readonly silenceMs: number;
  /** Told how many bytes wait for the peer. */
  readonly unsent?: (bytes: number) => void;
}

export class Link {
  readonly #socket: WebSocket;
  readonly #options: LinkOptions;
  readonly #ended = new AbortController();
  readonly #garbage = new GarbageMeter();
  readonly #listeners = new Set<(message: Message) => void>();

  constructor(socket: WebSocket, options: LinkOptions) {
    this.#socket = socket;
    this.#options = options;
    // Counted in beats, so that a process which was suspended does not blame its peer.
    let [silentMs, lingeredMs] = [0, 0];
    const heartbeat = setInterval(() => {
      silentMs += heartbeatMs;
      if (this.ended.aborted) lingeredMs += heartbeatMs;
      if (silentMs > options.silenceMs) this.abort(`no response within ${options.silenceMs / 1000} s`);
      else if (lingeredMs > lingerMs) socket.terminate();
      else socket.ping();
    }, heartbeatMs);
    const alive = (): void => {
      silentMs = 0;
      this.#checkUnsent();
    };
    socket.on("ping", alive).on("pong", alive);
    socket.on("message", (data, isBinary) => {
      alive();
      this.#receive(data, isBinary);
    });
    socket.on("error", (error) => this.abort(error.message));
    socket.on("close", () => {
      clearInterval(heartbeat);
      this.#ended.abort("the connection was closed");
    });
  }

  /** Its reason is a text. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  /** Messages without a listener are dropped. Returns a function that removes the listener. */
  listen(listener: (message: Message) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Also runs if the link has already ended. */
  onEnd(listener: (reason: string) => void): void {
    if (this.ended.aborted) listener(this.ended.reason);
    else this.ended.addEventListener("abort", () => listener(this.ended.reason));
  }

  send(message: Message): void {
    if (this.ended.aborted) return;
    const frame = encode(message);
    this.#socket.send(frame, () => this.#checkUnsent());
    this.#garbage.add(frame.length);
    this.#checkUnsent();
  }

  /** Sends the last message. The peer closes the socket, because a close from this side could discard what is still on its way. */
  finish(message: Message): void {
    this.send(message);
    this.#ended.abort("the session has ended");
  }

  fail(text: string): void {
    this.finish({ type: "error", text: text.slice(0, sessionLimits.textLength) });
  }

  abort(reason = "the session has ended"): void {
    this.#ended.abort(reason);
    this.#socket.terminate();
  }

  #receive(data: RawData, isBinary: boolean): void {
    if (this.ended.aborted) return;
    this.#garbage.add((data as Buffer).length);
    const message = decode(isBinary ? (data as Buffer) : data.toString());
    if (message === null) this.fail("malformed message; see docs/reference/sessions.md");
    else for (const listener of [...this.#listeners]) listener(message);
  }

  #checkUnsent(): void {
    const bytes = this.#socket.bufferedAmount;
    if (bytes > unsentBytesMax) this.abort("the peer does not read");
    else if (this.#socket.readyState === this.#socket.OPEN) this.#options.unsent?.(bytes);
  }
}

/** Passes messages both ways until either link ends. `lost` words the error for a client whose upstream has gone. */
export function relay(client: Link, upstream: Link, lost: (reason: string) => string): void {
  client.listen((message) => upstream.send(message));
  upstream.listen((message) =>
    message.type === "exit" || message.type === "error" ? client.finish(message) : client.send(message),
  );
  client.onEnd(() => upstream.abort());
  upstream.onEnd((reason) => client.fail(lost(reason)));
}
