/**
 * The outgoing side to one peer: a connection that is made again whenever it breaks. Messages are dropped while there is
 * none, which raft expects of a network.
 *
 *     waiting --dial--> dialing --welcome--> connected
 *        ^                 |                     |
 *        +--- 0.1..1 s ----+------ closed -------+        close(): ended, from any state
 */

import { backoffMs } from "../../base/backoff.ts";
import type { CancelSignal } from "../../base/cancel.ts";
import { type ClusterId, hex, Instant, type MemberId } from "../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../base/ports.ts";
import type { Dialing } from "../../host/tls/dialing.ts";
import type { Message } from "../raft/message.ts";
import { OpenCalls } from "./calls.ts";
import { messageBytes, writeMessage } from "./codec.ts";
import type { Connection } from "./connection.ts";
import { dial } from "./dial.ts";
import { PeerCodecError, PeerError } from "./errors.ts";
import { encodeFrame, type Frame, frameBytesMax, frameTypes } from "./frame.ts";
import { otherCluster, refusedFor, removedReason } from "./handshake.ts";
import type { CountedBytes, PeerTally } from "./traffic.ts";

/** The words of etcd's log: where a member starts again, Bitnami's chart waits for them before it goes on. */
const connectedMessage = "established TCP streaming connection with remote peer";
const reconnectMs = { first: 100, max: 1000 } as const;
/** A connection that stood so long and breaks is made again at once: what it was broken by is worth knowing soon. */
const steadyMs = 1000;
/** Bytes queued for a peer that reads slowly; what does not fit is dropped and the peer reported unreachable. */
export const queueBytesMax: number = 64 * 1024 * 1024;

export interface LinkOptions {
  readonly clusterId: ClusterId;
  readonly self: MemberId;
  readonly peer: MemberId;
  readonly urls: readonly string[];
}

export interface LinkModules {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The connection broke, was not made, its queue is full, or a message was too large for a frame. */
  readonly unreachable: (peer: MemberId) => void;
  /** The connection broke and the address that it led to refuses another: the peer's process has ended, most likely. */
  readonly gone?: (peer: MemberId) => void;
  /** The peer says that this member was removed from the cluster. */
  readonly removed?: () => void;
  readonly tally: PeerTally;
  /** For URLs with https. */
  readonly tls?: Dialing | undefined;
}

export class PeerLink {
  readonly #options: LinkOptions;
  readonly #modules: LinkModules;
  readonly #calls: OpenCalls;
  #urls: readonly string[];
  #attempt = 0;
  #dialed: { close(reason: string): void } | null = null;
  #retry: Timer | null = null;
  #connected: { readonly connection: Connection; readonly since: Instant; readonly url: string } | null =
    null;
  #lastReason = "";
  /** The address of the connection that broke, until there is one again or it refuses. */
  #brokenUrl: string | null = null;
  #dialedUrl: string | null = null;
  /** The largest message since the queue was last empty. */
  #largestQueued = 0;
  #ended = false;

  constructor(options: LinkOptions, modules: LinkModules) {
    this.#options = options;
    this.#modules = modules;
    this.#calls = new OpenCalls(options.peer);
    this.#urls = options.urls;
    this.#dial();
  }

  get urls(): readonly string[] {
    return this.#urls;
  }

  /** Since when it is connected, or null. */
  get connectedSince(): Instant | null {
    return this.#connected?.since ?? null;
  }

  get isReady(): boolean {
    const connection = this.#connected?.connection;
    return connection !== undefined && !connection.mayBeClosed && !this.#isFull(connection);
  }

  /** The connection that stands, or null. */
  get connection(): CountedBytes | null {
    return this.#connected?.connection ?? null;
  }

  /** The address at which the peer answers now; while it does not, the first that it has. */
  get url(): string | undefined {
    return this.#connected?.url ?? this.#urls[0];
  }

