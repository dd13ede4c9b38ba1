/** Who names whom: the dependencies of all units that are loaded on this host, in both directions. */
import type { Dependencies } from "../directives/unit-settings.ts";

export type Relation = keyof Dependencies;

const none: readonly string[] = [];

export class Relations {
  readonly #forward = new Map<string, Dependencies>();
  /** By relation, then by the name that is given: the units that give it. */
  readonly #backward = new Map<Relation, Map<string, Set<string>>>();

  /** Null: the unit is gone. */
  set(unit: string, dependencies: Dependencies | null): void {
    this.#each(unit, (givers) => givers.delete(unit));
    if (dependencies) this.#forward.set(unit, dependencies);
    else this.#forward.delete(unit);
    this.#each(unit, (givers) => givers.add(unit));
  }

  /** Whom this unit names. */
  of(unit: string, relation: Relation): readonly string[] {
    return this.#forward.get(unit)?.[relation] ?? none;
  }

  /** Who names this unit. */
  to(unit: string, relation: Relation): readonly string[] {
    const givers = this.#backward.get(relation)?.get(unit);
    return givers ? [...givers] : none;
  }

  /** `one` says After=other, or `other` says Before=one. */
  isAfter(one: string, other: string): boolean {
    return this.of(one, "after").includes(other) || this.of(other, "before").includes(one);
  }

  #each(unit: string, act: (givers: Set<string>) => void): void {
    for (const [relation, names] of Object.entries(this.#forward.get(unit) ?? {})) {
      const byName = this.#backward.get(relation as Relation) ?? new Map<string, Set<string>>();
      this.#backward.set(relation as Relation, byName);
      for (const name of names) {
        const givers = byName.get(name) ?? new Set();
        act(givers);
        if (givers.size > 0) byName.set(name, givers);
        else byName.delete(name);
      }
    }
  }
}
