/** What tells the entries of a kernel's tables apart: one set of rules for each list. */
import type { EntryList, KernelEntries, ListedEntry } from "./kernel-state.ts";

interface Rules<Entry> {
  /** What the kernel has at most one entry for. */
  key(entry: Entry): string;
  /** All that an entry says: equal text is an equal entry. */
  text(entry: Entry): string;
  /** Whether setting an entry takes the place of another with its key. If not, the wrong one is deleted first. */
  readonly overwrites: boolean;
}

const rules: { readonly [List in EntryList]: Rules<KernelEntries[List][number]> } = {
  addresses: {
    key: ({ device, prefix }) => `${device} ${prefix}`,
    text: ({ device, prefix }) => `${device} ${prefix}`,
    overwrites: false,
  },
  neighbours: {
    key: ({ device, address }) => `${device} ${address}`,
    text: ({ device, address, mac }) => `${device} ${address} ${mac}`,
    overwrites: true,
  },
  forwarding: {
    key: ({ device, mac }) => `${device} ${mac}`,
    text: ({ device, mac, destination }) => `${device} ${mac} ${destination}`,
    // One MAC may have got several destinations by hand.
    overwrites: false,
  },
  tunnelPeers: {
    key: ({ device, subnet }) => `${device} ${subnet}`,
    text: ({ device, subnet, address }) => `${device} ${subnet} ${address}`,
    overwrites: true,
  },
  wireguardPeers: {
    key: ({ device, publicKey }) => `${device} ${publicKey}`,
    text: ({ device, publicKey, presharedKey, address, port, keepalive, subnets }) =>
      `${device} ${publicKey} ${presharedKey} ${address} ${port} ${keepalive} ${subnets.toSorted()}`,
    overwrites: true,
  },
  routes: {
    key: ({ destination }) => destination,
    text: ({ kind, destination, device, gateway, onlink }) =>
      `${kind} ${destination} ${device} ${gateway} ${onlink}`,
    overwrites: false,
  },
  hooks: {
    key: ({ subnet }) => subnet,
    text: (hook) => JSON.stringify(hook),
    overwrites: false,
  },
};

/** The order in which entries are set; they are deleted in the opposite one. */
export const entryLists = Object.keys(rules) as readonly EntryList[];

/** The rules of one list, for code that treats all lists alike. */
export function rulesOf(list: EntryList): Rules<unknown> {
  return rules[list] as Rules<unknown>;
}

/** The entry's key among those of all lists. */
export function keyOf({ list, entry }: ListedEntry): string {
  return `${list} ${rulesOf(list).key(entry)}`;
}

export function isSameEntry(left: ListedEntry, right: ListedEntry): boolean {
  return (
    left.list === right.list && rulesOf(left.list).text(left.entry) === rulesOf(left.list).text(right.entry)
  );
}

/** All entries in the order of their lists. */
export function listEntries(entries: KernelEntries): ListedEntry[] {
  return entryLists.flatMap((list) => entries[list].map((entry) => ({ list, entry }) as ListedEntry));
}
