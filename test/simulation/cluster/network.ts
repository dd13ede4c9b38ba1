/**
 * The network between the simulated servers: raft's messages, calls, HTTP, snapshots. Each direction between two hosts can be
 * cut on its own. A message is encoded and decoded as on the wire, so no two members share an object.
 */

import type { CancelSignal } from "../../../src/base/cancel.ts";
import { Instant, type MemberId } from "../../../src/base/ids.ts";
import type { Timer } from "../../../src/base/ports.ts";
import { decodeMessage } from "../../../src/store/peer/codec.ts";
import { PeerError } from "../../../src/store/peer/errors.ts";
import {
  type SnapshotDelivery,
  type SnapshotSource,
  stallMs,
} from "../../../src/store/peer/snapshot-offer.ts";
import type { Message } from "../../../src/store/raft/message.ts";
import type { PeerNetwork, PeerNetworkHandlers } from "../../../src/store/server/server-parts.ts";
import { encodeMessage } from "../../support/peer-message.ts";
import type { SeededRandom } from "../../support/random.ts";
import type { SimProcess, Turns } from "./turns.ts";

/** What the network does to what it carries. */
export interface Weather {
  /** Chance that something is lost. */
  loss: number;
  /** Chance that a message comes twice. */
  duplication: number;
  /** One way, uniform in [low, high). Each message on its own, so they overtake each other. */
  delayMs: readonly [low: number, high: number];
  /** Chance, per piece of a snapshot, that its connection breaks. */
  streamBreaks: number;
}

export const fairWeather: Weather = { loss: 0, duplication: 0, delayMs: [0.2, 2], streamBreaks: 0 };

/** How long a caller waits for an answer that never comes; a real connection is found dead by its keepalive. */
const answerMaxMs = 5000;

/** Chance that a direction that is cut is reset first. */
const falseResets = 0.2;

/** Bytes of a snapshot that travel at a time. */
const pieceBytes = 2048;

/** One end: the server of one process life. */
interface End {
  readonly process: SimProcess;
  readonly handlers: PeerNetworkHandlers;
  readonly since: number;
}

export class SimNetwork {
  readonly #turns: Turns;
  readonly #random: SeededRandom;
  readonly #ends = new Map<MemberId, End>();
  /** `from>to` that is cut. */
  readonly #cut = new Map<string, number>();
  /** When a pair was whole again. */
  readonly #healed = new Map<string, number>();
  weather: Weather = fairWeather;
  /** Of what passed: for the digest of the run. */
  delivered: (from: MemberId, to: MemberId, message: Message) => void = () => {};
  counts = { messages: 0, lost: 0, snapshots: 0, snapshotsBroken: 0, snapshotsResumed: 0 };

  constructor(turns: Turns, random: SeededRandom) {
    this.#turns = turns;
    this.#random = random;
  }

  /** Cuts, or joins again, one direction. Cuts are counted: two faults may overlap. */
  cut(from: MemberId, to: MemberId, cut: boolean): void {
    const way = wayOf(from, to);
    // Something on the way resets a connection that it will not carry: a process may count as gone that is not.
    if (cut && this.#random.chance(falseResets)) this.#tellGone(from, to);
    const times = (this.#cut.get(way) ?? 0) + (cut ? 1 : -1);
    if (times > 0) this.#cut.set(way, times);
    else this.#cut.delete(way);
    if (times <= 0) this.#healed.set(way, this.#turns.now);
  }

  isCut(from: MemberId, to: MemberId): boolean {
    return this.#cut.size > 0 && this.#cut.has(wayOf(from, to));
  }

  /** The network as the server `self` of `process` sees it. */
  open(self: MemberId, process: SimProcess): (handlers: PeerNetworkHandlers) => PeerNetwork {
    return (handlers) => new SimPeers(self, process, handlers, this);
  }

  attach(self: MemberId, end: { process: SimProcess; handlers: PeerNetworkHandlers }): void {
    this.#ends.set(self, { ...end, since: this.#turns.now });
  }

  /** `resets`: a kernel is left that resets the connections of the process. */
  detach(self: MemberId, process: SimProcess, resets: boolean): void {
    if (this.#ends.get(self)?.process !== process) return;
    this.#ends.delete(self);
    if (resets) for (const peer of this.#ends.keys()) this.#tellGone(self, peer);
  }

  #tellGone(peer: MemberId, to: MemberId): void {
    const end = this.#ends.get(to);
    if (!end || this.isCut(peer, to)) return;
    this.#turns.after(this.#delay(), end.process, () => end.handlers.gone(peer));
  }

  /** Since when the two are connected; null if they are not. */
  connectedSince(self: MemberId, peer: MemberId): number | null {
    const mine = this.#ends.get(self);
    const other = this.#ends.get(peer);
    if (!mine || !other?.process.alive || this.isCut(self, peer) || this.isCut(peer, self)) return null;
    if (other.handlers.isRemoved(self)) return null;
    if (this.#healed.size === 0) return Math.max(mine.since, other.since);
    const healed = [this.#healed.get(wayOf(self, peer)) ?? 0, this.#healed.get(wayOf(peer, self)) ?? 0];
    return Math.max(mine.since, other.since, ...healed);
  }

  message(from: MemberId, to: MemberId, message: Message): void {
    this.counts.messages++;
    const bytes = encodeMessage(message);
    // A connection carries nothing twice, and a link that was lost sends nothing again. What raft says to raft has to bear it all
    // the same; a client's write that is passed on need not.
    const mayRepeat = message.type !== "propose";
    const copies = mayRepeat && this.#random.chance(this.weather.duplication) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      this.#carry(from, to, (end) => {
        const decoded = decodeMessage(bytes);
        this.delivered(from, to, decoded);
        end.handlers.message(decoded);
      });
    }
  }

  /** Runs `work` at the other end after a while, or not at all. Tells whether it set out. */
  #carry(from: MemberId, to: MemberId, work: (end: End) => void): void {
    const end = this.#ends.get(to);
    if (!end || this.isCut(from, to) || this.#random.chance(this.weather.loss)) {
      this.counts.lost++;
      return;
    }
    this.#turns.after(this.#delay(), end.process, () => {
      if (this.#ends.get(to) !== end || this.isCut(from, to)) return;
      if (end.handlers.isRemoved(from)) {
        this.#refuse(from, to);
        return;
      }
      work(end);
    });
  }

