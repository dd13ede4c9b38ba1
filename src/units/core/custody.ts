/**
 * Who may still have a unit: machines that report it, and one that it was taken from and that has not acted on that yet (its
 * release). As long as anybody may, no other machine gets it.
 */
import type { MachineTable } from "./machine-table.ts";
import { MultiMap } from "./multi-map.ts";
import type { Registry } from "./registry.ts";

export interface CustodyModules {
  readonly registry: Registry;
  readonly table: MachineTable;
  readonly isGone: (machine: string) => boolean;
}

export class Custody {
  readonly #modules: CustodyModules;
  /** Machines that are not gone and report a unit, by unit. */
  readonly #holders = new MultiMap<string>();
  readonly #releasesFrom = new MultiMap<string>();
  readonly #releaseOf = new Map<string, string>();

  constructor(modules: CustodyModules) {
    this.#modules = modules;
    for (const [machine, { units }] of modules.table.machines)
      for (const unit of units.keys()) this.#holders.add(unit, machine);
  }

  holdersOf(unit: string): Iterable<string> {
    return this.#holders.get(unit);
  }

  /** The machine's report spoke of the unit. */
  reported(unit: string, machine: string): void {
    if (this.#modules.table.machines.get(machine)?.units.has(unit)) this.#holders.add(unit, machine);
    else this.#holders.delete(unit, machine);
  }

  /** The machine is gone, and what it reported counts no more. Answers the units that it had. */
  forget(machine: string): string[] {
    const units = [...(this.#modules.table.machines.get(machine)?.units.keys() ?? [])];
    for (const unit of units) this.#holders.delete(unit, machine);
    return units;
  }

  /** Takes note of the release that the registry has of the unit, or has no more. Answers its machine. */
  noteRelease(unit: string): string | undefined {
    const old = this.#releaseOf.get(unit);
    const machine = this.#modules.registry.releases.get(unit)?.machine;
    if (old === machine) return machine;
    if (old !== undefined) this.#releasesFrom.delete(old, unit);
    if (machine === undefined) this.#releaseOf.delete(unit);
    else {
      this.#releaseOf.set(unit, machine);
      this.#releasesFrom.add(machine, unit);
    }
    return machine;
  }

  releasesFrom(machine: string): ReadonlySet<string> {
    return this.#releasesFrom.get(machine);
  }

  /** Why the unit may not go to a machine yet. */
  reasonToWait(unit: string, machine: string): string | undefined {
    for (const id of this.holdersOf(unit)) if (id !== machine) return `unit is still loaded on machine ${id}`;
    const release = this.#modules.registry.releases.get(unit);
    if (!release || release.machine === machine || this.settledBecause(unit) !== undefined) return undefined;
    return `machine ${release.machine} has not released the unit yet`;
  }

  /** Why the unit's release may be forgotten; undefined if it may not, or there is none. */
  settledBecause(unit: string): string | undefined {
    const { registry, table, isGone } = this.#modules;
    const release = registry.releases.get(unit);
    if (!release) return undefined;
    const { machine, revision } = release;
    if (isGone(machine)) return `machine ${machine} is gone`;
    const known = table.machines.get(machine);
    if (!known || known.report.revision < revision || known.units.has(unit)) return undefined;
    return `machine ${machine} released the unit`;
  }
}
