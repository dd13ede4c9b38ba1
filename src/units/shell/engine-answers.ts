/** What the engine on this agent knows of machines and units, for those who ask. */
import type { Clock } from "../../base/ports.ts";
import { type Steps, sortSteps } from "../../base/steps.ts";
import { runSliced } from "../../base/time-slice.ts";
import type { Engine } from "../core/engine.ts";
import type { UnitExplanation } from "../core/explain.ts";
import type { MachineTable } from "../core/machine-table.ts";
import { presumedStates } from "../core/presumed.ts";
import type { Registry } from "../core/registry.ts";
import type { MachineView, UnitFacts, UnitStateView } from "../core/service.ts";

const sliceMs = 4;

export interface EngineAnswersModules {
  readonly engine: Engine;
  readonly table: MachineTable;
  readonly registry: Registry;
  readonly clock: Clock;
  /** The revision at which the engine began: what was asked of silent machines since, they have not reported as done. */
  readonly since: number;
}

export class EngineAnswers {
  readonly #modules: EngineAnswersModules;

  constructor(modules: EngineAnswersModules) {
    this.#modules = modules;
  }

  /** Machines that are not gone, in id order. */
  machines(): readonly MachineView[] {
    const { table, registry, clock } = this.#modules;
    const now = clock.now();
    return [...table.machines.values()]
      .filter(({ report }) => table.conditionOf(report.machine.id, now) !== "gone")
      .map(({ report, receivedAt }) => ({
        ...report.machine,
        metadata: registry.metadataOf(report.machine),
        condition: table.conditionOf(report.machine.id, now),
        lastReportMs: Math.round(now - receivedAt),
      }))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /** Machines that are gone without having left. */
  lostMachines(): MachineView[] {
    const now = this.#modules.clock.now();
    return this.#modules.table.lost(now).map(({ machine, receivedAt }) => ({
      ...machine,
      condition: "gone",
      lastReportMs: Math.round(now - receivedAt),
    }));
  }

  /** States of all units, by name, then machine. */
  states(): Promise<readonly UnitStateView[]> {
    return runSliced(this.#stateSteps(), sliceMs, this.#modules.clock);
  }

  *#stateSteps(): Steps<UnitStateView[]> {
    const { table, registry } = this.#modules;
    const states: UnitStateView[] = [];
    const presumed = new Map<string, UnitStateView[]>();
    for (const { id } of this.machines()) {
      for (const unit of table.machines.get(id)?.units.keys() ?? []) states.push(this.#stateAt(id, unit));
      yield;
    }
    const unheard = [...registry.machinesWithUnits].filter((id) => this.#isUnheard(id));
    for (const names of [...unheard.map((id) => registry.assignedTo(id)), registry.releases]) {
      for (const name of names.keys()) presumed.set(name, this.#presumedOf(name));
      yield;
    }
    for (const some of presumed.values()) states.push(...some);
    const order = (one: string, other: string): number => (one < other ? -1 : one > other ? 1 : 0);
    return yield* sortSteps(
      states,
      (one, other) => order(one.name, other.name) || order(one.machineId, other.machineId),
    );
  }

  /** States of some units, each by machine. */
  factsOf(names: readonly string[]): UnitFacts {
    return { states: names.flatMap((name) => this.#statesOf(name)) };
  }

  /** See Engine.explain. */
  explain(name: string): UnitExplanation | null {
    return this.#modules.engine.explain(name);
  }

  #statesOf(name: string): UnitStateView[] {
    const states = [...this.#modules.engine.holdersOf(name)].sort().map((id) => this.#stateAt(id, name));
    return [...states, ...this.#presumedOf(name)];
  }

  /** Of a unit that was launched anew, what runs does not count before its machine has heard of that: it is the former start's. */
  #stateAt(machineId: string, name: string): UnitStateView {
    const { table, registry } = this.#modules;
    const { report, units } = table.machines.get(machineId)!;
    const unit = units.get(name)!;
    // An agent that has just started reports what it has found, before it has read the registry.
    const isFormer = report.revision > 0 && (registry.units.get(name)?.order ?? 0) > report.revision;
    const launched = unit.launched && !(isFormer && registry.units.get(name)?.desired === "launched");
    return { ...unit, launched, machineId };
  }

  #presumedOf(name: string): UnitStateView[] {
    const { registry, since } = this.#modules;
    return presumedStates(registry, name, since).filter(({ machineId }) => this.#isUnheard(machineId));
  }

  /** Whether the machine may hold units, though it has not reported to this engine. */
  #isUnheard(machine: string): boolean {
    const { table, clock } = this.#modules;
    return !table.machines.has(machine) && table.conditionOf(machine, clock.now()) !== "gone";
  }
}
