/**
 * Proxies that tell of each other: each keeps `PREFIX/ADDRESS` in the store, with a lease, in the form that etcd's grpc-proxy and its clients'
 * resolvers use, and answers MemberList with all that are there.
 */
import { messageOf } from "../../../base/errors.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import type { KvClient } from "../../state/kv.ts";
import { Member } from "../../state/wire/messages.ts";

export interface ProxyListOptions {
  readonly prefix: string;
  readonly ttlSeconds: number;
  /** This proxy's. */
  readonly address: string;
  readonly name: string;
}

export class ProxyList {
  readonly #options: ProxyListOptions;
  readonly #kv: KvClient;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #lease: bigint | null = null;
  #timer: Timer | null = null;
  #closed = false;

  constructor(
    options: ProxyListOptions,
    modules: { readonly kv: KvClient; readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#options = options;
    this.#kv = modules.kv;
    this.#clock = modules.clock;
    this.#logger = modules.logger;
  }

  /** Registers, and goes on doing so; a store that is away is waited for. */
  start(): void {
    void this.#register().then(() => {
      if (this.#closed) return;
      const inMs = (this.#options.ttlSeconds * 1000) / 3;
      this.#timer = this.#clock.at(Instant(this.#clock.now() + inMs), () => this.start());
    });
  }

  /** Takes the entry back; where that fails its lease ends it. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    if (this.#lease !== null) await this.#kv.leaseRevoke({ ID: this.#lease }).catch(() => {});
  }

  /** All proxies that are registered. Throws KvError. */
  async members(): Promise<Member[]> {
    const key = Buffer.from(`${this.#options.prefix}/`);
    // "0" comes after "/".
    const range_end = Buffer.from(`${this.#options.prefix}0`);
    const { kvs } = await this.#kv.range({ key, range_end });
    return kvs.flatMap(({ value }) => memberOf(Buffer.from(value).toString("utf8")) ?? []);
  }

  async #register(): Promise<void> {
    const { prefix, address, name, ttlSeconds } = this.#options;
    try {
      if (this.#lease !== null) {
        const { TTL } = await this.#kv.leaseKeepAlive({ ID: this.#lease });
        if (TTL > 0) return;
      }
      const { ID } = await this.#kv.leaseGrant({ TTL: ttlSeconds });
      const value = JSON.stringify({ Op: 0, Addr: address, Metadata: JSON.stringify({ name }) });
      await this.#kv.put({ key: Buffer.from(`${prefix}/${address}`), value: Buffer.from(value), lease: ID });
      this.#lease = ID;
    } catch (error) {
      if (!this.#closed) this.#logger.warn({ error: messageOf(error) }, "failed to register proxy; retrying");
    }
  }
}

/** Null for what no proxy has written. */
function memberOf(text: string): Member | null {
  try {
    const { Addr, Metadata } = JSON.parse(text) as { Addr: unknown; Metadata: unknown };
    const { name } = JSON.parse(String(Metadata)) as { name: unknown };
    return Member.create({ name: String(name), clientURLs: [String(Addr)] });
  } catch {
    return null;
  }
}
