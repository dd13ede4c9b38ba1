/**
 * Limits the placement of replicas while many machines are silent. The leader may be the one that is cut off or overloaded, and the few
 * machines that it still sees must not get the work of all. The limits double at intervals and then end, so a real loss is repaired.
 *
 * 1. A machine gets no more replicas of a version than it would have after the loss of a third of the machines.
 * 2. It takes over no more replicas from gone machines than an average machine has units.
 * 3. One replica leaves a gone machine in each round. A version without a replica on a live machine does not wait for a round.
 */
import type { Instant } from "../../base/ids.ts";
import type { MachineTable } from "./machine-table.ts";
import type { PlacedMachine, PlacedUnit, Placement } from "./placement.ts";
import type { Registry } from "./registry.ts";
import { machineFits, type Requirements } from "./requirements.ts";
import { count, groupOf, offerObstacle } from "./reservations.ts";
import { silentMaxOf } from "./silent-hosts.ts";

export const outageRoundMs = 2000;
const doublingMs = 120_000;
const outageMsMax = 600_000;
/** Of the even share, for rule 1. */
const shareMax = 1.5;
/** The lowest limits of rules 1 and 2. */
const replicasMin = 2;
const takeoversMin = 10;

export interface OutageModules {
  readonly registry: Registry;
  readonly table: MachineTable;
  readonly placement: Placement;
}

interface Outage {
  /** The live machines and the silent ones. */
  readonly machines: readonly string[];
  /** Multiplies each limit. */
  readonly factor: number;
  /** How many of the machines suit each version. */
  readonly suitable: Map<string, number>;
}

export class OutageLimits {
  readonly #modules: OutageModules;
  readonly #takeovers = new Map<string, number>();
  #movesLeft = 0;
  /** Computed on demand, and null if there is none. */
  #cached: Outage | null | undefined;
  #changedAt: Instant | null = null;

  constructor(modules: OutageModules) {
    this.#modules = modules;
  }

  machinesChanged(now: Instant): void {
    this.#cached = undefined;
    this.#changedAt = now;
    if (this.#takeovers.size > 0 && !this.#outage) this.#takeovers.clear();
  }

  startRound(now: Instant): void {
    this.machinesChanged(now);
    this.#movesLeft = this.#outage?.factor ?? 0;
  }

  /** The unit has left a gone machine for this one. */
  moved({ unit }: PlacedUnit, to: PlacedMachine): void {
    if (!unit!.requirements.replica || !this.#outage) return;
    this.#movesLeft--;
    count(this.#takeovers, to.id, 1);
  }

  /** Why the machine may not get the unit yet. Plain units, and replicas without a choice of machine, have no limit. */
  obstacle({ unit, at }: PlacedUnit, machine: PlacedMachine): string | undefined {
    const { replica, machineId, peers } = unit!.requirements;
    const outage = replica && machineId === null && peers.length === 0 && at !== machine && this.#outage;
    if (!outage) return undefined;
    const { reservations, units } = this.#modules.placement;
    const hosts = reservations.hostsOf(replica);
    const full = "takes no more replicas for now, because many hosts are not responding";
    const share = reservations.slotsOf(replica) / this.#suitable(unit!.requirements, outage);
    const isCounted = replica.slot !== undefined && !replica.once && !replica.oneOff;
    if (
      isCounted &&
      (hosts.get(machine) ?? 0) >= Math.max(replicasMin, Math.ceil(share * shareMax)) * outage.factor
    )
      return full;
    if (at?.condition !== "gone") return undefined;
    const takeoversMax = Math.max(takeoversMin, units.size / outage.machines.length) * outage.factor;
    if ((this.#takeovers.get(machine.id) ?? 0) >= takeoversMax) return full;
    const waits = this.#movesLeft <= 0 && [...hosts.keys()].some(({ condition }) => condition === "live");
    return waits ? "replicas move slowly, because many hosts are not responding" : undefined;
  }

  get #outage(): Outage | null {
    if (this.#cached === undefined && this.#changedAt !== null) this.#cached = this.#assess(this.#changedAt);
    return this.#cached ?? null;
  }

  #assess(now: Instant): Outage | null {
    const { table, registry } = this.#modules;
    const silent = [...table.silences(registry.machinesWithUnits, now)]
      .map(([id, ms]) => [id, ms + table.earlierSilenceMs(id)] as const)
      .filter(([, ms]) => ms < outageMsMax);
    const live = [...table.machines.keys()].filter((id) => table.conditionOf(id, now) === "live");
    const machines = [...live, ...silent.map(([id]) => id)];
    // The shortest time within which too many machines have fallen silent.
    const ageMs = silent.map(([, ms]) => ms).sort((a, b) => a - b)[silentMaxOf(machines.length)];
    if (ageMs === undefined) return null;
    return { machines, factor: 2 ** Math.floor(ageMs / doublingMs), suitable: new Map() };
  }

  /** A machine that has not reported to this leader is assumed to suit. */
  #suitable(requirements: Requirements, { machines, suitable }: Outage): number {
    const { table, registry } = this.#modules;
    const suits = (id: string): boolean => {
      const machine = table.descriptionOf(id);
      if (!machine) return true;
      const fits = machineFits(requirements, { id, metadata: registry.metadataOf(machine) });
      return fits && !machine.draining && !offerObstacle(requirements.replica!, machine.offer);
    };
    const group = groupOf(requirements.replica!);
    if (!suitable.has(group)) suitable.set(group, machines.filter(suits).length);
    return suitable.get(group)!;
  }
}
