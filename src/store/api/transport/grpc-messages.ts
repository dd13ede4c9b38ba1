/** The messages of a call whose body is more than one small frame: joined, inflated, and charged to the call while they wait. */
import { emptyBytes } from "../../../base/bytes.ts";
import { type Claim, MemoryKind } from "../../../base/memory-account.ts";
import { GrpcCode } from "../../state/wire/grpc-code.ts";
import { GrpcDeframer } from "../../state/wire/grpc-frame.ts";
import { GrpcError } from "./errors.ts";
import type { Inflater } from "./inflate.ts";

export interface GrpcMessagesOptions {
  readonly receiveBytesMax: number;
  /** The request's `grpc-encoding`. */
  readonly encoding: string | undefined;
}

export interface GrpcMessagesModules {
  readonly claim: Claim;
  readonly inflater: Inflater;
  /** A message was inflated and is ready for `next`, or could not be inflated. */
  readonly inflated: (error: GrpcError | null) => void;
}

export class GrpcMessages {
  private readonly options: GrpcMessagesOptions;
  private readonly modules: GrpcMessagesModules;
  private readonly deframer: GrpcDeframer;
  /** The message that is being inflated, or was while reading was paused. Those behind it wait. */
  private inflating: { bytes: Uint8Array; isInflated: boolean } | null = null;
  /** Bytes of incomplete or unread messages that the claim holds. */
  private held = 0;

  constructor(options: GrpcMessagesOptions, modules: GrpcMessagesModules) {
    this.options = options;
    this.modules = modules;
    this.deframer = new GrpcDeframer(options.receiveBytesMax);
  }

  get isInflating(): boolean {
    return this.inflating !== null;
  }

  /** Whether the body may end here. */
  get atBoundary(): boolean {
    return this.deframer.atBoundary;
  }

  push(bytes: Uint8Array): void {
    this.deframer.push(bytes);
  }

  /** The next message, or null while there is none. Throws GrpcFrameError and GrpcError. */
  next(): Uint8Array | null {
    if (this.inflating) {
      const { bytes, isInflated } = this.inflating;
      if (isInflated) this.inflating = null;
      return isInflated ? bytes : null;
    }
    const frame = this.deframer.next();
    if (frame === null) return null;
    if (!frame.compressed) return frame.bytes;
    this.inflate(frame.bytes);
    return null;
  }

  /** Charges the claim for what is left. Call it after taking messages. */
  settle(): void {
    this.deframer.settle();
    const bytes = this.deframer.keptBytes + (this.inflating?.bytes.length ?? 0);
    if (bytes !== this.held) this.modules.claim.hold(MemoryKind.requests, bytes - this.held);
    this.held = bytes;
  }

  /** Drops a message that waits for the inflater. */
  close(): void {
    if (this.inflating) this.inflating.bytes = emptyBytes;
    this.inflating = null;
  }

  private inflate(bytes: Uint8Array): void {
    if (this.options.encoding !== "gzip") {
      throw new GrpcError(GrpcCode.INTERNAL, "grpc: compressed flag set with identity or empty encoding");
    }
    const inflating = { bytes, isInflated: false };
    this.inflating = inflating;
    this.modules.inflater.inflate(
      inflating,
      this.options.receiveBytesMax,
      notify(inflating, this.modules.inflated),
    );
  }
}

/** The callback of the inflater. It does not refer to the reader, whose buffers must not outlive a call that has ended. */
function notify(
  inflating: { bytes: Uint8Array; isInflated: boolean },
  inflated: GrpcMessagesModules["inflated"],
): (outcome: Uint8Array | GrpcError) => void {
  return (outcome) => {
    if (outcome instanceof GrpcError) inflated(outcome);
    else {
      inflating.bytes = outcome;
      inflating.isInflated = true;
      inflated(null);
    }
  };
}
