/**
 * What must hold between all servers whenever one has come to rest (Raft paper figure 3): one leader per term, log matching,
 * leader completeness, committed entries for good, equal states at equal indexes. Terms, indexes and hashes are compared
 * across all members and all their lives.
 */
import type { Index, MemberId, Term } from "../../../src/base/ids.ts";
import { hex } from "../../../src/base/ids.ts";
import type { Entry } from "../../../src/store/raft/entry.ts";
import type { Raft } from "../../../src/store/raft/raft.ts";
import { type Footprint, footprint, regressions, violations } from "../../support/raft-invariants.ts";
import { Violation } from "../checks.ts";

/** What was seen of one life of a member. */
interface Seen {
  readonly footprint: Footprint;
  readonly lastTerm: Term;
}

/** Steps between two walks over a member's whole log. */
const walkEvery = 256;

export class ClusterChecks {
  readonly #seen = new WeakMap<Raft, Seen>();
  readonly #leaders = new Map<Term, MemberId>();
  /** By index: term, and hash of the entry with its predecessor's term. One entry of a term at an index, for ever. */
  readonly #entries = new Map<number, Map<Term, number>>();
  /** By index: the term of the committed entry, and the term in which the first to know committed it. */
  readonly #committed = new Map<number, { readonly term: Term; readonly inTerm: Term }>();
  readonly #states = new Map<Index, number>();
  #committedTo = 0;
  #count = 0;

  /** The member has come to rest. Throws Violation. */
  rested(raft: Raft): void {
    const before = this.#seen.get(raft);
    const now = footprint(raft);
    const { lastTerm } = raft.log;
    if (before && same(before.footprint, now) && before.lastTerm === lastTerm) return;
    this.#count++;
    if (before) {
      const wrong = regressions(before.footprint, now);
      // A candidate between two looks is not seen.
      const real = wrong.filter((sentence) => sentence !== "a leader must have been a candidate");
      if (real.length > 0) throw new Violation(`${hex(raft.id)}: ${real.join("; ")}`);
    }
    if (this.#count % walkEvery === 0) {
      const wrong = violations(raft);
      if (wrong.length > 0) throw new Violation(`${hex(raft.id)}: ${wrong.join("; ")}`);
    }
    this.#appended(raft, before);
    this.#commits(raft, before?.footprint.commit ?? 0);
    if (raft.role === "leader" && before?.footprint.role !== "leader") this.#elected(raft);
    else if (raft.role === "leader" && before?.footprint.term !== raft.term) this.#elected(raft);
    this.#seen.set(raft, { footprint: now, lastTerm });
  }

  /** A state machine stands at `index` with this hash. Throws Violation. */
  stands(who: string, index: Index, chain: number): void {
    const known = this.#states.get(index);
    if (known === undefined) this.#states.set(index, chain);
    else if (known !== chain) throw new Violation(`the state of ${who} differs at index ${index}`);
  }

  /** The hash of the state at an index at which some member stood. */
  stateAt(index: Index): number {
    const known = this.#states.get(index);
    if (known === undefined) throw new Violation(`no member stood at index ${index}, but its snapshot came`);
    return known;
  }

  #elected(raft: Raft): void {
    const other = this.#leaders.get(raft.term);
    if (other !== undefined && other !== raft.id)
      throw new Violation(`two leaders in term ${raft.term}: ${hex(other)} and ${hex(raft.id)}`);
    this.#leaders.set(raft.term, raft.id);
    for (let index = raft.log.firstIndex as number; index <= this.#committedTo; index++) {
      const known = this.#committed.get(index);
      if (known && known.inTerm < raft.term && raft.log.termAt(index as Index) !== known.term)
        throw new Violation(
          `leader ${hex(raft.id)} of term ${raft.term} lacks committed ${index}@${known.term}`,
        );
    }
  }

  /** All that is new since the last look; after a truncation, all that is not committed. */
  #appended(raft: Raft, before: Seen | undefined): void {
    const { log } = raft;
    const grown = before && log.termAt(before.footprint.lastIndex) === before.lastTerm;
    const from = grown ? before.footprint.lastIndex : (before?.footprint.commit ?? 0);
    const first = Math.max(from + 1, log.firstIndex) as Index;
    if (first > log.lastIndex) return;
    let termBefore = log.termAt((first - 1) as Index);
    for (const entry of log.range(first, log.lastIndex)) {
      const hash = hashOf(entry, termBefore);
      let terms = this.#entries.get(entry.index);
      if (!terms) {
        terms = new Map();
        this.#entries.set(entry.index, terms);
      }
      const known = terms.get(entry.term);
      if (known !== undefined && known !== hash)
        throw new Violation(`two entries ${entry.index}@${entry.term}, one at ${hex(raft.id)}`);
      terms.set(entry.term, hash);
      termBefore = entry.term;
    }
  }

  #commits(raft: Raft, from: number): void {
    for (let index = Math.max(from + 1, raft.log.firstIndex); index <= raft.commit; index++) {
      const term = raft.log.termAt(index as Index)!;
      const known = this.#committed.get(index);
      if (!known) this.#committed.set(index, { term, inTerm: raft.term });
      else if (known.term !== term)
        throw new Violation(`${hex(raft.id)} commits ${index}@${term}, others ${index}@${known.term}`);
    }
    this.#committedTo = Math.max(this.#committedTo, raft.commit);
  }
}

function same(left: Footprint, right: Footprint): boolean {
  return (
    left.term === right.term &&
    left.commit === right.commit &&
    left.lastIndex === right.lastIndex &&
    left.role === right.role &&
    left.vote === right.vote
  );
}

function hashOf(entry: Entry, termBefore: Term | null): number {
  let hash = Math.imul((termBefore ?? -1) ^ entry.type.length, 0x85ebca6b);
  const { data } = entry;
  for (let at = 0; at < data.length; at++) hash = Math.imul(hash ^ data[at]!, 0x01000193);
  return (hash ^ (hash >>> 15)) >>> 0;
}
