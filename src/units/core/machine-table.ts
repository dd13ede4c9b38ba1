/**
 * The engine's knowledge of machines: their last reports, in memory only. A machine is *live*, *suspect* once it has
 * missed reports, and *gone* after its TTL. A machine that never reported to this engine, but that the registry names, is
 * suspect until a full TTL has passed since the engine began: an earlier engine may have confirmed it just before.
 */

import { backoffMs } from "../../base/backoff.ts";
import { Instant } from "../../base/ids.ts";
import { hostStatesIn, type StoredHost } from "./host-record.ts";
import { hostTimings } from "./host-timings.ts";
import type { Registry } from "./registry.ts";
import { type MachineDescription, type MachineReport, reportPeriodMs, type UnitReport } from "./report.ts";

export type Condition = "live" | "suspect" | "gone";

export interface KnownMachine {
  /** The last report, but for its units. */
  readonly report: Omit<MachineReport, "units" | "gone">;
  readonly receivedAt: Instant;
  /** Since then it has reported without a gap, a restart or a drain. */
  readonly steadySince: Instant;
  /** How often it has come back after it was gone, without a long steady time in between. */
  readonly returns: number;
  /** Every unit that the machine holds, by name. */
  readonly units: ReadonlyMap<string, UnitReport>;
}

/** What a report changed of the facts that decisions depend on. */
export interface ReportChange {
  /** It was unknown or silent before, or describes itself otherwise. */
  readonly machine: boolean;
  /** It has acted on more of the registry. */
  readonly revision: boolean;
  /** Units that it holds since, or no more. */
  readonly units: readonly string[];
}

type Machines = Map<string, KnownMachine & { readonly units: Map<string, UnitReport> }>;

/** Beyond this, the machine that has been lost for longest is dropped from the list. */
const lostMax = 1000;
/** Reports from further machines are rejected. A secured cluster has at most a tenth as many hosts. */
export const machinesMax = 10_000;

/** The host records of a cluster created by `agent init`. Unlike reports, they outlast a leader. */
export interface JoinedHosts {
  /** Machine IDs, without those of removed hosts. Null until the records have been read. */
  readonly ids: ReadonlySet<string> | null;
  nameOf(machine: string): string | undefined;
  addressOf?(machine: string): string | undefined;
  hasSubnet(machine: string): boolean;
}

export interface MachineTableOptions {
  readonly ttlMs: number;
  readonly since: Instant;
  readonly hasFencedUnits?: (machine: string) => boolean;
  readonly joined?: JoinedHosts | undefined;
  readonly hasCheckedIn?: (machine: string) => boolean;
  readonly registry?: Pick<Registry, "records">;
}

export interface LostMachine {
  readonly machine: MachineDescription;
  readonly receivedAt: Instant;
}

export class MachineTable {
  readonly #ttlMs: number;
  #since: Instant;
  readonly #machines: Machines = new Map();
  readonly #lost = new Map<string, LostMachine & Pick<KnownMachine, "returns">>();
  /** The machines that have left in order. */
  readonly #left = new Map<string, LostMachine & Pick<KnownMachine, "returns">>();
  /** By machine id, who was refused last, and whether the other one has reported since: then it is no earlier boot of the same host. */
  readonly #refused = new Map<string, { readonly incarnation: string; readonly isOtherHost: boolean }>();
  /** They outlast `forget`. */
  readonly #unreachable = new Set<string>();
  /** Machines that have failed an early probe since their last report. */
  readonly #failedProbes = new Set<string>();
  /** Machines that are suspect together with many others, and have not failed a probe (silent-hosts.ts). */
  presumedUp: Set<string> = new Set();
  /** Silent machines whose kernel answered its last probe. */
  readonly answering: Set<string> = new Set();
  readonly joined: JoinedHosts | undefined;
  /** True if `agent status` lists the host as up, although it may not have reported yet. */
  readonly hasCheckedIn: (machine: string) => boolean;

  readonly #hasFencedUnits: (machine: string) => boolean;
  readonly #registry: MachineTableOptions["registry"];
  /** The machines that an earlier leader found gone, with their silence when this one began. */
  readonly #inherited = new Map<string, number>();

