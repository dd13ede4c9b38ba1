/**
 * Who is where, as the engine believes it: the registry, what machines report, and decisions that are still on their way. Kept
 * up to date change by change, with an index for every question that a decision asks, so that none looks at all units.
 */
import { assert } from "../../base/assert.ts";
import { bisect } from "../../base/bisect.ts";
import type { Condition } from "./machine-table.ts";
import { MoveGraph } from "./move-graph.ts";
import { MultiMap } from "./multi-map.ts";
import { PatternIndex } from "./pattern-index.ts";
import type { Unit } from "./registry.ts";
import type { HostOffer } from "./replica.ts";
import { drainingKey } from "./report.ts";
import { machineFits, unmet } from "./requirements.ts";
import { count, Reservations, type Reserved } from "./reservations.ts";

/** A unit in the engine's eyes. */
export interface PlacedUnit {
  readonly name: string;
  /** As in the registry; null if it has only a release there, or nothing any more. */
  unit: Unit | null;
  /** The machine it is assigned to. */
  at: PlacedMachine | null;
  /** A decision about it is on its way: until it is known what came of it, no other is made. */
  pending: boolean;
  /** Why it was put where it is; null if another engine did. */
  reason: string | null;
  conflicts: ReadonlySet<string>;
  /** Conflict patterns, of whichever unit, that match its name. */
  readonly matching: Set<string>;
}

/** A machine in the engine's eyes. */
export interface PlacedMachine {
  readonly id: string;
  condition: Condition;
  draining: boolean;
  /** It gets only the units that fit nowhere else. */
  isLastResort: boolean;
  /** Null until it has reported to this engine. */
  metadata: Readonly<Record<string, string>> | null;
  offer: HostOffer | null;
  readonly reserved: Reserved;
  /** Wanted units that are assigned to it, and the global ones that it runs. */
  readonly units: Map<string, PlacedUnit>;
  readonly globals: Set<PlacedUnit>;
  /** Those of its units that have `Replaces`. */
  readonly replacers: Set<PlacedUnit>;
  /** Per conflict pattern, how many of its units the pattern matches, and how many have it. */
  readonly matched: Map<string, number>;
  readonly patterns: Map<string, number>;
}

/** Beyond that many fitting machines, looking through all by load is faster than sorting them. */
const sortedMax = 32;

export class Placement {
  readonly units = new Map<string, PlacedUnit>();
  readonly machines = new Map<string, PlacedMachine>();
  /** Units that are to be on the machine of the named one (MachineOf). */
  readonly #followers = new MultiMap<PlacedUnit>();
  /** By the name of the replica that they stand in for. */
  readonly #spares = new MultiMap<PlacedUnit>();
  readonly #globals = new Map<string, PlacedUnit>();
  #globalsInOrder: PlacedUnit[] | null = null;
  readonly #patterns = new PatternIndex();
  readonly #moves = new MoveGraph();
  readonly reservations: Reservations = new Reservations();
  /** Machines that take units, least loaded first, then by id. */
  readonly #open: PlacedMachine[] = [];
  /** Open machines by `key=value`, and by the beginning of their id. */
  readonly #labelled = new MultiMap<PlacedMachine>();

  // --- Units ---

