/** Sends queries to the host's resolvers. Each attempt has its own socket, so its port is as random as its ID. */
import { randomInt, randomUUID } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, isIPv6 } from "node:net";
import { Instant } from "../../../../base/ids.ts";
import { LimitedLog } from "../../../../base/limited-log.ts";
import type { Clock, Logger, Timer } from "../../../../base/ports.ts";
import { repeat } from "../../../../base/repeat.ts";
import { isShortName, rcodes } from "../core/resolve.ts";
import { encodeResponse, firstFrame, framed, isResponseTo, newQuery, type Query, rcodeOf } from "./wire.ts";

export interface Upstream {
  readonly address: string;
  readonly port: number;
  /** The local address to send from over UDP. */
  readonly from?: string;
}

export const forwardLimits = { perClient: 128, total: 1024, nextAttemptMs: 900, resendMs: 2000 } as const;

/** systemd-resolved looks single-label names up with LLMNR, which succeeds at once or fails after about four seconds. */
const resolvedStub = { address: "127.0.0.53", shortNameMs: 800 } as const;
const probePeriodMs = 5000;
/** How long a resolver stays at the end of the list after a failure, or unused after a loop. */
const penaltyMs = 30_000;

export class Forwarder {
  upstreams: readonly Upstream[] = [];
  deadlineMs = 9000;
  readonly #clock: Clock;
  readonly #loopLog: LimitedLog;
  readonly #outstanding = new Map<string, number>();
  readonly #cancels = new Set<() => void>();
  readonly #failedUntil = new Map<Upstream, number>();
  readonly #loopsUntil = new Map<Upstream, number>();
  #probes = new Map<string, Upstream>();
  #nextProbeAt = 0;

  constructor(modules: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = modules.clock;
    const message =
      "a resolver in /etc/resolv.conf forwards queries back to this DNS server and is skipped; let it forward only argosy.internal";
    this.#loopLog = new LimitedLog({ message, counter: "loops" }, modules);
  }

