/** A network as the store has it: who leases what, and the text of the configuration. Kept up to date by a watch. */
import { utf8 } from "../../base/bytes.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { type Follower, followPrefix, isDelete } from "../../store/client/follow-prefix.ts";
import { storeFailure } from "../../store/client/store-problem.ts";
import type { KeyValue, KvClient } from "../../store/state/kv.ts";
import type { SubnetLease } from "../core/lease.ts";
import { LeaseSet, parseLeaseRecord } from "../core/lease-set.ts";
import type { NetworkKeys } from "./keys.ts";

/** Delay before listing again (flannel.md 2). */
const backoffMs = { first: 100, max: 5_000 } as const;

export interface StoreViewSink {
  /** The stored text; null if there is none. Also told when it is the same as before. */
  configured(text: string | null): void;
  /** The lease of that name was written or went; without a name, any may have. `isOther`: it says something else than before. */
  leased(name: string | undefined, isOther: boolean): void;
  /** The latest request to rotate the keys. May be repeated, and precedes the configuration of the same listing. */
  rotated(id: string): void;
  /** The store is at an earlier revision than it was, or has another cluster id: it was restored from a backup. Told after the rest. */
  setBack(): void;
  /** The store cannot be reached, or can again (null). */
  problem(problem: string | null): void;
}

export class StoreView {
  readonly #keys: NetworkKeys;
  readonly #logger: Logger;
  readonly #sink: StoreViewSink;
  readonly #leases = new LeaseSet();
  /** Revision of the store that `#leases` shows. */
  #revision = 0;
  #clusterId: bigint | null = null;

  constructor(options: { keys: NetworkKeys }, modules: { logger: Logger; sink: StoreViewSink }) {
    this.#keys = options.keys;
    this.#logger = modules.logger;
    this.#sink = modules.sink;
  }

  /** Follows the store until the signal aborts. */
  follow(signal: AbortSignal, modules: { kv: KvClient; clock: Clock; logger: Logger }): void {
    const prefix = this.#keys.root;
    const follower: Follower = {
      reset: (kvs, revision, clusterId) => {
        this.#sink.problem(null);
        this.#snapshot(kvs, revision, clusterId);
      },
      change: (events) => {
        for (const event of events) {
          if (isDelete(event)) this.#deleted(event.kv!.key, event.kv!.mod_revision);
          else this.#put(event.kv!);
        }
      },
      failed: (error) => this.#sink.problem(storeFailure(error, prefix)),
    };
    const following = followPrefix({ prefix, recovery: "list", backoffMs }, { ...modules, follower });
    signal.addEventListener("abort", () => following.close(), { once: true });
  }

  /** In the order of the store's keys. */
  leases(): SubnetLease[] {
    return this.#leases.list();
  }

  /** What was last heard of a lease, and at which revision of the store. */
  known(name: string): { lease: SubnetLease | null; revision: number } {
    return { lease: this.#leases.get(name) ?? null, revision: this.#revision };
  }

  #snapshot(kvs: readonly KeyValue[], revision: number, clusterId: bigint): void {
    const isSetBack = revision < this.#revision || clusterId !== (this.#clusterId ?? clusterId);
    this.#clusterId = clusterId;
    this.#revision = revision;
    const leases = kvs.map((kv) => this.#parse(kv)).filter((lease) => lease !== null);
    const isOther = this.#leases.replace(leases);
    const rotation = kvs.find((kv) => this.#keys.isRotation(kv.key));
    if (rotation) this.#sink.rotated(String(rotation.mod_revision));
    const config = kvs.find((kv) => this.#keys.isConfig(kv.key));
    this.#sink.configured(config ? utf8.decode(config.value) : null);
    this.#sink.leased(undefined, isOther);
    if (isSetBack) this.#sink.setBack();
  }

  #put(kv: KeyValue): void {
    this.#revision = kv.mod_revision;
    if (this.#keys.isConfig(kv.key)) this.#sink.configured(utf8.decode(kv.value));
    if (this.#keys.isRotation(kv.key)) this.#sink.rotated(String(kv.mod_revision));
    const name = this.#keys.leaseName(kv.key);
    if (name === null) return;
    const lease = this.#parse(kv);
    this.#sink.leased(name, lease ? this.#leases.put(lease) : this.#leases.remove(name));
  }

  #deleted(key: Uint8Array, revision: number): void {
    this.#revision = revision;
    if (this.#keys.isConfig(key)) this.#sink.configured(null);
    const name = this.#keys.leaseName(key);
    if (name !== null) this.#sink.leased(name, this.#leases.remove(name));
  }

  #parse(kv: KeyValue): SubnetLease | null {
    const record = this.#keys.record(kv);
    if (!record) return null;
    const lease = parseLeaseRecord(record);
    if (!lease) this.#logger.warn({ lease: record.name }, "ignoring malformed subnet lease");
    return lease;
  }
}
