/**
 * The memory for a server's response that is passed on to a client. Its size is known only when it begins to arrive. A read that
 * does not fit is canceled and sent again when it does, because a paused response would hold the server's memory meanwhile.
 */
import type { Claim } from "../../base/memory-account.ts";
import { KvError } from "../state/kv.ts";
import { responseRejected } from "../state/wire/status.ts";
import type { CallKind } from "./retry.ts";

/** The chunks as received, and the message made of them. */
const copies = 2;
/** The flow-control window of a stream, and one message. */
const streamBytes = 2 * 1024 * 1024;

export class ResponseMemory {
  readonly #kind: CallKind;
  readonly #claim: Claim | undefined;
  #bytes = 0;
  #waiting: Promise<boolean> | null = null;

  constructor(kind: CallKind, claim: Claim | undefined) {
    this.#kind = kind;
    this.#claim = claim;
  }

  get isWaiting(): boolean {
    return this.#waiting !== null;
  }

  /** False: cancel the call and wait for `granted`. */
  readonly accepts = (bytes: number): boolean => {
    const more = copies * bytes - this.#bytes;
    if (this.#claim === undefined || more <= 0) return true;
    this.#bytes += more;
    if (this.#kind === "read") this.#waiting = this.#claim.reserve(more);
    else this.#claim.take(more);
    return this.#waiting === null;
  };

  /** Throws KvError `kv.no-memory`, also when `signal` fires. */
  async granted(signal: AbortSignal): Promise<void> {
    const aborted = Promise.withResolvers<false>();
    const abort = (): void => aborted.resolve(false);
    signal.addEventListener("abort", abort);
    const isGranted = !signal.aborted && (await Promise.race([this.#waiting, aborted.promise]));
    signal.removeEventListener("abort", abort);
    this.#waiting = null;
    if (!isGranted) throw new KvError("kv.no-memory", responseRejected);
  }
}

/** For a streamed response. Throws KvError `kv.no-memory`. */
export async function reserveStream(claim: Claim | undefined): Promise<void> {
  if ((await claim?.reserve(streamBytes)) === false) throw new KvError("kv.no-memory", responseRejected);
}
