/**
 * A TCP connection that carries frames, whichever side opened it. Of the frames that one callback writes, the first leaves at once
 * and the rest together. Both sides ping, so a dead peer or a cut cable is noticed after a few silent ticks; ticks are counted, not time,
 * so a loop that was late itself suspects nobody.
 */
import type { Socket } from "node:net";
import { errnoOf } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/ports.ts";
import { alignedTick } from "../../base/repeat.ts";
import { PeerCodecError } from "./errors.ts";
import { encodeFrame, type Frame, FrameSplitter, frameBytesMax, frameTypes } from "./frame.ts";

/** Both sides ping this often. */
const pingMs = 1000;
/** A ping is left out so soon after another frame. This covers idle heartbeats. */
const recentWriteMs = 350;
/** Ticks without a byte from the other side after which it counts as gone: 3 to 4 seconds. */
const silentTicksMax = 3;
/** A pause of this process after which the other side may have given up on it. */
const stallMs = 2500;
/** After a stall, the time for the other side's close to be noticed here. */
const afterStallMs = 1000;
/** Longest frame before the greeting is over. */
const greetingBytesMax = 4096;
const ping = encodeFrame(frameTypes.ping);

export interface ConnectionHandlers {
  /** Every frame but pings. Throwing PeerCodecError closes the connection. */
  frame(frame: Frame): void;
  /** Once, whoever closed; `reason` is one line for the log, `errno` the system's word for it, if it was the system. */
  closed(reason: string, errno?: string): void;
}

export class Connection {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #handlers: ConnectionHandlers;
  readonly #splitter = new FrameSplitter(greetingBytesMax);
  #tick: Timer;
  #silentTicks = 0;
  #wroteAt: number;
  #suspectUntil = Number.NEGATIVE_INFINITY;
  #corked = false;
  #finishing = false;
  #reason: string | null = null;
  #errno: string | undefined;

  /** The socket is this object's from now on. */
  constructor(
    options: { readonly socket: Socket },
    modules: { readonly clock: Clock; readonly handlers: ConnectionHandlers },
  ) {
    this.#socket = options.socket;
    this.#clock = modules.clock;
    this.#handlers = modules.handlers;
    this.#socket.setNoDelay(true);
    this.#socket.on("data", (chunk) => this.feed(chunk));
    this.#socket.on("error", (error) => {
      this.#reason ??= error.message;
      this.#errno ??= errnoOf(error);
    });
    this.#socket.on("end", () => this.close("the peer closed the connection"));
    this.#socket.on("close", () => {
      this.#tick.cancel();
      this.#handlers.closed(this.#reason ?? "the connection was closed", this.#errno);
    });
    this.#wroteAt = this.#clock.now();
    this.#tick = this.#nextTick();
  }

  /** Bytes written that the kernel has not taken yet. */
  get queuedBytes(): number {
    return this.#socket.writableLength;
  }

  get bytesRead(): number {
    return this.#socket.bytesRead;
  }

  get bytesWritten(): number {
    return this.#socket.bytesWritten;
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** True also after this process was paused for so long that the other side may have closed without our knowing yet. */
  get mayBeClosed(): boolean {
    const now = this.#clock.now();
    return this.isClosed || now - this.#wroteAt > stallMs || now < this.#suspectUntil;
  }

  /** The greeting is over: frames may be large. */
  greeted(): void {
    this.#splitter.bytesMax = frameBytesMax;
  }

  /** Takes bytes that were read before this object had the socket. */
  feed(chunk: Buffer): void {
    if (this.#finishing) return;
    this.#silentTicks = 0;
    try {
      for (const frame of this.#splitter.push(chunk)) {
        if (this.#socket.destroyed || this.#finishing) return;
        if (frame.type !== frameTypes.ping) this.#handlers.frame(frame);
      }
    } catch (error) {
      if (!(error instanceof PeerCodecError)) throw error;
      this.close(error.message);
    }
  }

  /** Returns false when more than the socket wants is queued; `drained` tells when to go on. */
  write(bytes: Uint8Array): boolean {
    if (this.#socket.destroyed || this.#finishing) return false;
    const hasRoom = this.#socket.write(bytes);
    if (!this.#corked) {
      const now = this.#clock.now();
      if (now - this.#wroteAt > stallMs) this.#suspectUntil = now + afterStallMs;
      this.#wroteAt = now;
      this.#corked = true;
      this.#socket.cork();
      // Cheaper than `process.nextTick`, whose record V8 builds in its runtime.
      void Promise.resolve().then(() => {
        this.#corked = false;
        this.#socket.uncork();
      });
    }
    return hasRoom;
  }

  /** Resolves when the queue is empty, or the connection is closed. */
  drained(): Promise<void> {
    if (this.#socket.destroyed || !this.#socket.writableNeedDrain) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        this.#socket.off("drain", done).off("close", done);
        resolve();
      };
      this.#socket.once("drain", done).once("close", done);
    });
  }

  /** Stops reading, so that the sender is slowed down; `resume` goes on. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#silentTicks = 0;
    this.#socket.resume();
  }

  /** Closes at once; what is queued is lost. */
  close(reason: string): void {
    this.#reason ??= reason;
    this.#socket.destroy();
  }

  /**
   * Says `last` and closes when the peer has closed, or after some silent ticks. Until then what comes is read and thrown
   * away: closing with unread bytes would reset the connection, and the peer might never see `last`.
   */
  finish(last: Uint8Array, reason: string): void {
    if (this.#socket.destroyed || this.#finishing) return;
    this.#reason ??= reason;
    this.#finishing = true;
    this.#socket.end(last);
    this.resume();
  }

  #nextTick(): Timer {
    return this.#clock.at(alignedTick(this.#clock, pingMs), () => {
      if (!this.#socket.isPaused() && ++this.#silentTicks > silentTicksMax) {
        this.close("timed out waiting for data from the peer");
        return;
      }
      if (this.#clock.now() - this.#wroteAt >= recentWriteMs) this.write(ping);
      this.#tick = this.#nextTick();
    });
  }
}