  /** One that was removed is told so. */
  #refuse(removed: MemberId, by: MemberId): void {
    const end = this.#ends.get(removed);
    if (!end || this.isCut(by, removed)) return;
    this.#turns.after(this.#delay(), end.process, () => end.handlers.removed());
  }

  #delay(): number {
    const [low, high] = this.weather.delayMs;
    return this.#random.between(low, high);
  }

  /** Runs `ask` at the other end, as a call or a request does, and brings its answer back to `process`. */
  ask<Answer>(
    from: { id: MemberId; process: SimProcess },
    to: MemberId,
    ask: (end: PeerNetworkHandlers) => Promise<Answer>,
    limitMs: number = answerMaxMs,
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const { process } = from;
      const limit = process.at(Instant(process.now() + limitMs), () =>
        reject(new PeerError("the connection broke", { code: "peer.disconnected", peer: to })),
      );
      const back = (work: () => void): void => {
        if (this.isCut(to, from.id) || this.#random.chance(this.weather.loss)) return;
        this.#turns.after(this.#delay(), process, () => {
          limit.cancel();
          work();
        });
      };
      this.#carry(from.id, to, (end) => {
        ask(end.handlers).then(
          (answer) => back(() => resolve(answer)),
          (error: unknown) => {
            const remote = (error as { code?: string }).code ?? "unknown";
            back(() => reject(new PeerError("refused", { code: "peer.call-failed", peer: to, remote })));
          },
        );
      });
    });
  }

  /** Brings a snapshot file to another member, from the byte that it asks for, as store/peer/snapshot-sender.ts does. */
  async stream(
    from: { id: MemberId; process: SimProcess },
    to: MemberId,
    source: SnapshotSource,
  ): Promise<void> {
    this.counts.snapshots++;
    const broken = (): PeerError =>
      new PeerError("the connection broke", { code: "peer.disconnected", peer: to });
    const end = this.#ends.get(to);
    const lost = (): boolean =>
      !end || this.#ends.get(to) !== end || this.isCut(from.id, to) || this.isCut(to, from.id);
    if (!end || lost()) throw broken();
    const pipe = new Pipe();
    const asked = Promise.withResolvers<number>();
    const installed = Promise.withResolvers<void>();
    for (const { promise } of [asked, installed]) promise.catch(() => {});
    const fail = (): void => {
      asked.reject(broken());
      installed.reject(broken());
    };
    // Whatever comes back from the receiver renews the sender's patience.
    let patience: Timer | null = null;
    const renew = (): void => {
      patience?.cancel();
      patience = from.process.at(Instant(from.process.now() + stallMs), fail);
    };
    const back = (work: () => void): void =>
      this.#turns.after(this.#delay(), from.process, () => {
        if (lost()) fail();
        else {
          renew();
          work();
        }
      });
    renew();
    this.#turns.after(this.#delay(), end.process, () => {
      const delivery: SnapshotDelivery = {
        from: (offset) => {
          if (offset > 0) this.counts.snapshotsResumed++;
          back(() => asked.resolve(offset));
          return pipe;
        },
        progress: () => back(() => {}),
      };
      end.handlers.snapshot(from.id, { ...source.offer }, delivery).then(
        () => back(() => installed.resolve()),
        () => back(fail),
      );
    });
    try {
      for await (const bytes of source.read(await asked.promise)) {
        // Smaller pieces than a real file's, so that there are places to break.
        for (let at = 0; at < bytes.length; at += pieceBytes) {
          await this.#pause(from.process);
          if (lost() || this.#random.chance(this.weather.streamBreaks)) throw broken();
          const piece = Buffer.from(bytes.subarray(at, at + pieceBytes));
          this.#turns.after(0, end.process, () => pipe.push(piece));
        }
      }
      this.#turns.after(0, end.process, () => pipe.end());
      await installed.promise;
    } catch (error) {
      this.counts.snapshotsBroken++;
      this.#turns.after(this.#delay(), end.process, () => pipe.fail(broken()));
      throw error;
    } finally {
      (patience as Timer | null)?.cancel();
    }
  }

  #pause(process: SimProcess): Promise<void> {
    return new Promise((resolve) => this.#turns.after(this.#delay(), process, resolve));
  }
}

