/**
 * The primary's side of ../FAILOVER.md: until when its replicas may run, whether the gate is open, and which pairing to request.
 *
 * A request may be committed although its response is lost. The primary therefore keeps every state that the record may be in, and obeys
 * all of them until a request is accepted.
 */
import type { Pairing } from "../../../../spec/model/volumes.ts";

export const leaseTimings = {
  /** Between two requests for a grant. */
  renewal: 1000,
  grant: 4000,
  /** Outlasts the restart of an agent. */
  longGrant: 20_000,
  /** A promise lasts this much longer than its grant, for a late freeze and for clocks that differ in rate. */
  margin: 500,
  /** The primary goes alone when less than this is left of its grant. */
  reserve: 2000,
  /** The primary goes alone when the gate has waited this long for a round. */
  slowRound: 3000,
  /** It pairs only after a round that has taken less than this. */
  shortRound: 1000,
  /** A connection past the gate counts for this long after its proxy has last reported it. */
  bypass: 30_000,
  /** After this silence, the standby no longer vouches for the primary. */
  silence: 3000,
} as const;

export type Terms = Pick<Pairing, "standby" | "isPaired">;

/** What the next agent on this host needs to go on without the servers. */
export interface SavedLease {
  readonly turn: number;
  /** Empty while the state is unknown. The first is the last one that was accepted. */
  readonly possible: readonly Terms[];
}

const never = Number.NEGATIVE_INFINITY;

export class Lease {
  #turn: number;
  #possible: readonly Terms[];
  #grant = { standby: "", until: never };
  #confirmedUntil = never;

  constructor({ turn, possible }: SavedLease = { turn: 0, possible: [] }) {
    this.#turn = turn;
    this.#possible = possible;
  }

  get saved(): SavedLease {
    return { turn: this.#turn, possible: this.#possible };
  }

  get turn(): number {
    return this.#turn;
  }

  /** The host to ask for grants and rounds. */
  get standby(): string | null {
    return this.#possible[0]?.standby ?? null;
  }

  get confirmedUntil(): number {
    return this.#confirmedUntil;
  }

  get grantedUntil(): number {
    return this.#grant.standby === this.standby ? this.#grant.until : never;
  }

  get runsUntil(): number {
    const under = ({ standby, isPaired }: Terms): number =>
      Math.max(
        standby === this.#grant.standby ? this.#grant.until : never,
        isPaired ? never : this.#confirmedUntil,
      );
    return this.#possible.length > 0 ? Math.min(...this.#possible.map(under)) : never;
  }

  get mayBePaired(): boolean {
    return this.#possible.some(({ isPaired }) => isPaired);
  }

  /** The record says for certain that the standby may lack answered writes. */
  get isAlone(): boolean {
    return this.#possible.length > 0 && !this.mayBePaired;
  }

  /** Whether the record has these terms for certain. */
  has(terms: Terms): boolean {
    return this.#possible.length === 1 && isSame(this.#possible[0]!, terms);
  }

  /** `until` counts from the moment of asking. */
  granted(standby: string, until: number): void {
    if (standby === this.standby) this.#grant = { standby, until: Math.max(until, this.grantedUntil) };
  }

  /** The leader has promised not to declare this host gone before then. */
  confirmed(until: number): void {
    this.#confirmedUntil = Math.max(this.#confirmedUntil, until);
  }

  /** Call it before sending the request. */
  requests(terms: Terms): void {
    if (this.#possible.length > 0 && !this.#possible.some((each) => isSame(each, terms)))
      this.#possible = [...this.#possible, terms];
  }

  accepted({ turn, standby, isPaired }: Pairing): void {
    // The registry may have shown a revocation while this response was on its way.
    if (turn < this.#turn) return;
    this.#turn = turn;
    this.#possible = [{ standby, isPaired }];
  }

  /** The leader has another pairing than the request has named. The next request names that one. */
  rejected(present: Pairing | undefined): void {
    if (present) this.observed(present);
    this.#turn = present?.turn ?? 0;
  }

  /** The registry may lag, so only a revocation counts. */
  observed({ turn, revoked }: Pairing): void {
    if (!revoked || turn <= this.#turn) return;
    this.#turn = turn;
    this.#possible = [];
  }
}

function isSame(one: Terms, other: Terms): boolean {
  return one.standby === other.standby && one.isPaired === other.isPaired;
}

/** Each round that finds a change writes a megabyte or two on both hosts, so a flood of requests must not start them at will. */
export const roundRate = { burst: 120, perSecond: 2 } as const;

/** A token bucket, kept as the time at which it is full again. */
export class RoundBudget {
  #fullAt = never;

  waitMs(now: number): number {
    return Math.max(0, this.#fullAt - now - ((roundRate.burst - 1) * 1000) / roundRate.perSecond);
  }

  spend(now: number): void {
    this.#fullAt = Math.max(this.#fullAt, now) + 1000 / roundRate.perSecond;
  }
}
