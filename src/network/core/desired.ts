/**
 * What a backend desires, kept up to date one lease at a time: a change of one costs the same however many there are. Entries that two
 * leases claim (one MAC, one subnet) go to the first by name; when it gives up, the next has them.
 *
 *     change("10.5.2.0-24", lease)  ->  set neighbour, set forwarding, set route
 *     change("10.5.2.0-24", null)   ->  delete the three
 */
import type { Steps } from "../../base/steps.ts";
import type { BackendSelf } from "./backends/backend.ts";
import { type BackendConfig, backendOf } from "./backends/table.ts";
import { entryLists, isSameEntry, keyOf, listEntries, rulesOf } from "./entries.ts";
import type { Change, EntryNews, KernelEntries, KernelState, ListedEntry } from "./kernel-state.ts";
import type { SubnetLease } from "./lease.ts";

interface Claim {
  /** Name of a lease; empty for what this host has without any. */
  readonly owner: string;
  readonly item: ListedEntry;
}

/** Leases taken in between two pauses. */
const leasesPerStep = 20;

export class Desired {
  readonly #config: BackendConfig;
  readonly #self: BackendSelf;
  /** Without any lease of others. */
  readonly #base: KernelState;
  readonly #claims = new Map<string, readonly Claim[]>();
  readonly #owned = new Map<string, readonly ListedEntry[]>();
  readonly #problems = new Map<string, readonly string[]>();

  constructor(config: BackendConfig, self: BackendSelf) {
    this.#config = config;
    this.#self = self;
    this.#base = backendOf(config).desired(config, self, []);
    this.#own("", listEntries(this.#base));
  }

  /** Takes all leases. */
  *fill(leases: readonly SubnetLease[]): Steps<void> {
    for (const [at, lease] of leases.entries()) {
      this.change(lease.name, lease);
      if (at % leasesPerStep === leasesPerStep - 1) yield;
    }
  }

  /** The whole of it. */
  get state(): KernelState {
    const lists = Object.fromEntries(entryLists.map((list) => [list, [] as unknown[]]));
    for (const [holder] of this.#claims.values())
      if (holder) lists[holder.item.list]!.push(holder.item.entry);
    return { ...this.#base, ...(lists as unknown as KernelEntries), problems: this.problems };
  }

  get problems(): string[] {
    return [...this.#base.problems, ...[...this.#problems.values()].flat()];
  }

  /** The lease says something else now, or is gone. Returns what that changes. */
  change(name: string, lease: SubnetLease | null): Change[] {
    const share = lease && backendOf(this.#config).desired(this.#config, this.#self, [lease]);
    if (share && share.problems.length > 0) this.#problems.set(name, share.problems);
    else this.#problems.delete(name);
    const next = share ? listEntries(share).filter((item) => !this.#isOfBase(item)) : [];
    const former = this.#owned.get(name) ?? [];
    const before = new Map([...former, ...next].map((item) => [keyOf(item), this.#holder(keyOf(item))]));
    this.#disown(name, former);
    this.#own(name, next);
    const reason = lease ? `lease ${name}` : `lease ${name} removed`;
    const changes = [...before].map(([key, old]) => replacement(old, this.#holder(key), reason));
    return [
      ...changes.toReversed().flatMap(({ deletion }) => deletion),
      ...changes.flatMap(({ addition }) => addition),
    ];
  }

  /** What to do about an entry that somebody changed. Nothing if it is as desired, or of somebody else and in nobody's way. */
  answer({ present, ours, ...found }: EntryNews): Change[] {
    const wanted = this.#holder(keyOf(found));
    if (present && wanted && isSameEntry(wanted, found)) return [];
    const { deletion, addition } = replacement(present && ours ? found : null, wanted, "changed externally");
    return [...deletion, ...addition];
  }

  #holder(key: string): ListedEntry | null {
    return this.#claims.get(key)?.[0]?.item ?? null;
  }

  #isOfBase(item: ListedEntry): boolean {
    return this.#claims.get(keyOf(item))?.[0]?.owner === "";
  }

  #own(owner: string, items: readonly ListedEntry[]): void {
    if (items.length > 0) this.#owned.set(owner, items);
    for (const item of items) {
      const others = this.#claims.get(keyOf(item)) ?? [];
      const claims = [...others, { owner, item }].sort((left, right) => (left.owner < right.owner ? -1 : 1));
      this.#claims.set(keyOf(item), claims);
    }
  }

  #disown(owner: string, items: readonly ListedEntry[]): void {
    this.#owned.delete(owner);
    for (const item of items) {
      const left = (this.#claims.get(keyOf(item)) ?? []).filter((claim) => claim.owner !== owner);
      if (left.length > 0) this.#claims.set(keyOf(item), left);
      else this.#claims.delete(keyOf(item));
    }
  }
}

/** From one holder of a key to the next. */
function replacement(
  old: ListedEntry | null,
  next: ListedEntry | null,
  reason: string,
): { deletion: Change[]; addition: Change[] } {
  if (old && next && isSameEntry(old, next)) return { deletion: [], addition: [] };
  const isOverwritten = next !== null && rulesOf(next.list).overwrites;
  return {
    deletion: old && !isOverwritten ? [{ type: "delete-entry", ...old, reason }] : [],
    addition: next ? [{ type: "set-entry", ...next, reason }] : [],
  };
}
