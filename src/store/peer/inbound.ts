/** A connection that a peer opened: the greeting, then messages and calls, or one snapshot. */
import type { Socket } from "node:net";
import { unmapped } from "../../base/address-text.ts";
import { type ClusterId, hex, Instant, type MemberId } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Message } from "../raft/message.ts";
import { type CallHandler, CallServer } from "./calls.ts";
import { decodeMessage } from "./codec.ts";
import { Connection } from "./connection.ts";
import { PeerCodecError } from "./errors.ts";
import { encodeFrame, type Frame, frameTypes } from "./frame.ts";
import { decodeHello, encodeRefused, type Hello, refusal } from "./handshake.ts";
import type { Refusals } from "./refusals.ts";
import type { SnapshotDelivery, SnapshotOffer } from "./snapshot-offer.ts";
import { type SnapshotHandler, SnapshotReceiver } from "./snapshot-receiver.ts";

/** What peers make us do. */
export interface InboundHandlers {
  message(message: Message): void;
  readonly call: CallHandler;
  /** Resolves when the snapshot is installed. */
  snapshot(from: MemberId, offer: SnapshotOffer, delivery: SnapshotDelivery): Promise<void>;
  /** Whether the member was removed from the cluster; nobody was unless given. */
  isRemoved?(member: MemberId): boolean;
}

export interface InboundModules {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly handlers: InboundHandlers;
  /** Of all connections. */
  readonly refusals: Refusals;
  readonly closed: (connection: InboundConnection) => void;
  /** A peer has come, and was welcomed. */
  readonly welcomed?: (peer: MemberId) => void;
}

/** From accepting the connection to its hello. */
export const helloMs = 5000;

/** What the kind of connection does with its frames. */
interface Dialogue {
  frame(frame: Frame): void;
  closed(reason: string): void;
}

export class InboundConnection {
  readonly #self: { readonly clusterId: ClusterId; readonly id: MemberId };
  readonly #modules: InboundModules;
  readonly #connection: Connection;
  readonly #address: string;
  #dialogue: Dialogue;
  /** Who is at the other end, once that is known. */
  peer: MemberId | null = null;

  /** `socket` stands behind the preface; `first` are bytes that were read already. */
  constructor(
    options: {
      readonly self: { readonly clusterId: ClusterId; readonly id: MemberId };
      readonly socket: Socket;
      readonly first: Buffer;
    },
    modules: InboundModules,
  ) {
    this.#self = options.self;
    this.#modules = modules;
    this.#address = unmapped(options.socket.remoteAddress ?? "");
    const { clock } = modules;
    const deadline = clock.at(Instant(clock.now() + helloMs), () => this.close("handshake timed out"));
    this.#dialogue = {
      frame: (frame) => {
        deadline.cancel();
        this.#hello(frame);
      },
      closed: () => deadline.cancel(),
    };
    this.#connection = new Connection(
      { socket: options.socket },
      {
        clock,
        handlers: {
          frame: (frame) => this.#dialogue.frame(frame),
          closed: (reason) => {
            this.#dialogue.closed(reason);
            modules.closed(this);
          },
        },
      },
    );
    this.#connection.feed(options.first);
  }

  get bytesRead(): number {
    return this.#connection.bytesRead;
  }

  get bytesWritten(): number {
    return this.#connection.bytesWritten;
  }

  close(reason: string): void {
    this.#connection.close(reason);
  }

  #hello(frame: Frame): void {
    const { logger, refusals } = this.#modules;
    if (frame.type !== frameTypes.hello)
      throw new PeerCodecError(`expected a hello frame, got frame type ${frame.type}`);
    const hello = decodeHello(frame.body);
    const isRemoved = (member: MemberId): boolean => this.#modules.handlers.isRemoved?.(member) ?? false;
    const reason = refusal(hello, this.#self, isRemoved);
    if (reason !== null) {
      if (refusals.isNews(hello.from, reason))
        logger.warn({ peer: hex(hello.from), address: this.#address, reason }, "rejected peer connection");
      this.#dialogue = { frame: () => {}, closed: () => {} };
      this.#connection.finish(encodeRefused(reason), reason);
      return;
    }
    refusals.forget(hello.from);
    this.peer = hello.from;
    this.#connection.greeted();
    this.#connection.write(encodeFrame(frameTypes.welcome));
    this.#modules.welcomed?.(hello.from);
    this.#dialogue = hello.kind === "raft" ? this.#raft(hello) : this.#snapshot(hello);
  }

  #raft(hello: Hello): Dialogue {
    const { handlers, logger } = this.#modules;
    const { from } = hello;
    const calls = new CallServer({ from }, { connection: this.#connection, handler: handlers.call });
    return {
      frame: (frame) => {
        if (frame.type === frameTypes.call) return calls.called(frame);
        if (frame.type !== frameTypes.message)
          throw new PeerCodecError(`unexpected frame type ${frame.type} on a message connection`);
        const message = decodeMessage(frame.body);
        if (message.from !== from || message.to !== this.#self.id) {
          throw new PeerCodecError(`misaddressed message from ${hex(message.from)} to ${hex(message.to)}`);
        }
        handlers.message(message);
      },
      closed: (reason) => logger.debug({ peer: hex(from), reason }, "incoming peer connection closed"),
    };
  }

  #snapshot(hello: Hello): Dialogue {
    const { handlers, clock, logger } = this.#modules;
    const handler: SnapshotHandler = (from, offer, delivery) => handlers.snapshot(from, offer, delivery);
    return new SnapshotReceiver(
      { from: hello.from },
      { connection: this.#connection, handler, clock, logger },
    );
  }
}
