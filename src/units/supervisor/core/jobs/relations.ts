/** Who names whom: the dependencies of all units that are loaded on this host, in both directions. */
import { MultiMap } from "../../../core/multi-map.ts";
import type { Dependencies } from "../directives/unit-settings.ts";

export type Relation = keyof Dependencies;

const none: readonly string[] = [];

export class Relations {
  readonly #forward = new Map<string, Dependencies>();
  /** By `RELATION NAME`: the units that give that name. */
  readonly #backward = new MultiMap<string>();

  /** Null: the unit is gone. */
  set(unit: string, dependencies: Dependencies | null): void {
    for (const key of this.#keysOf(unit)) this.#backward.delete(key, unit);
    if (dependencies) this.#forward.set(unit, dependencies);
    else this.#forward.delete(unit);
    for (const key of this.#keysOf(unit)) this.#backward.add(key, unit);
  }

  /** Whom this unit names. */
  of(unit: string, relation: Relation): readonly string[] {
    return this.#forward.get(unit)?.[relation] ?? none;
  }

  /** Who names this unit. */
  to(unit: string, relation: Relation): readonly string[] {
    return [...this.#backward.get(`${relation} ${unit}`)];
  }

  /** `one` says After=other, or `other` says Before=one. */
  isAfter(one: string, other: string): boolean {
    return this.of(one, "after").includes(other) || this.of(other, "before").includes(one);
  }

  #keysOf(unit: string): string[] {
    const dependencies: [string, readonly string[]][] = Object.entries(this.#forward.get(unit) ?? {});
    return dependencies.flatMap(([relation, names]) => names.map((name) => `${relation} ${name}`));
  }
}
