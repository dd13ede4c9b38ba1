/**
 * The subnet manager's effects on the store, each as one call that answers with the manager's event (flannel.md 2, "v3
 * operations"). An error of the store becomes `failed`; nothing is thrown.
 */
import { prefixEnd, utf8 } from "../../base/bytes.ts";
import { LeaseId } from "../../base/ids.ts";
import { storeFailure } from "../../store/client/store-problem.ts";
import { type KeyValue, type KvClient, KvError } from "../../store/state/kv.ts";
import { formatIpv4 } from "../core/ipv4.ts";
import { keylessValue, type SubnetLease } from "../core/lease.ts";
import { parseLeaseRecord } from "../core/lease-set.ts";
import type { SubnetEffect } from "../core/subnet-event.ts";
import type { NetworkKeys } from "./keys.ts";

/** What a call came to: the manager's event without what only the shell knows. */
export type StoreOutcome =
  | { readonly type: "listed"; readonly leases: readonly SubnetLease[]; readonly revision: number }
  | {
      readonly type: "written";
      readonly modRevision: number;
      readonly storeLease: LeaseId;
      readonly meanwhile: readonly SubnetLease[];
    }
  | { readonly type: "conflict" }
  | { readonly type: "failed"; readonly problem: string };

export type StoreEffect = Extract<SubnetEffect, { type: "list" | "create" | "overwrite" }>;

/** Numbers of etcd's Compare (etcd.md 3): equal; by version, by revision of the last write. */
const equal = 0;
const target = { version: 0, mod: 2 } as const;

/** One condition of a txn. */
type Comparison = NonNullable<Parameters<KvClient["txn"]>[0]["compare"]>[number];

/** Store leases remembered as granted here. More than one is not in use at a time; the rest are writes that went astray. */
const grantedMax = 16;

/** Whether the write surely did not happen, and will not the next time either. */
function isRefusal(error: unknown): boolean {
  return error instanceof KvError && (error.code.startsWith("auth.") || error.code === "kv.no-space");
}

export class LeaseStore {
  readonly #keys: NetworkKeys;
  readonly #kv: KvClient;
  readonly #signal: AbortSignal;
  /** Store leases that this process granted and has not given back: nobody else's keys are on them. Oldest first. */
  readonly #granted = new Set<LeaseId>();
  /** Resolves when all writes so far have ended. */
  #writes: Promise<void> = Promise.resolve();

  constructor(options: { keys: NetworkKeys; signal: AbortSignal }, modules: { kv: KvClient }) {
    this.#keys = options.keys;
    this.#signal = options.signal;
    this.#kv = modules.kv;
  }

