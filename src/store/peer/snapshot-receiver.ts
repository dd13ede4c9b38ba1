/** The receiving end of a snapshot's connection: the offer in, where to begin out, pieces in, progress and the outcome out. */
import { AgentError, messageOf } from "../../base/errors.ts";
import { hex, Instant, type MemberId } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { ChunkQueue } from "./chunk-queue.ts";
import type { Connection } from "./connection.ts";
import { PeerCodecError, PeerError } from "./errors.ts";
import { encodeFrame, type Frame, frameTypes } from "./frame.ts";
import { decodeOffer, decodePiece, encodeResume } from "./snapshot-frames.ts";
import { type SnapshotDelivery, type SnapshotOffer, stallMs } from "./snapshot-offer.ts";

/** Resolves when the snapshot is installed. */
export type SnapshotHandler = (
  from: MemberId,
  offer: SnapshotOffer,
  delivery: SnapshotDelivery,
) => Promise<void>;

export interface SnapshotReceiverModules {
  readonly connection: Connection;
  readonly handler: SnapshotHandler;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class SnapshotReceiver {
  readonly #from: MemberId;
  readonly #modules: SnapshotReceiverModules;
  readonly #queue: ChunkQueue;
  #offer: SnapshotOffer | null = null;
  /** Byte at which the next piece belongs; null until the receiver has said where it begins. */
  #next: number | null = null;

  constructor(options: { readonly from: MemberId }, modules: SnapshotReceiverModules) {
    this.#from = options.from;
    this.#modules = modules;
    this.#queue = new ChunkQueue({ flow: modules.connection });
  }

  /** Throws PeerCodecError. */
  frame(frame: Frame): void {
    const isStream = this.#offer?.checksum === null;
    if (this.#offer === null && (frame.type === frameTypes.offer || frame.type === frameTypes.streamOffer)) {
      this.#offer = decodeOffer(frame.body, frame.type === frameTypes.streamOffer);
      void this.#receive(this.#offer);
    } else if (this.#next !== null && frame.type === frameTypes.piece) {
      const piece = decodePiece(frame.body, this.#next, isStream);
      this.#next += piece.length;
      if (!isStream && this.#next > this.#offer!.bytes)
        throw new PeerCodecError("snapshot is larger than announced");
      this.#queue.push(piece);
    } else if (this.#next !== null && frame.type === frameTypes.end) {
      if (!isStream && this.#next !== this.#offer!.bytes) throw new PeerCodecError("snapshot is truncated");
      this.#queue.end(null);
    } else throw new PeerCodecError(`unexpected frame type ${frame.type} in a snapshot`);
  }

  closed(reason: string): void {
    this.#queue.end(new PeerError(reason, { code: "peer.disconnected", peer: this.#from }));
  }

  async #receive(offer: SnapshotOffer): Promise<void> {
    const { connection, handler, logger } = this.#modules;
    try {
      await handler(this.#from, offer, {
        from: (offset) => this.#pieces(offset),
        progress: () => {
          connection.write(encodeFrame(frameTypes.progress));
        },
      });
      connection.finish(encodeFrame(frameTypes.done), "the snapshot is installed");
    } catch (error) {
      const code = error instanceof AgentError ? error.code : "unknown";
      const text = messageOf(error);
      logger.warn(
        { peer: hex(this.#from), index: offer.meta.index, error: text },
        "failed to install snapshot",
      );
      const failure = encodeFrame(frameTypes.failure, 256, (body) => body.text(code).text(text));
      connection.finish(failure, "the snapshot was not installed");
    }
  }

  async *#pieces(offset: number): AsyncGenerator<Uint8Array> {
    const { connection, clock } = this.#modules;
    this.#next = offset;
    connection.write(encodeResume(offset));
    const pieces = this.#queue[Symbol.asyncIterator]();
    for (;;) {
      // Runs only while we wait: our own slowness is not the sender's.
      const stalled = clock.at(Instant(clock.now() + stallMs), () =>
        connection.close("timed out waiting for the snapshot sender"),
      );
      const step = await pieces.next().finally(() => stalled.cancel());
      if (step.done) return;
      yield step.value;
    }
  }
}
