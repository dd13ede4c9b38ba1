/**
 * The engine: from the registry and what the machines report to decisions, each with its reason (fleet.md 6). It runs on the
 * leader only and writes nothing; units/core/registry-writes turns decisions into transactions.
 *
 * It is told what changed, notes the units which that may concern, and looks at those alone, always in the same order: first
 * assigned units that have to leave, then units that need a machine, then releases that are settled; each by name. So what
 * it decides is what somebody would decide who looked at everything after every decision, and cheap.
 *
 * That no unit runs twice that must not rests on this file and three promises of others:
 * 1. A machine's fence stops its units with `Lost=stop` before the engine calls it gone (units/core/report, driver).
 * 2. A machine that was gone is confirmed again only when it has acted on everything that was taken from it (units/shell/engine-loop).
 * 3. Taking a unit from a machine that is not gone leaves a release, in one transaction (units/core/registry-writes).
 * Here: a unit with a release is placed on another machine only when the one that had it has acted on the release and
 * no longer reports the unit, or is gone; and never while any other machine that is not gone reports it.
 */

import type { Instant } from "../../base/ids.ts";
import { ChangeQueue } from "./change-queue.ts";
import { Custody } from "./custody.ts";
import { type MachineVerdict, reasonOf, type UnitExplanation, unavailability } from "./explain.ts";
import { heldBy, heldPrefix } from "./held-reservations.ts";
import { hostStatesKey } from "./host-record.ts";
import { mayTakeReplicas } from "./host-state.ts";
import type { MachineTable, ReportChange } from "./machine-table.ts";
import { NameQueue } from "./name-queue.ts";
import { OutageLimits } from "./outage.ts";
import {
  byLoad,
  inConflict,
  isDrained,
  isOpen,
  keeps,
  type PlacedMachine,
  type PlacedUnit,
  Placement,
} from "./placement.ts";
import type { Registry, RegistryDelta, Unit } from "./registry.ts";
import { type Trial, type TrialResult, tryPlacing } from "./trial.ts";

interface About {
  readonly unit: string;
  readonly machine: string;
  readonly reason: string;
}

export type Decision =
  /** `settles`: it has a release, which is forgotten with this. */
  | (About & { readonly type: "assign"; readonly settles: boolean })
  /** From a machine that is gone, in one step; if none could take the unit, it stays assigned, and runs again if that returns. */
  | (About & { readonly type: "move"; readonly from: string; readonly settles: boolean })
  | (About & { readonly type: "unassign" })
  /** The machine let go of a unit that was taken from it: the release may be forgotten. */
  | (About & { readonly type: "settle" });

export interface EngineModules {
  readonly registry: Registry;
  readonly table: MachineTable;
}

/** How many units one step may look at to wake some of them; more is spread over several. */
const wakesPerStep = 64;

export class Engine {
  readonly #registry: Registry;
  readonly #table: MachineTable;
  readonly #placement = new Placement();
  /** What changed and was not looked at yet. */
  readonly #changedUnits = new ChangeQueue();
  readonly #changedMachines = new ChangeQueue();
  /** Machines that may run other global units than they did. */
  readonly #staleGlobals = new ChangeQueue();
  /** Units to be woken; null for each that was looked at and is not concerned. */
  readonly #wakes: Iterator<PlacedUnit | null>[] = [];
  readonly #reviews = new NameQueue();
  readonly #searches = new NameQueue();
  readonly #settlements = new NameQueue();
  /** Units that looked for a machine, or for a better one, and found none. */
  readonly #seekers = new Set<PlacedUnit>();
  /** The names of the seekers that only the limits of an outage keep from a machine. */
  readonly #delayed = new Set<string>();
  readonly #limits: OutageLimits;
  readonly #custody: Custody;

  constructor({ registry, table }: EngineModules) {
    this.#registry = registry;
    this.#table = table;
    for (const unit of [...registry.units.keys(), ...registry.releases.keys()]) this.#changedUnits.add(unit);
    for (const machine of table.machines.keys()) this.#changedMachines.add(machine);
    const isGone = (machine: string): boolean => this.#placement.machine(machine).condition === "gone";
    this.#custody = new Custody({ registry, table, isGone });
    this.#limits = new OutageLimits({ registry, table, placement: this.#placement });
    this.#takeHeld(registry.records.keys());
  }

