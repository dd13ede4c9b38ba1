/**
 * Who makes whom move: a unit moves those that it replaces, and those that follow it (MachineOf). Where that goes in a circle, the
 * units would chase each other for ever. fleet ignores `Replaces` of two units that name each other; here every
 * `Replaces` is ignored that is part of a circle, however long.
 */
import { globMatches } from "./glob.ts";
import type { Requirements } from "./requirements.ts";

/** Units that are looked at above one; beyond that it replaces nobody. Real chains are a handful long. */
const aboveMax = 64;

export class MoveGraph {
  readonly #replacers = new Map<string, readonly string[]>();
  readonly #peers = new Map<string, readonly string[]>();
  /** By replacer: the units whose move would move it; null if there are too many. */
  readonly #above = new Map<string, ReadonlySet<string> | null>();

  /** Whether that may change who replaces whom. */
  describe(unit: string, requirements: Requirements | null): boolean {
    const { replaces = [], peers = [] } = requirements ?? {};
    const concerned = [
      ...replaces,
      ...peers,
      ...(this.#replacers.get(unit) ?? []),
      ...(this.#peers.get(unit) ?? []),
    ];
    keep(this.#replacers, unit, replaces);
    keep(this.#peers, unit, peers);
    if (concerned.length === 0) return false;
    this.#above.clear();
    return this.#replacers.size > 0;
  }

  /** Whether `other` has to go from where `one` is. */
  replaces(one: string, other: string): boolean {
    if (!this.#names(one, other)) return false;
    const above = this.#aboveOf(one);
    return above !== null && !above.has(other);
  }

  #names(one: string, other: string): boolean {
    return this.#replacers.get(one)?.some((pattern) => globMatches(pattern, other)) === true;
  }

  #aboveOf(unit: string): ReadonlySet<string> | null {
    const known = this.#above.get(unit);
    if (known !== undefined) return known;
    const above = this.#searchAbove(unit);
    this.#above.set(unit, above);
    return above;
  }

  #searchAbove(unit: string): ReadonlySet<string> | null {
    const above = new Set<string>();
    const pending = [unit];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const movers = [...(this.#peers.get(next) ?? [])];
      for (const name of this.#replacers.keys())
        if (name !== next && this.#names(name, next)) movers.push(name);
      for (const mover of movers) {
        if (above.has(mover)) continue;
        if (above.size === aboveMax) return null;
        above.add(mover);
        pending.push(mover);
      }
    }
    return above;
  }
}

function keep(lists: Map<string, readonly string[]>, unit: string, list: readonly string[]): void {
  if (list.length > 0) lists.set(unit, list);
  else lists.delete(unit);
}