  /** Resolves to the response, with the query's ID, or to null if there is none in time or a limit is reached. `own` replace the host's resolvers. */
  async forward(query: Query, client: string, own: readonly Upstream[] = []): Promise<Buffer | null> {
    const now = this.#clock.now();
    const looping = this.#probes.get(query.name);
    if (looping) {
      this.#loopsUntil.set(looping, now + penaltyMs);
      this.#loopLog.warn({ resolver: looping.address }, looping.address);
      return null;
    }
    const count = this.#outstanding.get(client) ?? 0;
    if (count >= forwardLimits.perClient || this.#cancels.size >= forwardLimits.total) {
      this.#probe();
      return null;
    }
    const isFailing = (upstream: Upstream): number => Number((this.#failedUntil.get(upstream) ?? 0) > now);
    const usable = this.upstreams.filter((upstream) => (this.#loopsUntil.get(upstream) ?? 0) <= now);
    this.#outstanding.set(client, count + 1);
    const response =
      own.length > 0
        ? await this.ask(query, own)
        : await this.ask(
            query,
            usable.sort((one, other) => isFailing(one) - isFailing(other)),
            (failed) => {
              this.#failedUntil.set(failed, this.#clock.now() + penaltyMs);
              this.#probe();
            },
          );
    const left = this.#outstanding.get(client)! - 1;
    if (left > 0) this.#outstanding.set(client, left);
    else this.#outstanding.delete(client);
    return response;
  }

  /** Tries the next server when one fails or is slow. Slow servers may still respond until the deadline. */
  ask(
    query: Query,
    servers: readonly Upstream[],
    failed: (server: Upstream) => void = () => {},
  ): Promise<Buffer | null> {
    const { promise, resolve } = Promise.withResolvers<Buffer | null>();
    const after = (ms: number, fire: () => void): Timer =>
      this.#clock.at(Instant(this.#clock.now() + ms), fire);
    const closes: (() => void)[] = [];
    let failures = 0;
    let fallback: Buffer | null = null;
    let stagger: Timer | undefined;
    const finish = (response: Buffer | null = fallback): void => {
      this.#cancels.delete(finish);
      deadline.cancel();
      stagger?.cancel();
      for (const close of closes) close();
      resolve(response);
    };
    const isShort = isShortName(query.name, query.type);
    const notFound = (): Buffer => encodeResponse(query, { rcode: rcodes.nameError });
    const deadline =
      isShort && servers.every(({ address }) => address === resolvedStub.address)
        ? after(resolvedStub.shortNameMs, () => finish(notFound()))
        : after(this.deadlineMs, finish);
    const attempt = (): void => {
      stagger?.cancel();
      const server = servers[closes.length];
      if (failures === servers.length) finish();
      if (!server) return;
      const next = (): void => {
        failed(server);
        attempt();
      };
      stagger = after(forwardLimits.nextAttemptMs, next);
      closes.push(
        exchange(query, server, this.#clock, (response) => {
          const rcode = response ? rcodeOf(response) : rcodes.serverFailure;
          if (rcode !== rcodes.serverFailure && rcode !== rcodes.refused) return finish(response);
          failures++;
          if (!response || !isShort) return next();
          // systemd-resolved rejects single-label names that it does not know. musl would retry until its timeout.
          fallback = notFound();
          attempt();
        }),
      );
    };
    this.#cancels.add(finish);
    attempt();
    return promise;
  }

  close(): void {
    for (const cancel of this.#cancels) cancel();
  }

  /** Sends each resolver a unique name. A resolver whose name comes back here is part of a loop. */
  #probe(): void {
    if (this.#clock.now() < this.#nextProbeAt) return;
    this.#nextProbeAt = this.#clock.now() + probePeriodMs;
    // Not under .test or .invalid, which resolvers answer themselves.
    this.#probes = new Map(
      this.upstreams.map((upstream) => [`${randomUUID()}.loop-check.internal`, upstream]),
    );
    for (const [name, upstream] of this.#probes) void this.ask(newQuery(name, "TXT"), [upstream]);
  }
}

/** Calls `done` at most once, never synchronously, and not after the returned function has been called. */
function exchange(
  query: Query,
  { address, port, from }: Upstream,
  clock: Clock,
  done: (response: Buffer | null) => void,
): () => void {
  const id = randomInt(2 ** 16);
  const message = Buffer.from(query.bytes);
  message.writeUInt16BE(id);
  const socket = query.isTcp
    ? connect({ host: address, port })
    : createSocket(isIPv6(address) ? "udp6" : "udp4");
  let isOpen = true;
  let stopResending: (() => void) | undefined;
  const close = (): void => {
    stopResending?.();
    if (isOpen) "destroy" in socket ? socket.destroy() : socket.close();
    isOpen = false;
  };
  const end = (response: Buffer | null): void => {
    if (!isOpen) return;
    close();
    if (response) query.bytes.copy(response, 0, 0, 2);
    done(response);
  };
  if ("destroy" in socket) {
    let stream = Buffer.alloc(0);
    socket.on("data", (chunk: Buffer) => {
      stream = Buffer.concat([stream, chunk]);
      const response = firstFrame(stream);
      if (response) end(isResponseTo(query, id, response) ? response : null);
    });
    socket.on("error", () => end(null)).on("close", () => end(null));
    socket.write(framed(message));
  } else {
    socket.on("message", (response) => isResponseTo(query, id, response) && end(response));
    socket.on("error", () => end(null));
    if (from) socket.bind(0, from);
    socket.connect(port, address, (error?: Error) => {
      if (error || !isOpen) return end(null);
      socket.send(message);
      // The client's own retries wait for this exchange, so they cannot replace a lost datagram.
      stopResending = repeat(clock, forwardLimits.resendMs, () => socket.send(message));
    });
  }
  return close;
}
