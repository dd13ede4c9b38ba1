/**
 * Pings, many at a time over one socket. Packets must not be fragmented on the way, and the kernel's memory of earlier paths is not asked,
 * so that what passes says how much passes.
 */
import { assert } from "../../../base/assert.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Random, Timer } from "../../../base/ports.ts";
import { errnoName } from "../../../host/errno.ts";
import { type AddressText, addressText, type Family } from "../../core/address.ts";
import type { ProbeCalls } from "./calls.ts";
import { decodeEchoNews, encodeEcho, icmp } from "./echo-message.ts";
import { RawSocket } from "./raw-socket.ts";
import { socketAddress } from "./socket-address.ts";

export type EchoOutcome =
  | { readonly type: "answered"; readonly ms: number }
  | { readonly type: "silent" }
  /** This host or a router found the packet too large. */
  | { readonly type: "too-big" }
  /** It did not leave this host, or somebody on the way gave it up. */
  | { readonly type: "refused"; readonly problem: string };

interface Waiting {
  readonly sentAt: Instant;
  readonly router: AddressText | null;
  readonly timer: Timer;
  readonly settle: (outcome: EchoOutcome) => void;
}

const protocol: Readonly<Record<Family, number>> = { ipv4: 1, ipv6: 58 };
const EMSGSIZE = 90;
const notSent: Readonly<Record<number, string>> = {
  1: "ping blocked by this host's firewall",
  101: "this host has no route to the peer",
};

/** Level and option of the number of routers that may pass a packet on. */
const hopLimit: Readonly<Record<Family, readonly [level: number, option: number]>> = {
  ipv4: [0, 2],
  ipv6: [41, 16],
};

export interface EchoSocketOptions {
  readonly family: Family;
  readonly isNear: boolean;
}

export class EchoSocket {
  readonly #family: Family;
  readonly #modules: { readonly calls: ProbeCalls; readonly clock: Clock };
  readonly #socket: RawSocket;
  /** Tells our answers from those of other programs. */
  readonly #id: number;
  #sequence = 0;
  readonly #waiting = new Map<number, Waiting>();

  /**
   * With `isNear` packets end at the first router, which says so, and that counts as an answer if the router is the one expected: so a host is
   * found that passes on what is for addresses that nobody has yet. Throws probe.unavailable.
   */
  constructor(
    { family, isNear }: EchoSocketOptions,
    modules: { calls: ProbeCalls; clock: Clock; random: Random },
  ) {
    this.#family = family;
    this.#modules = modules;
    this.#id = modules.random.uint32() & 0xffff;
    this.#socket = new RawSocket(family, protocol[family], modules.calls, (packet, from) =>
      this.#received(packet, from),
    );
    this.#configure();
    const one = Buffer.from([1, 0, 0, 0]);
    if (isNear) this.#socket.set(...hopLimit[family], one);
  }

  /** Sends one packet of `bytes`, IP header included, to that address; `router` is the one expected with `isNear`. */
  async echo(
    address: AddressText,
    bytes: number,
    timeoutMs: number,
    router: AddressText | null = null,
  ): Promise<EchoOutcome> {
    const { calls, clock } = this.#modules;
    const sequence = this.#nextSequence();
    const message = encodeEcho(this.#family, { id: this.#id, sequence }, bytes);
    const target = socketAddress(address);
    const { promise, resolve } = Promise.withResolvers<EchoOutcome>();
    const sentAt = clock.now();
    const timer = clock.at(Instant(sentAt + timeoutMs), () => {
      this.#socket.read();
      this.#settle(sequence, { type: "silent" });
    });
    this.#waiting.set(sequence, { sentAt, router, timer, settle: resolve });
    if (calls.sendto(this.#socket.fd, message, message.length, 0, target, target.length) < 0) {
      const errno = calls.errno();
      const problem = notSent[errno] ?? `failed to send ping: ${errnoName(errno)}`;
      this.#settle(sequence, errno === EMSGSIZE ? { type: "too-big" } : { type: "refused", problem });
    }
    return promise;
  }

  /** Pings under way end as unanswered. */
  close(): void {
    this.#socket.close();
    for (const sequence of [...this.#waiting.keys()]) this.#settle(sequence, { type: "silent" });
  }

  #received(packet: Buffer, from: Buffer): void {
    const news = decodeEchoNews(this.#family, packet);
    if (news?.id !== this.#id) return;
    const waiting = this.#waiting.get(news.sequence);
    if (!waiting) return;
    const ms = this.#modules.clock.now() - waiting.sentAt;
    const problem = "a router on the path reported the peer as unreachable";
    const isThere = news.type === "expired" && addressText(from) === waiting.router;
    if (news.type === "answer" || isThere) this.#settle(news.sequence, { type: "answered", ms });
    else
      this.#settle(
        news.sequence,
        news.type === "too-big" ? { type: "too-big" } : { type: "refused", problem },
      );
  }

  #settle(sequence: number, outcome: EchoOutcome): void {
    const waiting = this.#waiting.get(sequence);
    this.#waiting.delete(sequence);
    waiting?.timer.cancel();
    waiting?.settle(outcome);
  }

  #nextSequence(): number {
    assert(this.#waiting.size < 0x8000, "callers limit the number of pings in flight");
    do this.#sequence = (this.#sequence + 1) & 0xffff;
    while (this.#waiting.has(this.#sequence));
    return this.#sequence;
  }

  /** IP_MTU_DISCOVER and IPV6_MTU_DISCOVER as IP_PMTUDISC_PROBE; and only messages that can concern us wake the loop. */
  #configure(): void {
    const { answer, unreachable, expired, tooBig } = icmp[this.#family];
    const wanted = [answer, unreachable, expired, tooBig ?? answer];
    const blocked = Buffer.alloc(this.#family === "ipv4" ? 4 : 32, 255);
    for (const type of wanted) {
      const at = (type >>> 5) * 4;
      blocked.writeUInt32LE((blocked.readUInt32LE(at) & ~(1 << (type & 31))) >>> 0, at);
    }
    const probe = Buffer.from([3, 0, 0, 0]);
    if (this.#family === "ipv4") {
      this.#socket.set(0, 10, probe);
      this.#socket.set(255, 1, blocked);
    } else {
      this.#socket.set(41, 23, probe);
      this.#socket.set(41, 62, Buffer.from([1, 0, 0, 0]));
      this.#socket.set(protocol.ipv6, 1, blocked);
    }
  }
}