  /**
   * The addresses for the next connection. An established one is kept, as in etcd: the peer listens at its old address until it restarts,
   * and may still owe the response to the call that changed the address.
   */
  setUrls(urls: readonly string[]): void {
    if (urls.join(" ") === this.#urls.join(" ")) return;
    this.#urls = urls;
    this.#attempt = 0;
    if (this.#connected === null) this.#dialed?.close("the peer's addresses changed");
  }

  send(message: Message): void {
    const connection = this.#connected?.connection;
    const { tally } = this.#modules;
    if (!connection) {
      tally.sendFailures++;
      return;
    }
    if (this.#isFull(connection)) {
      tally.sendFailures++;
      this.#modules.unreachable(this.#options.peer);
      return;
    }
    const bytes = messageBytes(message);
    if (bytes >= frameBytesMax) {
      // The peer would close the connection over it, with all else that is under way.
      tally.sendFailures++;
      const { peer } = this.#options;
      this.#modules.logger.error({ peer: hex(peer), type: message.type, bytes }, "message too large to send");
      this.#modules.unreachable(peer);
      return;
    }
    this.#largestQueued = Math.max(bytes, connection.queuedBytes === 0 ? 0 : this.#largestQueued);
    connection.write(encodeFrame(frameTypes.message, bytes, (body) => writeMessage(body, message)));
  }

  call(method: string, payload: Uint8Array, signal: CancelSignal | undefined): Promise<Uint8Array> {
    const { peer } = this.#options;
    const connection = this.#connected?.connection;
    if (!connection) {
      return Promise.reject(
        new PeerError(`not connected: ${this.#lastReason}`, { code: "peer.disconnected", peer }),
      );
    }
    if (this.#isFull(connection)) {
      return Promise.reject(new PeerError("the connection is too slow", { code: "peer.busy", peer }));
    }
    return this.#calls.call(connection, method, payload, signal);
  }

  /** The peer has shown itself: what waits for the next attempt makes it now. */
  retryNow(): void {
    if (this.#ended || this.#dialed !== null || this.#connected !== null || this.#retry === null) return;
    this.#retry.cancel();
    this.#attempt = 0;
    this.#dial();
  }

  close(): void {
    this.#ended = true;
    this.#retry?.cancel();
    this.#dialed?.close("the member is stopping");
  }

  /** One message does not count, or the heartbeats behind a single large entry would be dropped. */
  #isFull(connection: Connection): boolean {
    return connection.queuedBytes - this.#largestQueued > queueBytesMax;
  }

  #dial(): void {
    const { clusterId, self, peer } = this.#options;
    const url = this.#urls[this.#attempt % Math.max(1, this.#urls.length)];
    if (url === undefined) {
      this.#closed("the peer has no address");
      return;
    }
    this.#retry = null;
    this.#dialedUrl = url;
    this.#dialed = dial(
      { url, hello: { clusterId, from: self, to: peer, kind: "raft" } },
      {
        clock: this.#modules.clock,
        tls: this.#modules.tls,
        handlers: {
          welcomed: (connection) => this.#welcomed(connection, url),
          frame: (frame) => this.#frame(frame),
          closed: (reason, errno) => this.#closed(reason, errno),
        },
      },
    );
  }

  #welcomed(connection: Connection, url: string): void {
    this.#attempt = 0;
    this.#brokenUrl = null;
    this.#lastReason = "";
    this.#connected = { connection, since: this.#modules.clock.now(), url };
    this.#modules.logger.info({ peer: hex(this.#options.peer), url }, connectedMessage);
  }

  #frame(frame: Frame): void {
    if (frame.type !== frameTypes.result && frame.type !== frameTypes.failure) {
      throw new PeerCodecError(`unexpected frame type ${frame.type} on an outgoing connection`);
    }
    this.#calls.answered(frame);
  }

  #closed(reason: string, errno?: string): void {
    const { clock, logger, unreachable, tally } = this.#modules;
    const former = this.#connected;
    if (former) {
      tally.closed(former.connection);
      tally.disconnects++;
    }
    this.#connected = null;
    this.#dialed = null;
    this.#calls.disconnected(reason);
    if (this.#ended) return;
    if (reason === refusedFor(removedReason)) this.#modules.removed?.();
    // The same failure again and again is one line.
    if (reason !== this.#lastReason) {
      const error = reason.startsWith(refusedFor(otherCluster)) ? { error: otherCluster } : {};
      logger.warn({ peer: hex(this.#options.peer), reason, ...error }, "peer not connected");
    }
    this.#lastReason = reason;
    unreachable(this.#options.peer);
    if (former) this.#brokenUrl = former.url;
    else if (errno === "ECONNREFUSED") this.#refused();
    const wasSteady = former !== null && clock.now() - former.since >= steadyMs;
    this.#retry = clock.at(
      Instant(clock.now() + (wasSteady ? this.#again(former.url) : backoffMs(reconnectMs, ++this.#attempt))),
      () => this.#dial(),
    );
  }

  /** The next attempt is at once, and at the same address. */
  #again(url: string): number {
    this.#attempt = Math.max(0, this.#urls.indexOf(url));
    return 0;
  }

  /** Nobody listens at the address that was dialed last; said once, and only of the one that the broken connection led to. */
  #refused(): void {
    if (this.#brokenUrl === null || this.#dialedUrl !== this.#brokenUrl) return;
    this.#brokenUrl = null;
    this.#modules.gone?.(this.#options.peer);
  }
}