  unit(name: string): PlacedUnit {
    const known = this.units.get(name);
    if (known) return known;
    const matching = new Set(this.#patterns.addName(name));
    const unit = { name, unit: null, at: null, pending: false, reason: null, conflicts: none, matching };
    this.units.set(name, unit);
    return unit;
  }

  /** Gives the unit another content, or none. It must be on no machine. True if that may change who replaces whom. */
  describe(placed: PlacedUnit, unit: Unit | null): boolean {
    const old = placed.unit;
    placed.unit = unit;
    if (old?.requirements === unit?.requirements) return false;
    const conflicts = new Set(unit?.requirements.conflicts);
    for (const pattern of conflicts) this.#usePattern(pattern);
    for (const pattern of placed.conflicts) this.#dropPattern(pattern);
    placed.conflicts = conflicts;
    for (const peer of old?.requirements.peers ?? []) this.#followers.delete(peer, placed);
    for (const peer of unit?.requirements.peers ?? []) this.#followers.add(peer, placed);
    const [before, after] = [old?.requirements.replica?.spareFor, unit?.requirements.replica?.spareFor];
    this.reservations.countSlot(old?.requirements.replica, -1);
    this.reservations.countSlot(unit?.requirements.replica, 1);
    if (before) this.#spares.delete(before, placed);
    if (after) this.#spares.add(after, placed);
    if (unit?.requirements.global) this.#globals.set(placed.name, placed);
    else this.#globals.delete(placed.name);
    if (old?.requirements.global || unit?.requirements.global) this.#globalsInOrder = null;
    return this.#moves.describe(placed.name, unit?.requirements ?? null);
  }

  /** Forgets a name that stands for nothing any more. */
  forget(placed: PlacedUnit): void {
    assert(placed.unit === null && placed.at === null, "a removed unit has no definition and no machine");
    this.#patterns.removeName(placed.name);
    this.units.delete(placed.name);
  }

  followersOf(unit: string): Iterable<PlacedUnit> {
    return this.#followers.get(unit);
  }

  hasSpare(unit: string): boolean {
    return this.#spares.get(unit).size > 0;
  }

  #usePattern(pattern: string): void {
    for (const name of this.#patterns.addPattern(pattern)) {
      const unit = this.units.get(name)!;
      unit.matching.add(pattern);
      for (const machine of this.#placesOf(unit)) count(machine.matched, pattern, 1);
    }
  }

  #dropPattern(pattern: string): void {
    for (const name of this.#patterns.removePattern(pattern)) {
      const unit = this.units.get(name)!;
      unit.matching.delete(pattern);
      for (const machine of this.#placesOf(unit)) count(machine.matched, pattern, -1);
    }
  }

  #placesOf(unit: PlacedUnit): PlacedMachine[] {
    if (unit.unit?.requirements.global) return [...this.machines.values()].filter((m) => m.globals.has(unit));
    return unit.at?.units.has(unit.name) ? [unit.at] : [];
  }

  // --- Machines ---

  machine(id: string): PlacedMachine {
    const known = this.machines.get(id);
    if (known) return known;
    const machine: PlacedMachine = {
      id,
      condition: "suspect",
      draining: false,
      isLastResort: false,
      metadata: null,
      offer: null,
      reserved: { cpuMillis: 0, memoryBytes: 0, low: { cpuMillis: 0, memoryBytes: 0 }, exclusive: new Map() },
      units: new Map(),
      globals: new Set(),
      replacers: new Set(),
      matched: new Map(),
      patterns: new Map(),
    };
    this.machines.set(id, machine);
    return machine;
  }

  /** Changes what is known of a machine. */
  update(
    machine: PlacedMachine,
    facts: Pick<PlacedMachine, "condition" | "draining" | "isLastResort" | "metadata" | "offer">,
  ): void {
    if (isOpen(machine)) {
      this.#unsort(machine);
      for (const label of labelsOf(machine)) this.#labelled.delete(label, machine);
    }
    Object.assign(machine, facts);
    if (!isOpen(machine)) return;
    this.#sort(machine);
    for (const label of labelsOf(machine)) this.#labelled.add(label, machine);
  }