  // --- What happens ---

  registryChanged(delta: RegistryDelta): void {
    for (const unit of delta.units) this.#changedUnits.add(unit);
    this.#takeHeld(delta.records);
    for (const machine of delta.metadata) this.#changedMachines.add(machine);
    if (delta.everywhere || delta.records.has(hostStatesKey))
      for (const machine of this.#placement.machines.keys()) this.#changedMachines.add(machine);
  }

  /** The table has taken a report. */
  reported(machine: string, change: ReportChange): void {
    if (change.machine) this.#changedMachines.add(machine);
    for (const unit of change.units) {
      this.#custody.reported(unit, machine);
      this.#wakeByName(unit);
    }
    if (change.revision) for (const unit of this.#custody.releasesFrom(machine)) this.#wakeByName(unit);
  }

  /** Time has passed: machines may have fallen silent. Returns those whose condition has changed. */
  timePassed(now: Instant): string[] {
    const changed: string[] = [];
    for (const machine of this.#placement.machines.values()) {
      const condition = this.#table.conditionOf(machine.id, now);
      if (condition === "gone" && machine.condition === "gone") this.#forgetIfUnused(machine);
      if (condition === machine.condition) continue;
      this.#changedMachines.add(machine.id);
      changed.push(machine.id);
    }
    return changed;
  }

  /** The replicas that wait for `startRound`, because many machines are silent. */
  get delayed(): ReadonlySet<string> {
    return this.#delayed;
  }

  /** Call it every `outageRoundMs` while replicas are delayed. */
  startRound(now: Instant): void {
    this.#limits.startRound(now);
    for (const name of this.#delayed) this.#searches.add(name);
  }

  /** A decision was written, or could not be; the registry shows which. */
  written({ unit }: Decision): void {
    const placed = this.#placement.units.get(unit);
    if (placed) placed.pending = false;
    this.#changedUnits.add(unit);
  }

  // --- Decisions ---

  /** Whether a step would find something to do; `placing`: units may be given a machine. */
  hasWork(placing: boolean): boolean {
    const changed = this.#changedUnits.size + this.#changedMachines.size + this.#staleGlobals.size;
    return (
      changed + this.#wakes.length + this.#reviews.size + this.#settlements.size > 0 ||
      (placing && this.#searches.size > 0)
    );
  }

  /** Does one small thing, if there is one: takes note of a change, or looks at one unit, which may lead to a decision. */
  step(now: Instant, placing = true): Decision | undefined {
    const machine = this.#changedMachines.take();
    if (machine !== undefined) return this.#takeMachine(machine, now);
    const name = this.#changedUnits.take();
    if (name !== undefined) return this.#takeUnit(name, now);
    const stale = this.#staleGlobals.take();
    if (stale !== undefined) return this.#refreshGlobals(this.#placement.machines.get(stale));
    if (this.#wakes.length > 0) return this.#wakeSome(this.#wakes[0]!);
    const look = (
      queue: NameQueue,
      judge: (unit: PlacedUnit) => Decision | undefined,
    ): Decision | undefined => {
      const unit = this.#placement.units.get(queue.take()!);
      return unit && !unit.pending ? judge(unit) : undefined;
    };
    if (this.#reviews.size > 0) return look(this.#reviews, (unit) => this.#review(unit));
    if (placing && this.#searches.size > 0) return look(this.#searches, (unit) => this.#search(unit));
    if (this.#settlements.size > 0) return look(this.#settlements, (unit) => this.#settle(unit));
    return undefined;
  }

  /** Whether an assigned unit may stay where it is. */
  #review(unit: PlacedUnit): Decision | undefined {
    const machine = unit.at;
    if (!machine || !unit.unit) return undefined;
    if (unit.unit.desired === "inactive") return this.#unassign(unit, machine, "desired state is inactive");
    if (machine.condition === "gone") {
      if (this.#registry.lostOf(unit.unit) !== "wait") this.#searches.add(unit.name);
      return undefined;
    }
    // A machine that has not reported to this engine yet gets the time to do so.
    if (machine.metadata === null) return undefined;
    const obstacle = this.#placement.obstacle(unit, machine);
    if (obstacle !== undefined) return this.#unassign(unit, machine, obstacle);
    // The service controller replaces a replica before it stops it.
    if (!machine.draining || unit.unit.requirements.replica) return undefined;
    if (this.#placement.find(unit, (other) => other !== machine))
      return this.#unassign(unit, machine, `machine ${machine.id} is draining`);
    this.#seekers.add(unit);
    return undefined;
  }

  /** Finds a machine for a unit that has none, or has lost it. */
  #search(unit: PlacedUnit): Decision | undefined {
    this.#delayed.delete(unit.name);
    if (!isWanted(unit) || (unit.at && unit.at.condition !== "gone")) return undefined;
    const from = unit.at;
    if (from && this.#registry.lostOf(unit.unit!) === "wait") return undefined;
    if (unit.unit!.requirements.replica?.once && unit.unit!.desired === "launched") return undefined;
    // Its replacement already runs, and the service controller removes one of the two.
    if (this.#placement.hasSpare(unit.name)) return undefined;
    const isFree = ({ id }: PlacedMachine): boolean => !this.#custody.reasonToWait(unit.name, id);
    let machine = this.#placement.find(unit, isFree);
    if (machine && this.#limits.obstacle(unit, machine)) {
      machine = this.#placement.find(unit, (other) => isFree(other) && !this.#limits.obstacle(unit, other));
      if (!machine) this.#delayed.add(unit.name);
    }
    if (!machine) {
      this.#seekers.add(unit);
      return undefined;
    }
    const least = `least loaded eligible machine (${machine.units.size} units)`;
    const about = { unit: unit.name, machine: machine.id, settles: this.#registry.releases.has(unit.name) };
    if (from) {
      this.#takeFrom(unit, from);
      this.#limits.moved(unit, machine);
    }
    this.#giveTo(unit, machine);
    const reason = from ? `machine ${from.id} is gone; ${least}` : least;
    this.#decide(unit, reason);
    return from ? { type: "move", from: from.id, ...about, reason } : { type: "assign", ...about, reason };
  }

  #unassign(unit: PlacedUnit, machine: PlacedMachine, reason: string): Decision {
    this.#takeFrom(unit, machine);
    this.#decide(unit, reason);
    return { type: "unassign", unit: unit.name, machine: machine.id, reason };
  }

  #settle(unit: PlacedUnit): Decision | undefined {
    const reason = this.#custody.settledBecause(unit.name);
    if (reason === undefined) return undefined;
    unit.pending = true;
    const { machine } = this.#registry.releases.get(unit.name)!;
    return { type: "settle", unit: unit.name, machine, reason };
  }

  #decide(unit: PlacedUnit, reason: string): void {
    unit.pending = true;
    unit.reason = reason;
    this.#seekers.delete(unit);
  }

  // --- Answers ---

  /** Why a unit is where it is, or nowhere; null if there is none of that name. */
  explain(name: string): UnitExplanation | null {
    const unit = this.#placement.units.get(name);
    if (!unit?.unit) return null;
    const verdicts = [...this.#placement.machines.values()].sort(byLoad).map((machine): MachineVerdict => {
      const obstacle = this.#obstacleNow(unit, machine) ?? null;
      return {
        id: machine.id,
        name: this.#table.nameOf(machine.id) ?? "",
        units: machine.units.size,
        obstacle,
      };
    });
    const lost = this.#registry.lostOf(unit.unit);
    return {
      unit: name,
      desiredState: unit.unit.desired,
      global: unit.unit.requirements.global,
      lost,
      machineId: unit.at?.id ?? null,
      reason: reasonOf(unit, lost, verdicts),
      machines: verdicts,
    };
  }

  #obstacleNow(unit: PlacedUnit, machine: PlacedMachine): string | undefined {
    return (
      (keeps(machine, unit) ? undefined : unavailability(machine)) ??
      this.#custody.reasonToWait(unit.name, machine.id) ??
      this.#placement.obstacle(unit, machine) ??
      this.#limits.obstacle(unit, machine)
    );
  }

  /** Where units that do not exist would go. Changes nothing. */
  tryPlacing(trial: Trial): TrialResult[] {
    return tryPlacing(this.#placement, trial);
  }

  /** Machines that report the unit, and are not gone. */
  holdersOf(unit: string): Iterable<string> {
    return this.#custody.holdersOf(unit);
  }

  // --- Taking note ---

  /** At once, so that the reservation is held before the unit that had it is forgotten. */
  #takeHeld(keys: Iterable<string>): void {
    for (const key of keys) {
      if (!key.startsWith(heldPrefix)) continue;
      const service = key.slice(heldPrefix.length);
      const before = this.#placement.reservations.hold(service, heldBy(service, this.#registry));
      for (const { machine } of before)
        if (this.#placement.machines.has(machine)) this.#changedMachines.add(machine);
    }
  }

  #takeUnit(name: string, now: Instant): undefined {
    const unit = this.#placement.unit(name);
    if (unit.pending) return;
    const next = this.#registry.units.get(name) ?? null;
    const release = this.#custody.noteRelease(name);
    if (release !== undefined) this.#known(release, now);
    const target = next && !next.requirements.global ? next.target : null;
    const at = target === null ? null : this.#known(target, now);
    const stays = unit.unit?.requirements === next?.requirements && unit.at === at;
    if (stays && isUp(unit.unit) === isUp(next)) unit.unit = next;
    else this.#replace(unit, next, at);
    if (!next) this.#delayed.delete(name);
    if (!next && release === undefined) this.#placement.forget(unit);
    this.#seekers.delete(unit);
    this.#wake(unit);
  }

  #replace(unit: PlacedUnit, next: PlacedUnit["unit"], at: PlacedMachine | null): void {
    const wasGlobal = unit.unit?.requirements.global === true;
    if (wasGlobal) this.#withdrawGlobal(unit);
    const original = unit.unit?.requirements.replica?.spareFor;
    if (original) this.#wakeByName(original);
    if (unit.at) this.#takeFrom(unit, unit.at);
    if (this.#placement.describe(unit, next)) this.#wakes.push(this.#concernedByReplaces());
    if (at) this.#giveTo(unit, at);
    if (wasGlobal || next?.requirements.global)
      for (const id of this.#placement.machines.keys()) this.#staleGlobals.add(id);
  }

  #withdrawGlobal(unit: PlacedUnit): void {
    for (const machine of this.#placement.machines.values())
      if (machine.globals.delete(unit)) this.#placement.leave(unit, machine);
  }

  /** A machine that the registry names may never have reported. */
  #known(id: string, now: Instant): PlacedMachine {
    const known = this.#placement.machines.get(id);
    if (known) return known;
    const machine = this.#placement.machine(id);
    this.#takeMachine(id, now);
    return machine;
  }

  #takeMachine(id: string, now: Instant): undefined {
    const machine = this.#placement.machine(id);
    const condition = this.#table.conditionOf(id, now);
    if (condition === "gone") this.#forgetReports(id);
    this.#limits.machinesChanged(now);
    const known = this.#table.machines.get(id)?.report.machine;
    const metadata = known ? this.#registry.metadataOf(known) : null;
    this.#placement.update(machine, {
      condition,
      draining: known?.draining === true,
      isLastResort: !mayTakeReplicas(id, { table: this.#table, now }),
      metadata,
      offer: known?.offer ?? null,
    });
    this.#refreshGlobals(machine);
    this.#wakes.push(machine.units.values());
    for (const unit of this.#custody.releasesFrom(id)) this.#wakeByName(unit);
    if (isOpen(machine) || isDrained(machine)) this.#wakes.push(this.#seekersFor(machine));
    else if (condition === "gone") this.#forgetIfUnused(machine);
  }

  /** A machine that is gone is of interest as long as the registry names it. */
  #forgetIfUnused({ id, units }: PlacedMachine): void {
    const isNamed = this.#registry.assignedTo(id).size + this.#custody.releasesFrom(id).size > 0;
    if (units.size === 0 && !isNamed) this.#placement.machines.delete(id);
  }

  #forgetReports(id: string): void {
    const units = this.#custody.forget(id);
    this.#table.forget(id);
    for (const unit of units) this.#wakeByName(unit);
  }

  #refreshGlobals(machine: PlacedMachine | undefined): undefined {
    if (!machine) return;
    for (const unit of this.#placement.refreshGlobals(machine)) {
      for (const follower of this.#placement.followersOf(unit.name)) this.#wake(follower);
      if (isPicky(unit) && isOpen(machine)) this.#wakes.push(this.#seekersFor(machine));
    }
  }

  #giveTo(unit: PlacedUnit, machine: PlacedMachine): void {
    unit.at = machine;
    if (!isWanted(unit)) return;
    this.#placement.enter(unit, machine);
    for (const follower of this.#placement.followersOf(unit.name)) this.#wake(follower);
    if (isPicky(unit)) {
      this.#refreshGlobals(machine);
      for (const other of machine.units.values()) if (inConflict(unit, other)) this.#wake(other);
    }
    const { low } = machine.reserved;
    for (const other of reserves(unit) && low.cpuMillis + low.memoryBytes > 0 ? machine.units.values() : [])
      if (other.unit?.requirements.replica?.lowPriority) this.#wake(other);
    for (const other of machine.replacers.has(unit) ? machine.units.values() : [])
      if (this.#placement.replaces(unit, other)) this.#wake(other);
  }

  #takeFrom(unit: PlacedUnit, machine: PlacedMachine): void {
    unit.at = null;
    if (machine.units.get(unit.name) !== unit) return;
    const mattered = isPicky(unit) || machine.replacers.has(unit) || reserves(unit);
    this.#placement.leave(unit, machine);
    for (const follower of this.#placement.followersOf(unit.name)) this.#wake(follower);
    if (isPicky(unit)) this.#refreshGlobals(machine);
    if (mattered && (isOpen(machine) || isDrained(machine))) this.#wakes.push(this.#seekersFor(machine));
  }

  // --- Who has to be looked at ---

  #wake(unit: PlacedUnit): void {
    if (unit.at) this.#reviews.add(unit.name);
    else if (isWanted(unit)) this.#searches.add(unit.name);
    if (this.#registry.releases.has(unit.name)) this.#settlements.add(unit.name);
  }

  #wakeByName(name: string): void {
    const unit = this.#placement.units.get(name);
    if (unit) this.#wake(unit);
  }

  #wakeSome(units: Iterator<PlacedUnit | null>): undefined {
    for (let i = 0; i < wakesPerStep; i++) {
      const next = units.next();
      if (next.done) {
        this.#wakes.splice(this.#wakes.indexOf(units), 1);
        return;
      }
      if (next.value) this.#wake(next.value);
    }
  }

  /** Units that found no place, and could have one there now. */
  *#seekersFor(machine: PlacedMachine): Generator<PlacedUnit | null, undefined> {
    for (const unit of this.#seekers)
      yield isWanted(unit) && this.#placement.isAble(unit, machine) ? unit : null;
    return undefined;
  }

  *#concernedByReplaces(): Generator<PlacedUnit, undefined> {
    for (const { replacers, units } of this.#placement.machines.values())
      if (replacers.size > 0) yield* units.values();
    yield* this.#seekers;
    return undefined;
  }
}

function isUp(unit: Unit | null): boolean {
  return unit !== null && unit.desired !== "inactive";
}

/** Whether it is to be on a machine of the engine's choice. */
function isWanted({ unit }: PlacedUnit): boolean {
  return isUp(unit) && !unit!.requirements.global;
}

/** Whether the unit takes part in conflicts. */
function isPicky({ conflicts, matching }: PlacedUnit): boolean {
  return conflicts.size > 0 || matching.size > 0;
}

/** Whether the unit takes room that another replica may be waiting for. */
function reserves({ unit }: PlacedUnit): boolean {
  const needs = unit?.requirements.replica;
  return needs ? needs.cpuMillis + needs.memoryBytes + needs.exclusive.length > 0 : false;
}
