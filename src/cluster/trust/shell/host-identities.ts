/** The host records and subnet leases by machine ID, for the unit engine. They are watched from the first lookup on. */
import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { formatIpv4 } from "../../../network/core/ipv4.ts";
import { parseLeaseName, parseLeaseValue } from "../../../network/core/lease.ts";
import { subnetsOf } from "../../../network/core/this-host.ts";
import { NetworkKeys } from "../../../network/shell/keys.ts";
import { followPrefix, isDelete } from "../../../store/client/follow-prefix.ts";
import type { KeyValue, KvClient } from "../../../store/state/kv.ts";
import { MultiMap } from "../../../units/core/multi-map.ts";
import type { HostIdentity } from "../../../units/core/report-validation.ts";
import type { WatchedHosts } from "../../../units/shell/ports.ts";
import { clientUrlOf, type HostRecord, hostsMax, trustPrefix } from "../core/records.ts";

export interface HostIdentitiesModules {
  /** This server's store. */
  readonly kv: KvClient;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Sink {
  put(pair: KeyValue): void;
  delete(pair: KeyValue): void;
  clear(): void;
}

const hostsPrefix = `${trustPrefix}hosts/`;
const backoffMs = { first: 50, max: 1000 } as const;

export class HostIdentities implements WatchedHosts {
  readonly #keys: NetworkKeys;
  readonly #modules: HostIdentitiesModules;
  /** Removed hosts stay, so that a report which was authorized just before the removal is still validated. */
  readonly #hosts = new Map<string, HostRecord>();
  /** By the lease's name. */
  readonly #leases = new Map<string, { readonly address: string; readonly subnets: readonly string[] }>();
  readonly #leasesByAddress = new MultiMap<string>();
  readonly #watches: { close(): void }[] = [];
  /** The machine ID in each present record, by its key. */
  readonly #joined = new Map<string, string>();
  readonly #listeners = new Set<() => void>();
  #ids: ReadonlySet<string> | null = null;
  #isLoaded = false;
  #loaded: Promise<unknown> | null = null;

  constructor(options: { readonly networkPrefix: string }, modules: HostIdentitiesModules) {
    this.#keys = new NetworkKeys(options.networkPrefix);
    this.#modules = modules;
  }

  /** Null if no host joined with this ID. Only servers and admins may report for such a machine. Rejects with KvError. */
  async find(machineId: string): Promise<HostIdentity | null> {
    this.#loaded ??= Promise.all([
      this.#follow(hostsPrefix, {
        put: (pair) => {
          const { machineId, isWitness } = this.#putHost(pair);
          // The engine must not wait for a report from a witness.
          if (isWitness) this.#joined.delete(utf8.decode(pair.key));
          else this.#joined.set(utf8.decode(pair.key), machineId);
        },
        delete: ({ key }) => this.#joined.delete(utf8.decode(key)),
        clear: () => this.#joined.clear(),
      }),
      this.#follow(utf8.decode(this.#keys.leases), {
        put: (pair) => this.#putLease(pair),
        delete: ({ key }) => this.#deleteLease(this.#keys.leaseName(key)!),
        clear: () => {
          for (const name of this.#leases.keys()) this.#deleteLease(name);
        },
      }),
    ]);
    await this.#loaded;
    this.#isLoaded = true;
    if (!this.#hosts.has(machineId)) await this.#readHosts();
    const host = this.#hosts.get(machineId);
    if (!host) return null;
    const { name, address, role } = host;
    const subnets = [...this.#leasesByAddress.get(address)].flatMap(
      (each) => this.#leases.get(each)!.subnets,
    );
    return { name, address, clientUrl: clientUrlOf(address), isServer: role === "server", subnets };
  }

  get ids(): ReadonlySet<string> | null {
    if (this.#isLoaded) this.#ids ??= new Set(this.#joined.values());
    return this.#ids;
  }

  nameOf(machineId: string): string | undefined {
    return this.#hosts.get(machineId)?.name;
  }

  addressOf(machineId: string): string | undefined {
    return this.#hosts.get(machineId)?.address;
  }

  hasSubnet(machineId: string): boolean {
    return this.#leasesByAddress.get(this.#hosts.get(machineId)?.address ?? "").size > 0;
  }

  onRemoval(listener: () => void, signal: AbortSignal): void {
    this.#listeners.add(listener);
    signal.addEventListener("abort", () => this.#listeners.delete(listener));
  }

  close(): void {
    for (const watch of this.#watches) watch.close();
  }

  /** The watch may not have delivered the record of a host that has just joined. */
  async #readHosts(): Promise<void> {
    const key = utf8.encode(hostsPrefix);
    const { kvs } = await this.#modules.kv.range({ key, range_end: prefixEnd(key), serializable: true });
    for (const pair of kvs) this.#putHost(pair);
  }

  #putHost({ value }: KeyValue): HostRecord {
    const host: HostRecord = JSON.parse(utf8.decode(value));
    this.#hosts.delete(host.machineId);
    this.#hosts.set(host.machineId, host);
    if (this.#hosts.size > 2 * hostsMax) this.#hosts.delete(this.#hosts.keys().next().value!);
    return host;
  }

  #putLease({ key, value }: KeyValue): void {
    const name = this.#keys.leaseName(key)!;
    this.#deleteLease(name);
    const [subnets, attributes] = [parseLeaseName(name), parseLeaseValue(utf8.decode(value))];
    if (!subnets || !attributes) return;
    const address = formatIpv4(attributes.publicIp);
    this.#leases.set(name, {
      address,
      subnets: Object.values(subnetsOf(subnets)).flatMap((each) => each ?? []),
    });
    this.#leasesByAddress.add(address, name);
  }

  #deleteLease(name: string): void {
    const lease = this.#leases.get(name);
    if (lease) this.#leasesByAddress.delete(lease.address, name);
    this.#leases.delete(name);
  }

  /** Resolves after the first listing. */
  #follow(prefix: string, sink: Sink): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const changed = (mayHaveRemoved: boolean): void => {
      this.#ids = null;
      if (mayHaveRemoved) for (const listener of this.#listeners) listener();
    };
    const watch = followPrefix(
      { prefix, recovery: "list", backoffMs },
      {
        ...this.#modules,
        follower: {
          reset(pairs) {
            sink.clear();
            for (const pair of pairs) sink.put(pair);
            resolve();
            changed(true);
          },
          change(events) {
            for (const event of events) sink[isDelete(event) ? "delete" : "put"](event.kv!);
            changed(events.some(isDelete));
          },
          failed() {},
        },
      },
    );
    this.#watches.push(watch);
    return promise;
  }
}