  constructor(options: MachineTableOptions) {
    this.#registry = options.registry;
    this.joined = options.joined;
    this.hasCheckedIn = options.hasCheckedIn ?? (() => false);
    this.#hasFencedUnits = options.hasFencedUnits ?? (() => true);
    this.#ttlMs = options.ttlMs;
    this.#since = options.since;
  }

  /** From now on no machine is gone before a full TTL: for an engine that claims again, or that did not listen for a while. */
  renew(now: Instant): void {
    this.#since = now;
    this.#inherited.clear();
  }

  /**
   * Takes over the machines that are stored as gone. The registry must include this engine's claim. The record may be out of date, so a
   * machine with fenced units still gets its full TTL.
   */
  inherit(wallMs: number): void {
    for (const { id, gone } of hostStatesIn(this.#registry?.records).hosts) {
      if (!gone || this.#hasFencedUnits(id)) continue;
      this.#inherited.set(id, this.#ttlMs + Math.max(0, wallMs - gone.since));
      if (gone.answered) this.answering.add(id);
    }
  }

  /** For how long the machine had been silent when this engine began, if it is stored as gone. */
  earlierSilenceMs(machine: string): number {
    return this.#inherited.get(machine) ?? 0;
  }

  storedHost(machine: string): StoredHost | undefined {
    return hostStatesIn(this.#registry?.records).hosts.find(({ id }) => id === machine);
  }

  /**
   * Whether the report comes from a second host with the id of one that is not gone. It must then not be taken. A new engine
   * may hear of the second host first: one that was refused before has to wait until the other would be gone.
   */
  isDuplicate(report: MachineReport, now: Instant): boolean {
    const { machine, incarnation, formerly, challenged } = report;
    const known = this.#machines.get(machine.id);
    if (known ? known.report.incarnation === incarnation : !challenged) return false;
    if (!known) return now < this.#since + this.#ttlMs;
    const condition = this.conditionOf(machine.id, now);
    // It has booted again. A copy of its disk says the same, but then the original still reports, or has done so beside it.
    const refused = this.#refused.get(machine.id);
    const isCopy = refused?.incarnation === incarnation && refused.isOtherHost;
    if (known.report.incarnation === formerly && !isCopy) return condition === "live";
    return condition !== "gone";
  }

  /** Takes note of a duplicate that was refused. True if it is another than the last one. */
  refuse({ machine: { id }, incarnation }: MachineReport): boolean {
    if (this.#refused.get(id)?.incarnation === incarnation) return false;
    this.#refused.set(id, { incarnation, isOtherHost: false });
    if (this.#refused.size > machinesMax) this.#refused.delete(this.#refused.keys().next().value!);
    return true;
  }

  /** Machines that reported and are not gone, in no order. */
  get machines(): ReadonlyMap<string, KnownMachine> {
    return this.#machines;
  }

  /** Whether the machine has failed a probe since its last report (silent-hosts.ts). It says nothing about what still runs there. */
  isUnreachable(machine: string): boolean {
    return this.#unreachable.has(machine);
  }

  get unreachableAddresses(): string[] {
    return [...this.#unreachable].flatMap(
      (id) => this.descriptionOf(id)?.primaryIp ?? this.joined?.addressOf?.(id) ?? [],
    );
  }

  markUnreachable(machine: string): void {
    this.#unreachable.add(machine);
    if (this.#unreachable.size > lostMax) this.#unreachable.delete(this.#unreachable.keys().next().value!);
  }

  hasFailedProbe(machine: string): boolean {
    return this.#failedProbes.has(machine);
  }

  probeFailed(machine: string, startedAt: Instant): void {
    const known = this.#machines.get(machine);
    if (!known || known.receivedAt < startedAt) this.#failedProbes.add(machine);
  }

  hasRoomFor(machine: string): boolean {
    return this.#machines.size < machinesMax || this.#machines.has(machine);
  }

  /** The host name, also of a machine that is gone or has not reported to this engine. */
  nameOf(machine: string): string | undefined {
    return this.descriptionOf(machine)?.name ?? this.joined?.nameOf(machine);
  }

  /** From its last report, also if it is gone. */
  descriptionOf(machine: string): MachineDescription | undefined {
    return (this.#machines.get(machine)?.report ?? this.#lost.get(machine) ?? this.#left.get(machine))
      ?.machine;
  }

  isRemoved(machine: string): boolean {
    return this.joined?.ids?.has(machine) === false;
  }

  /** Whether a running machine may not have reported to this engine yet. Without host records, that holds for the whole first TTL. */
  awaitsFirstReports(now: Instant): boolean {
    if (now >= this.#since + this.#ttlMs) return false;
    const ids = this.joined?.ids;
    return !ids || [...ids].some((id) => !this.descriptionOf(id) && !this.#inherited.has(id));
  }

  /**
   * For how many milliseconds each machine that should report has not, as far as this engine has seen itself: a stored "gone" must not
   * let a command give up the host's data. `named`: the machines that the registry names.
   */
  silences(named: Iterable<string>, now: Instant): Map<string, number> {
    const silences = new Map<string, number>();
    for (const id of this.joined?.ids ?? [...named, ...this.#machines.keys(), ...this.#lost.keys()]) {
      const last = this.#machines.get(id) ?? this.#lost.get(id);
      if (!this.#left.has(id) && this.conditionOf(id, now) !== "live")
        silences.set(id, now - (last?.receivedAt ?? this.#since));
    }
    return silences;
  }

  /** 0 for a stable machine, and infinite for one that is not live or is faulty. */
  stableInMs(machine: string, now: Instant): number {
    if (this.conditionOf(machine, now) !== "live" || this.storedHost(machine)?.fault)
      return Number.POSITIVE_INFINITY;
    const { steadySince, returns } = this.#machines.get(machine)!;
    return Math.max(0, steadySince + backoffMs(hostTimings.stable, Math.max(1, returns)) - now);
  }

  /** Whether the report can be taken: it is the newest, and what it builds on is known. */
  follows({ machine, session, sequence, since, subnets }: MachineReport): boolean {
    const known = this.#machines.get(machine.id)?.report;
    if (known?.session !== session || session === 0) return since === 0;
    // A delta would keep addresses from a subnet that the machine no longer leases.
    if (since > 0 && subnets !== known.subnets) return false;
    return since <= known.sequence && sequence > known.sequence;
  }

  /** Takes a report that `follows`. */
  take({ units, gone, ...report }: MachineReport, now: Instant): ReportChange {
    const { id } = report.machine;
    const old = this.#machines.get(id);
    const former = this.#lost.get(id) ?? this.#left.get(id);
    this.#lost.delete(id);
    this.#left.delete(id);
    this.#inherited.delete(id);
    this.#unreachable.delete(id);
    this.#failedProbes.delete(id);
    this.answering.delete(id);
    const refused = this.#refused.get(id);
    if (refused?.incarnation === report.incarnation) this.#refused.delete(id);
    else if (refused) this.#refused.set(id, { ...refused, isOtherHost: true });
    const held = old?.units ?? new Map<string, UnitReport>();
    const touched: string[] = [];
    const absent = report.since > 0 ? gone : namesBeyond(held, units);
    for (const name of absent) if (held.delete(name)) touched.push(name);
    for (const unit of units) {
      if (!held.has(unit.name)) touched.push(unit.name);
      held.set(unit.name, unit);
    }
    const wasLive = old !== undefined && this.conditionOf(id, now) === "live";
    const isSteady = wasLive && report.session === old.report.session && !old.report.machine.draining;
    const steadySince = isSteady ? old.steadySince : now;
    const recent = now - steadySince < hostTimings.stable.max ? (old?.returns ?? 0) : 0;
    const returns = former ? former.returns + 1 : recent;
    this.#machines.set(id, { report, receivedAt: now, steadySince, returns, units: held });
    return {
      machine:
        !wasLive ||
        report.left === true ||
        report.periodMs !== old.report.periodMs ||
        !sameDescription(old.report.machine, report.machine),
      revision: report.revision !== old?.report.revision,
      units: touched,
    };
  }

  conditionOf(machine: string, now: Instant): Condition {
    const known = this.#machines.get(machine);
    if (!known && this.#inherited.has(machine) && now >= this.#since + hostTimings.storedGone) return "gone";
    if (!known) return now >= this.#since + this.#ttlMs ? "gone" : "suspect";
    if (known.report.left || now >= this.#goneAt(known)) return "gone";
    return now - known.receivedAt > this.#suspectAfterMs(known) ? "suspect" : "live";
  }

  /** When the condition of any machine may change next by silence alone; null if never. */
  nextChange(now: Instant): Instant | null {
    let next = now < this.#since + this.#ttlMs ? this.#since + this.#ttlMs : Number.POSITIVE_INFINITY;
    const inheritedAt = this.#since + hostTimings.storedGone;
    if (this.#inherited.size > 0 && now < inheritedAt) next = Math.min(next, inheritedAt);
    for (const known of this.#machines.values()) {
      // One millisecond late, because a machine is suspect only beyond the limit.
      const suspectAt = known.receivedAt + this.#suspectAfterMs(known) + 1;
      const at = now < suspectAt ? suspectAt : this.#goneAt(known);
      if (at > now) next = Math.min(next, at);
    }
    return Number.isFinite(next) ? Instant(next) : null;
  }

  /** Machines that are gone without having left, until they report again. */
  lost(now: Instant): LostMachine[] {
    const silent = [...this.#machines.values()]
      .filter(({ report }) => !report.left && this.conditionOf(report.machine.id, now) === "gone")
      .map(({ report, receivedAt }) => ({ machine: report.machine, receivedAt }));
    return [...this.#lost.values(), ...silent];
  }

  /** Forgets the reports of a machine that is gone. One without a report is gone after the first TTL anyway. */
  forget(machine: string): void {
    const known = this.#machines.get(machine);
    if (known) {
      const { report, receivedAt, returns } = known;
      const list = report.left ? this.#left : this.#lost;
      list.set(machine, { machine: report.machine, receivedAt, returns });
      if (list.size > lostMax) list.delete(list.keys().next().value!);
    }
    this.#machines.delete(machine);
    this.#refused.delete(machine);
    this.#failedProbes.delete(machine);
  }

  #suspectAfterMs(known: KnownMachine): number {
    const usual = reportPeriodMs(Math.max(this.#ttlMs, known.report.ttlMs));
    return Math.min(usual, known.report.periodMs || usual) * hostTimings.missedReports;
  }

  #goneAt(known: KnownMachine): number {
    return Math.max(known.receivedAt, this.#since) + this.#ttlOf(known);
  }

  /** A TTL above this engine's is limited, unless the machine has units that its fence stops only after that time. */
  #ttlOf({ report: { machine, ttlMs } }: KnownMachine): number {
    const limit = Math.max(this.#ttlMs, hostTimings.ttlLimitMin);
    return ttlMs > limit && !this.#hasFencedUnits(machine.id) ? limit : Math.max(this.#ttlMs, ttlMs);
  }
}

function namesBeyond(held: ReadonlyMap<string, UnitReport>, units: readonly UnitReport[]): string[] {
  const names = new Set(units.map(({ name }) => name));
  return [...held.keys()].filter((name) => !names.has(name));
}

function sameDescription(old: MachineDescription, description: MachineDescription): boolean {
  const { metadata } = description;
  const keys = Object.keys(metadata);
  return (
    old.name === description.name &&
    old.primaryIp === description.primaryIp &&
    old.draining === description.draining &&
    `${old.balancer?.busyPorts ?? []}` === `${description.balancer?.busyPorts ?? []}` &&
    (old.offer === description.offer || JSON.stringify(old.offer) === JSON.stringify(description.offer)) &&
    keys.length === Object.keys(old.metadata).length &&
    keys.every((key) => Object.hasOwn(old.metadata, key) && old.metadata[key] === metadata[key])
  );
}