  #sort(machine: PlacedMachine): void {
    this.#open.splice(this.#rank(machine), 0, machine);
  }

  #unsort(machine: PlacedMachine): void {
    const rank = this.#rank(machine);
    assert(this.#open[rank] === machine, "schedulable machines are sorted by load");
    this.#open.splice(rank, 1);
  }

  #rank(machine: PlacedMachine): number {
    return bisect(this.#open.length, (at) => byLoad(this.#open[at]!, machine) >= 0);
  }

  // --- Units on machines ---

  /** Counts the unit on the machine. */
  enter(unit: PlacedUnit, machine: PlacedMachine): void {
    const open = isOpen(machine);
    if (open) this.#unsort(machine);
    machine.units.set(unit.name, unit);
    if (open) this.#sort(machine);
    if (unit.unit!.requirements.replaces.length > 0) machine.replacers.add(unit);
    for (const pattern of unit.matching) count(machine.matched, pattern, 1);
    for (const pattern of unit.conflicts) count(machine.patterns, pattern, 1);
    const { replica } = unit.unit!.requirements;
    if (replica) this.reservations.change(replica, machine, 1);
  }

  leave(unit: PlacedUnit, machine: PlacedMachine): void {
    const open = isOpen(machine);
    if (open) this.#unsort(machine);
    machine.units.delete(unit.name);
    if (open) this.#sort(machine);
    machine.replacers.delete(unit);
    for (const pattern of unit.matching) count(machine.matched, pattern, -1);
    for (const pattern of unit.conflicts) count(machine.patterns, pattern, -1);
    const replica = unit.unit?.requirements.replica;
    if (replica) this.reservations.change(replica, machine, -1);
  }

  /**
   * Finds out anew which global units the machine runs, as it does itself (units/core/desired): in name order, each that
   * fits and conflicts neither with an assigned unit nor with one before it. Answers those that came or went.
   */
  refreshGlobals(machine: PlacedMachine): PlacedUnit[] {
    if (machine.globals.size === 0 && this.#globals.size === 0) return [];
    const before = new Set(machine.globals);
    for (const unit of before) this.leave(unit, machine);
    machine.globals.clear();
    this.#globalsInOrder ??= [...this.#globals.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    for (const unit of this.#globalsInOrder) {
      if (unit.unit!.desired === "inactive" || !fits(unit, machine) || this.hasConflict(unit, machine))
        continue;
      this.enter(unit, machine);
      machine.globals.add(unit);
    }
    const changed = [...before].filter((unit) => !machine.globals.has(unit));
    return changed.concat([...machine.globals].filter((unit) => !before.has(unit)));
  }

  // --- Questions ---

  /** Whether the machine can run the unit (fleet.md 6.5), wherever that is now. */
  isAble(unit: PlacedUnit, machine: PlacedMachine): boolean {
    return (
      fits(unit, machine) &&
      this.#lacksRoom(unit, machine) === undefined &&
      unit.unit!.requirements.peers.every((peer) => machine.units.has(peer)) &&
      !this.hasConflict(unit, machine) &&
      this.replacerOf(unit, machine) === undefined
    );
  }

  /** Why not, in words; undefined if it can. */
  obstacle(unit: PlacedUnit, machine: PlacedMachine): string | undefined {
    if (this.isAble(unit, machine)) return undefined;
    if (!fits(unit, machine)) return unmet(unit.unit!.requirements, machine);
    const full = this.#lacksRoom(unit, machine);
    if (full !== undefined) return full;
    const missing = unit.unit!.requirements.peers.find((peer) => !machine.units.has(peer));
    if (missing !== undefined) return `peer ${missing} is not scheduled on this machine`;
    const replacer = this.replacerOf(unit, machine);
    const other = [...machine.units.values()].find((one) => one !== unit && inConflict(one, unit));
    return other ? `conflicts with ${other.name}` : `replaced by ${replacer?.name}`;
  }

  /** A replica keeps the room that it was given, even if its host offers less later. */
  #lacksRoom(unit: PlacedUnit, machine: PlacedMachine): string | undefined {
    const { replica } = unit.unit!.requirements;
    if (!replica) return undefined;
    if (unit.at !== machine) return this.reservations.obstacle(replica, machine);
    return this.reservations.displacement(replica, machine);
  }

  hasConflict(unit: PlacedUnit, machine: PlacedMachine): boolean {
    // A unit is in no conflict with itself, but where it is, it is counted.
    const own = (pattern: string): number =>
      unit.conflicts.has(pattern) && unit.matching.has(pattern) && machine.units.get(unit.name) === unit
        ? 1
        : 0;
    for (const pattern of unit.conflicts) if ((machine.matched.get(pattern) ?? 0) > own(pattern)) return true;
    for (const pattern of unit.matching) if ((machine.patterns.get(pattern) ?? 0) > own(pattern)) return true;
    return false;
  }

  /** The unit there in whose favour this one has to go. */
  replacerOf(unit: PlacedUnit, machine: PlacedMachine): PlacedUnit | undefined {
    for (const other of machine.replacers) if (this.replaces(other, unit)) return other;
    return undefined;
  }

  replaces(one: PlacedUnit, other: PlacedUnit): boolean {
    return one !== other && this.#moves.replaces(one.name, other.name);
  }

  /** The least loaded open machine that can run the unit and is not excluded. Replicas are spread first, and displace others last. */
  find(unit: PlacedUnit, allows: (machine: PlacedMachine) => boolean): PlacedMachine | undefined {
    const { replica } = unit.unit!.requirements;
    const preferences = [
      (machine: PlacedMachine): boolean => !machine.isLastResort,
      (machine: PlacedMachine): boolean =>
        !replica || unit.at === machine || !this.reservations.obstacle(replica, machine, false),
    ];
    let best = this.#findAmong(unit, allows);
    let allowed = allows;
    for (const isPreferred of preferences) {
      const wider = allowed;
      const narrower = (machine: PlacedMachine): boolean => isPreferred(machine) && wider(machine);
      const found = best && (isPreferred(best) ? best : this.#findAmong(unit, narrower));
      if (found) [best, allowed] = [found, narrower];
    }
    return best;
  }

  #findAmong(unit: PlacedUnit, allows: (machine: PlacedMachine) => boolean): PlacedMachine | undefined {
    const isEligible = (machine: PlacedMachine): boolean =>
      (isOpen(machine) || keeps(machine, unit)) && allows(machine) && this.isAble(unit, machine);
    const { replica } = unit.unit!.requirements;
    if (replica) return this.reservations.best(replica, this.#candidates(unit), isEligible);
    for (const machine of this.#candidates(unit)) if (isEligible(machine)) return machine;
    return undefined;
  }

  /** Every open machine that may fit, by load. */
  #candidates(unit: PlacedUnit): Iterable<PlacedMachine> {
    const { peers, machineId, metadata } = unit.unit!.requirements;
    const named = this.machines.get(machineId ?? "");
    if (named && keeps(named, unit)) return [named];
    for (const peer of peers.map((name) => this.units.get(name))) {
      if (peer?.unit?.requirements.global) continue;
      return peer?.at ? [peer.at] : [];
    }
    const labels = machineId === null ? [] : [[machineId]];
    // The index cannot list the machines that lack a value.
    for (const [key, values] of metadata)
      if (!key.endsWith("!")) labels.push([...values].map((value) => `${key}=${value}`));
    let found: PlacedMachine[] | null = null;
    for (const alternatives of labels) {
      const sets = alternatives.map((label) => this.#labelled.get(label));
      const size = sets.reduce((sum, set) => sum + set.size, 0);
      if (size <= sortedMax && (found === null || size < found.length))
        found = [...new Set(sets.flatMap((set) => [...set]))];
    }
    return found?.sort(byLoad) ?? this.#open;
  }
}

const none: ReadonlySet<string> = new Set();

export function isOpen(machine: PlacedMachine): boolean {
  return machine.condition === "live" && !machine.draining && machine.metadata !== null;
}

/** A machine that an operator has drained still takes the replicas that can run nowhere else, as after its reboot. */
export function keeps(machine: PlacedMachine, { unit }: PlacedUnit): boolean {
  const { replica, machineId, lost } = unit!.requirements;
  if (!isDrained(machine) || replica === null || machineId !== machine.id) return false;
  // A replica with a standby does not wait for a lost host, but it too can run only where its data is.
  return lost === "wait" || replica.leased === true;
}

export function isDrained({ condition, metadata }: PlacedMachine): boolean {
  return condition === "live" && metadata?.[drainingKey] === "true";
}

export function inConflict(one: PlacedUnit, other: PlacedUnit): boolean {
  const matches = (a: PlacedUnit, b: PlacedUnit): boolean =>
    [...a.conflicts].some((pattern) => b.matching.has(pattern));
  return matches(one, other) || matches(other, one);
}

function fits(unit: PlacedUnit, { id, metadata }: PlacedMachine): boolean {
  return metadata !== null && machineFits(unit.unit!.requirements, { id, metadata });
}

export function byLoad(one: PlacedMachine, other: PlacedMachine): number {
  return one.units.size - other.units.size || (one.id < other.id ? -1 : one.id > other.id ? 1 : 0);
}

/** What units may ask for. An id has no `=` in it. */
function labelsOf({ id, metadata }: PlacedMachine): string[] {
  return [id, id.slice(0, 8), ...Object.entries(metadata ?? {}).map(([key, value]) => `${key}=${value}`)];
}