function wayOf(from: MemberId, to: MemberId): string {
  return `${from}>${to}`;
}

/** The network of one server. */
class SimPeers implements PeerNetwork {
  readonly #self: MemberId;
  readonly #process: SimProcess;
  readonly #handlers: PeerNetworkHandlers;
  readonly #network: SimNetwork;
  #peers: ReadonlySet<MemberId> = new Set();

  constructor(self: MemberId, process: SimProcess, handlers: PeerNetworkHandlers, network: SimNetwork) {
    this.#self = self;
    this.#process = process;
    this.#handlers = handlers;
    this.#network = network;
  }

  async listen(): Promise<void> {
    this.#network.attach(this.#self, { process: this.#process, handlers: this.#handlers });
  }

  setPeers(peers: ReadonlyMap<MemberId, readonly string[]>): void {
    this.#peers = new Set(peers.keys());
  }

  disconnect(): void {}

  isReady(peer: MemberId): boolean {
    return this.#network.connectedSince(this.#self, peer) !== null;
  }

  send(message: Message): void {
    const { to } = message;
    if (!this.#peers.has(to)) return;
    this.#network.message(this.#self, to, message);
    if (this.#network.connectedSince(this.#self, to) === null) this.#handlers.unreachable(to);
  }

  call(to: MemberId, method: string, payload: Uint8Array, signal?: CancelSignal): Promise<Uint8Array> {
    if (!this.#peers.has(to))
      return Promise.reject(new PeerError("unknown", { code: "peer.unknown", peer: to }));
    const canceled = (): PeerError => new PeerError("canceled", { code: "peer.canceled", peer: to });
    if (signal?.aborted) return Promise.reject(canceled());
    const bytes = Buffer.from(payload);
    const from = { id: this.#self, process: this.#process };
    return new Promise((resolve, reject) => {
      signal?.addEventListener("abort", () => reject(canceled()), { once: true });
      this.#network.ask(from, to, (end) => end.call(this.#self, method, bytes)).then(resolve, reject);
    });
  }

  sendSnapshot(to: MemberId, source: SnapshotSource): Promise<void> {
    return this.#network.stream({ id: this.#self, process: this.#process }, to, source);
  }

  active(): Map<MemberId, { readonly connectedSince: Instant }> {
    const active = new Map<MemberId, { readonly connectedSince: Instant }>();
    for (const peer of this.#peers) {
      if (peer === this.#self) continue;
      const since = this.#network.connectedSince(this.#self, peer);
      if (since !== null) active.set(peer, { connectedSince: this.#process.instantOf(since) });
    }
    return active;
  }

  traffic(): [] {
    return [];
  }

  async close(): Promise<void> {
    this.#network.detach(this.#self, this.#process, true);
  }
}

/** A row of pieces between the two ends of a stream. */
class Pipe implements AsyncIterable<Uint8Array> {
  readonly #pieces: Uint8Array[] = [];
  #ended = false;
  #failure: unknown = null;
  #wake: (() => void) | null = null;

  push(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.#wake?.();
  }

  end(): void {
    this.#ended = true;
    this.#wake?.();
  }

  fail(error: unknown): void {
    this.#failure = error;
    this.#wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#failure !== null) throw this.#failure;
      const piece = this.#pieces.shift();
      if (piece) yield piece;
      else if (this.#ended) return;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}
