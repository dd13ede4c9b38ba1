/**
 * Which peers a host checks, and when a link counts as failing. It counts rounds and not time, so a host that gets no CPU suspects no peer.
 *
 *     unwatched ── a ping is lost ─► watched ── six of seven rounds lose packets ─► failing
 *         ▲                             │                                             │
 *         └─────────────────────────────┴──── two rounds in a row lose nothing ───────┘
 */
import { type HostChecks, type LinkFault, linksMax } from "../../../../units/core/host-checks.ts";

/** One check of a watched link. */
export interface LinkRound {
  /** Null if no packet was lost. */
  readonly fault: LinkFault | null;
  /** The share of full-size packets without a response. */
  readonly loss: number;
}

/** What became of one kind of probe in a round. */
export interface ProbeResult {
  /** Of the full-size packets. */
  readonly loss: number;
  readonly passesSmall: boolean;
}

/**
 * A firewall that drops or limits one kind of probe harms no replica, so only the kinds with a response count, and a second one must
 * confirm a loss. `isReached`: a single packet of yet another kind has crossed the overlay.
 */
export function judgeRound(
  results: readonly ProbeResult[],
  { isReached, isHostUp }: { readonly isReached: boolean; readonly isHostUp: boolean },
): LinkRound {
  const clean = { fault: null, loss: 0 };
  const [first, second] = results.filter(({ loss, passesSmall }) => loss < 1 || passesSmall);
  if (!first) return isReached ? clean : { fault: isHostUp ? "blocked" : "down", loss: 1 };
  if (first.loss === 1) return { fault: "mtu", loss: 1 };
  return first.loss === 0 || second?.loss === 0 ? clean : { fault: "loss", loss: first.loss };
}

const rounds = { kept: 7, failing: 6, clean: 2, lost: 3 } as const;
/** TCP copes with less, and an eviction would cost more than it gains. */
const lossMin = 0.15;

/**
 * The two neighbours in the ring of all hosts, and a partner that changes with each `turn`. Each of them chooses this host too, so both
 * ends of a link measure it, and every link has its turn.
 */
export function peersToCheck(
  self: string,
  peers: readonly string[],
  turn: number,
): { readonly neighbours: readonly string[]; readonly partner: string | undefined } {
  const ring = [...new Set([self, ...peers])].sort();
  const own = ring.indexOf(self);
  const at = (index: number): string => ring.at(index % ring.length)!;
  const partner = at(turn - own);
  return {
    neighbours: [...new Set([at(own - 1), at(own + 1)])].filter((peer) => peer !== self),
    partner: partner === self ? undefined : partner,
  };
}

export class LinkWatch {
  readonly #rounds = new Map<string, LinkRound[]>();

  get watched(): string[] {
    return [...this.#rounds.keys()];
  }

  watch(peer: string): void {
    if (!this.#rounds.has(peer) && this.#rounds.size < linksMax) this.#rounds.set(peer, []);
  }

  keepOnly(peers: readonly string[]): void {
    for (const peer of this.#rounds.keys()) if (!peers.includes(peer)) this.#rounds.delete(peer);
  }

  record(peer: string, round: LinkRound): void {
    const recent = [...(this.#rounds.get(peer) ?? []), round].slice(-rounds.kept);
    const clean = recent.slice(-rounds.clean).filter(({ fault }) => fault === null);
    if (clean.length === rounds.clean) this.#rounds.delete(peer);
    else this.#rounds.set(peer, recent);
  }

  /** Under heavy random loss, a single round may lose all of its pings too. */
  losesAll(peer: string): boolean {
    const recent = this.#rounds.get(peer)?.slice(-rounds.lost) ?? [];
    return recent.filter(({ fault, loss }) => loss === 1 && fault !== "loss").length === rounds.lost;
  }

  /** False while the last check of a watched peer has lost too many packets. */
  answers(peer: string): boolean {
    return (this.#rounds.get(peer)?.at(-1)?.loss ?? 0) < lossMin;
  }

  get failing(): HostChecks["links"] {
    return [...this.#rounds].flatMap(([peer, recent]) => {
      const faults = recent.flatMap(({ fault }) => fault ?? []);
      const loss = recent.reduce((sum, round) => sum + round.loss, 0) / recent.length;
      return faults.length >= rounds.failing && loss >= lossMin ? { peer, fault: mostFrequent(faults) } : [];
    });
  }
}

export function mostFrequent<Item>(items: readonly Item[]): Item {
  return [...Map.groupBy(items, (item) => item)].sort(([, a], [, b]) => b.length - a.length)[0]![0];
}
