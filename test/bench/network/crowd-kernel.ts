/**
 * A kernel for hosts by the thousand: takes every change in constant time and counts what is asked of it. It refuses nothing and
 * announces nothing; `test/unit/network/shell/memory-kernel.ts` is the one with rules.
 */
import type { Steps } from "../../../src/base/steps.ts";
import { keyOf } from "../../../src/network/core/entries.ts";
import type { ExternalVerdict, FailedChange, KernelPort } from "../../../src/network/core/kernel-port.ts";
import type {
  ActualDevice,
  ActualState,
  Change,
  EntryList,
  KernelEntries,
} from "../../../src/network/core/kernel-state.ts";

type Entry = KernelEntries[EntryList][number];

/** Whole tables that were read, entries in them, and changes made. */
export interface KernelWork {
  reads: number;
  entriesRead: number;
  changes: number;
}

export class CrowdKernel implements KernelPort {
  readonly #address: string;
  readonly #work: KernelWork;
  readonly #devices = new Map<string, ActualDevice>();
  readonly #entries: Record<EntryList, Map<string, Entry>> = {
    addresses: new Map(),
    neighbours: new Map(),
    forwarding: new Map(),
    routes: new Map(),
    tunnelPeers: new Map(),
    wireguardPeers: new Map(),
    hooks: new Map(),
  };

  /** Adds what it does to `work`, which hosts may share. */
  constructor(address: string, work: KernelWork) {
    this.#address = address;
    this.#work = work;
  }

  get routes(): number {
    return this.#entries.routes.size;
  }

  *externalSteps(): Steps<ExternalVerdict> {
    yield;
    return this.external();
  }

  external(): ExternalVerdict {
    const addresses = { ipv4: this.#address, ipv6: null };
    const external = { name: "eth0", index: 2, mtu: 1500, addresses, neighbourhood: ["172.16.0.0/12"] };
    return { ok: true, external };
  }

  lacks(): null {
    return null;
  }

  routeTo(): null {
    return null;
  }

  read(): ActualState {
    const list = <List extends EntryList>(name: List): KernelEntries[List] => {
      const entries = [...this.#entries[name].values()];
      this.#work.entriesRead += entries.length;
      return entries as unknown as KernelEntries[List];
    };
    this.#work.reads += 1;
    return {
      devices: [...this.#devices.values()],
      addresses: list("addresses"),
      neighbours: list("neighbours"),
      forwarding: list("forwarding"),
      routes: list("routes"),
      tunnelPeers: list("tunnelPeers"),
      wireguardPeers: list("wireguardPeers"),
      hooks: list("hooks"),
      othersRoutes: [],
    };
  }

  *readSteps(): Steps<ActualState> {
    yield;
    return this.read();
  }

  apply(changes: readonly Change[]): FailedChange[] {
    this.#work.changes += changes.length;
    for (const change of changes) {
      if (change.type === "create-device") {
        const { kind, name, mac, mtu, ...traits } = change.device;
        this.#devices.set(name, { kind, name, mac, mtu, index: 10, up: true, traits });
      }
      if (change.type === "set-entry") this.#entries[change.list].set(keyOf(change), change.entry);
      if (change.type === "delete-entry") this.#entries[change.list].delete(keyOf(change));
    }
    return [];
  }

  onChange(): { close(): void } {
    return { close() {} };
  }

  async close(): Promise<void> {}
}