  async run(effect: StoreEffect): Promise<StoreOutcome> {
    try {
      if (effect.type === "list") return await this.#list();
      const write = this.#write(effect);
      this.#writes = Promise.allSettled([this.#writes, write]).then(() => {});
      return await write;
    } catch (error) {
      return { type: "failed", problem: storeFailure(error, this.#keys.root) };
    }
  }

  /** Deletes the leases of this public IP; a reservation only loses its WireGuard key. Resolves to false if it has to be repeated. */
  async release(publicIp: string): Promise<boolean> {
    const options = { signal: this.#signal };
    await this.#writes;
    try {
      for (const lease of this.#read((await this.#kv.range(this.#all, options)).kvs)) {
        if (formatIpv4(lease.attributes.publicIp) !== publicIp) continue;
        const key = this.#keys.lease(lease.name);
        const keyless = keylessValue(lease.attributes);
        const rewrite = keyless === null ? [] : [{ request_put: { key, value: utf8.encode(keyless) } }];
        const success = lease.storeLease === 0n ? rewrite : [{ request_delete_range: { key } }];
        if (success.length === 0) continue;
        if (!(await this.#kv.txn({ compare: [this.#unchanged(lease)], success }, options)).succeeded)
          return false;
        await this.#giveBack(lease.storeLease);
      }
      return true;
    } catch (error) {
      if (error instanceof KvError || this.#signal.aborted) return false;
      throw error;
    }
  }

  async #list(): Promise<StoreOutcome> {
    const { kvs, header } = await this.#kv.range(this.#all, { signal: this.#signal });
    return { type: "listed", leases: this.#read(kvs), revision: header?.revision ?? 0 };
  }

  get #all(): { key: Uint8Array; range_end: Uint8Array } {
    const key = this.#keys.leases;
    return { key, range_end: prefixEnd(key) };
  }

  #read(kvs: readonly KeyValue[]): SubnetLease[] {
    const records = kvs.map((kv) => this.#keys.record(kv)).filter((record) => record !== null);
    return records.map(parseLeaseRecord).filter((lease) => lease !== null);
  }

  /**
   * Grants, then writes if the keys are as expected. After a lost write the new store lease is given back; after one that
   * happened those that keys left, if they were granted here: one that a key was found with may hold keys of others, who
   * would lose them. Not giving one back costs a keyless lease of a day.
   */
  async #write(effect: StoreEffect & { type: "create" | "overwrite" }): Promise<StoreOutcome> {
    const { type, name, removes } = effect;
    const storeLease = effect.ttlSeconds === null ? LeaseId(0n) : await this.#grant(effect.ttlSeconds);
    const compare = [
      ...(type === "create" ? this.#unleased(name, removes?.name) : [this.#unchanged(effect)]),
      ...(removes ? [this.#unchanged(removes)] : []),
    ];
    const success = [
      ...(removes ? [{ request_delete_range: { key: this.#keys.lease(removes.name) } }] : []),
      { request_put: { key: this.#keys.lease(name), value: utf8.encode(effect.value), lease: storeLease } },
      ...(type === "create" ? [{ request_range: { ...this.#all, min_mod_revision: effect.since + 1 } }] : []),
    ];
    const answer = await this.#kv.txn({ compare, success }, { signal: this.#signal }).catch(async (error) => {
      // Who may not write tries again every second: each time would leave a store lease of a day.
      if (isRefusal(error)) await this.#giveBack(storeLease);
      throw error;
    });
    const left = type === "overwrite" ? [effect.replaces] : [];
    const surplus = answer.succeeded ? [...left, ...(removes ? [removes.storeLease] : [])] : [storeLease];
    for (const lease of surplus) await this.#giveBack(lease);
    if (!answer.succeeded) return { type: "conflict" };
    const meanwhile = this.#read(answer.responses.at(-1)?.response_range?.kvs ?? []);
    return { type: "written", modRevision: answer.header?.revision ?? 0, storeLease, meanwhile };
  }

  async #giveBack(storeLease: LeaseId): Promise<void> {
    if (this.#granted.delete(storeLease))
      await this.#kv.leaseRevoke({ ID: storeLease }, { signal: this.#signal }).catch(() => {});
  }

  #unchanged({ name, modRevision }: { name: string; modRevision: number }): Comparison {
    return { key: this.#keys.lease(name), result: equal, target: target.mod, mod_revision: modRevision };
  }

  /**
   * That no key begins with the IPv4 subnet of `name`: dual-stack names of one subnet go on in many ways. `own` is the key
   * whose place is taken; it may be one of them, and is compared by itself.
   */
  #unleased(name: string, own: string | undefined): Comparison[] {
    const subnet = this.#keys.lease(name.split("&")[0]!);
    const end = prefixEnd(subnet);
    const ownKey = own === undefined ? null : this.#keys.lease(own);
    const free = { result: equal, target: target.version, version: 0 };
    if (!ownKey || ownKey.compare(subnet) < 0 || ownKey.compare(end) >= 0)
      return [{ key: subnet, range_end: end, ...free }];
    const next = Buffer.concat([ownKey, Buffer.of(0)]);
    return [
      ...(ownKey.equals(subnet) ? [] : [{ key: subnet, range_end: ownKey, ...free }]),
      { key: next, range_end: end, ...free },
    ];
  }

  /** Whether this process granted that store lease: a lease with another one was written by somebody else. */
  isGranted(storeLease: LeaseId): boolean {
    return this.#granted.has(storeLease);
  }

  async #grant(ttlSeconds: number): Promise<LeaseId> {
    const { ID } = await this.#kv.leaseGrant({ TTL: ttlSeconds }, { signal: this.#signal });
    const granted = LeaseId(ID);
    for (const oldest of this.#granted) {
      if (this.#granted.size < grantedMax) break;
      this.#granted.delete(oldest);
    }
    this.#granted.add(granted);
    return granted;
  }
}
