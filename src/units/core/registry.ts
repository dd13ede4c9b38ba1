/**
 * The registry: units, desired states and targets as they stand in the store, in fleet's key layout (fleet.md 8), reduced
 * from key-value events to objects. Durable facts only; unit states and heartbeats are not here.
 *
 * Five keys are ours, or used in our way. `format`: see base/format.ts.
 * `pass/<machine>`: only agents read it. `defaults/lost`: see LostMode. `release/<unit>` = machine id:
 * the unit was taken from that machine, which may not have noticed yet; written in the same transaction that removes the target.
 * `lease/engine-leader`: rewritten by each new engine; its mod revision is compared by every transaction of that engine, so that a former one is refused.
 */

import { registryPrefix } from "../../base/agent-keys.ts";
import { jsonOrNull } from "../../base/json.ts";
import { tiesIn } from "./replica.ts";
import { drainingKey } from "./report.ts";
import { commonRequirementsOf, type Requirements, requirementsOf } from "./requirements.ts";
import { type DesiredState, desiredStateOf, type LostMode, lostModeDefault, lostModeOf } from "./state.ts";
import { parseUnitFile, type UnitOption } from "./unit-file.ts";
import { unitNameProblem } from "./unit-name.ts";

/** The service controller's keys. They share the registry's watch, so the controller sees them and the units at one revision. */
export const recordsPrefix: string = `${registryPrefix}services/`;

export interface StoredRecord {
  readonly value: string;
  readonly revision: number;
}

/** A key's text relative to the prefix. */
export const registryKeys = {
  content: (hash: string): string => `${registryPrefix}unit/${hash}`,
  object: (unit: string): string => `${registryPrefix}job/${unit}/object`,
  targetState: (unit: string): string => `${registryPrefix}job/${unit}/target-state`,
  target: (unit: string): string => `${registryPrefix}job/${unit}/target`,
  release: (unit: string): string => `${registryPrefix}release/${unit}`,
  engineLeader: (): string => `${registryPrefix}lease/engine-leader`,
  /** Dynamic metadata: an empty value hides the machine's own. */
  metadata: (machine: string, key: string): string => `${registryPrefix}machines/${machine}/metadata/${key}`,
  /** The cluster's LostMode for units that name none. */
  defaultLost: (): string => `${registryPrefix}defaults/lost`,
  /** The cluster's format, in decimal. */
  format: (): string => `${registryPrefix}format`,
};

/** The number in the key `format`. Migrations are repeatable, so a damaged value can count as an absent one. */
export function formatIn(value: string | null): number {
  return /^\d{1,9}$/.test(value ?? "") ? Number(value) : 0;
}

/** A key-value pair or, with `value` null, its deletion. */
export interface RegistryChange {
  readonly key: string;
  readonly value: string | null;
  readonly revision: number;
}

/** The content of a unit file, shared by all units with the same text. */
export interface UnitContent {
  readonly hash: string;
  readonly text: string;
  readonly options: readonly UnitOption[];
  /** Set if they are the same for every unit with this text, as for the replicas of a service. */
  readonly requirements?: Requirements;
}

/** A unit as the registry has it. */
export interface Unit {
  readonly name: string;
  readonly content: UnitContent;
  readonly requirements: Requirements;
  readonly desired: DesiredState;
  /**
   * The revision that wrote the desired state. Each write is an order: a unit that was launched by an earlier one is stopped and started
   * once more, however short it was to be stopped in between.
   */
  readonly order: number;
  /** The machine it is assigned to; null when it is assigned to none, and for global units. */
  readonly target: string | null;
}

/** A unit was taken from a machine at a revision. */
export interface Release {
  readonly machine: string;
  readonly revision: number;
}

/** What a change of the registry touched. */
export interface RegistryDelta {
  /** Units that came, went or changed, and those with another release. */
  readonly units: ReadonlySet<string>;
  /** Whether units came or went. */
  readonly names: boolean;
  /** Machines that gained or lost a unit, or one of whose units changed. */
  readonly machines: ReadonlySet<string>;
  /** Machines with other dynamic metadata. */
  readonly metadata: ReadonlySet<string>;
  /** Global units or the cluster's defaults changed: that may concern every machine. */
  readonly everywhere: boolean;
  /** Keys of `Registry.records` that changed. */
  readonly records: ReadonlySet<string>;
}

class Touched implements RegistryDelta {
  readonly units = new Set<string>();
  readonly machines = new Set<string>();
  readonly metadata = new Set<string>();
  readonly records = new Set<string>();
  names = false;
  everywhere = false;

  /** A unit as it was or is. */
  unit(unit: Unit | undefined): void {
    if (unit?.requirements.global) this.everywhere = true;
    else if (unit?.target) this.machines.add(unit.target);
  }
}

const noUnits: ReadonlyMap<string, Unit> = new Map();

interface JobKeys {
  hash: string | null;
  desired: DesiredState;
  order: number;
  target: string | null;
}

/** Listed by `reset` or `become`, then changed by `apply` alone; it takes anything that lies under the prefix. */
export class Registry {
  #revision = 0;
  #changeRevision = 0;
  #contents = new Map<string, UnitContent>();
  #jobs = new Map<string, JobKeys>();
  #units = new Map<string, Unit>();
  #global = new Map<string, Unit>();
  /** Units by target, without global ones. */
  #assigned = new Map<string, Map<string, Unit>>();
  /** Usually object and content arrive together; a foreign writer may write the object first. Units by missing hash. */
  #lacking = new Map<string, Set<string>>();
  #releases = new Map<string, Release>();
  #lastRelease = new Map<string, number>();
  /** Dynamic metadata by machine id; an empty text hides the key. */
  #metadata = new Map<string, Map<string, string>>();
  #undrains = new Map<string, number>();
  #drains = new Map<string, number>();
  #records = new Map<string, StoredRecord>();
  /** By service, the machine that each replica with data outside a volume is tied to. */
  #ties = new Map<string, ReadonlyMap<string, string>>();
  #defaultLost: LostMode = lostModeDefault;
  #format = 0;
  #formatRevision = 0;
  #resetRevision = 0;
  #engine: Registry["engine"] = null;

  /** The store's revision that this stands for. 0 before the first list. */
  get revision(): number {
    return this.#revision;
  }

  /** Of the newest change. Another agent can wait for it, but not for `revision`, which after a list may be that of any key in the store. */
  get changeRevision(): number {
    return this.#changeRevision;
  }

  /** Units whose object and content are both there. */
  get units(): ReadonlyMap<string, Unit> {
    return this.#units;
  }

  /** Global units, whatever their desired state. */
  get globalUnits(): ReadonlyMap<string, Unit> {
    return this.#global;
  }

  /** Units whose target is the machine, whatever their desired state. */
  assignedTo(machine: string): ReadonlyMap<string, Unit> {
    return this.#assigned.get(machine) ?? noUnits;
  }

  /** Those to which units are assigned. */
  get machinesWithUnits(): Iterable<string> {
    return this.#assigned.keys();
  }

  get assignedMachineCount(): number {
    return this.#assigned.size;
  }

  get releases(): ReadonlyMap<string, Release> {
    return this.#releases;
  }

  /** The values under `recordsPrefix`, unparsed, by the rest of their key. */
  get records(): ReadonlyMap<string, StoredRecord> {
    return this.#records;
  }

  /** Who claimed the engine last, and when. */
  get engine(): { readonly machine: string; readonly revision: number } | null {
    return this.#engine;
  }

  /** The cluster's format (base/format.ts). */
  get format(): number {
    return this.#format;
  }

  /** The revision that wrote `format`, or 0. */
  get formatRevision(): number {
    return this.#formatRevision;
  }

  /** The cluster's mode for units that name none. */
  get defaultLost(): LostMode {
    return this.#defaultLost;
  }

  /** What becomes of the unit if its machine is lost. */
  lostOf(unit: Unit): LostMode {
    return unit.requirements.lost ?? this.#defaultLost;
  }

  /** Whether the machine may be running a unit with `Lost=stop`. A released unit that was deleted may have been one. */
  hasFencedUnits(machine: string): boolean {
    const isFenced = (unit: Unit | undefined): boolean => !unit || this.lostOf(unit) === "stop";
    for (const unit of this.assignedTo(machine).values()) if (isFenced(unit)) return true;
    for (const [name, release] of this.#releases)
      if (release.machine === machine && isFenced(this.#units.get(name))) return true;
    return false;
  }

  /** The machine's metadata with what was set for it at run time, which wins (fleet.md 8). */
  metadataOf(machine: {
    readonly id: string;
    readonly metadata: Readonly<Record<string, string>>;
  }): Readonly<Record<string, string>> {
    const dynamic = this.#metadata.get(machine.id);
    if (!dynamic) return machine.metadata;
    const merged = new Map([...Object.entries(machine.metadata), ...dynamic]);
    return Object.fromEntries([...merged].filter(([, value]) => value !== ""));
  }

  /** The drained machines, each with the revision at which it was last drained. */
  get drains(): ReadonlyMap<string, number> {
    return this.#drains;
  }

  /** The revision of the machine's last `agent machine undrain`, or 0. */
  undrainedAt(machine: string): number {
    return this.#undrains.get(machine) ?? 0;
  }

  /** The revision of the last list: what happened and was undone before it is not known. */
  get resetRevision(): number {
    return this.#resetRevision;
  }

  /**
   * No unit was taken from the machine after this revision. It is at least the reset's: a release from before it may have been
   * settled, and so be gone from the list, with the machine still knowing nothing of it.
   */
  lastReleaseFrom(machine: string): number {
    return Math.max(this.#resetRevision, this.#lastRelease.get(machine) ?? 0);
  }

  /** The same when all keys have been applied to another registry, which can be done bit by bit and is not used afterwards. */
  become(fresh: Registry, revision: number): RegistryDelta {
    const touched = new Touched();
    touched.everywhere = true;
    touched.names = true;
    for (const { units, releases, assigned, metadata } of [this.#names(), fresh.#names()]) {
      for (const unit of [...units, ...releases]) touched.units.add(unit);
      for (const machine of assigned) touched.machines.add(machine);
      for (const machine of metadata) touched.metadata.add(machine);
    }
    for (const key of [...this.#records.keys(), ...fresh.#records.keys()]) touched.records.add(key);
    this.#records = fresh.#records;
    this.#ties = fresh.#ties;
    this.#contents = fresh.#contents;
    this.#jobs = fresh.#jobs;
    this.#units = fresh.#units;
    this.#global = fresh.#global;
    this.#assigned = fresh.#assigned;
    this.#lacking = fresh.#lacking;
    this.#releases = fresh.#releases;
    this.#lastRelease = fresh.#lastRelease;
    this.#metadata = fresh.#metadata;
    this.#undrains = fresh.#undrains;
    this.#drains = fresh.#drains;
    this.#defaultLost = fresh.#defaultLost;
    this.#engine = fresh.#engine;
    this.#format = fresh.#format;
    this.#formatRevision = fresh.#formatRevision;
    this.#resetRevision = revision;
    this.#changeRevision = fresh.#changeRevision;
    this.#revision = revision;
    return touched;
  }

  #names(): Record<"units" | "releases" | "assigned" | "metadata", Iterable<string>> {
    return {
      units: this.#units.keys(),
      releases: this.#releases.keys(),
      assigned: this.#assigned.keys(),
      metadata: this.#metadata.keys(),
    };
  }

  /** Takes changes in revision order. */
  apply(changes: readonly RegistryChange[], revision: number): RegistryDelta {
    for (const change of changes) this.#changeRevision = Math.max(this.#changeRevision, change.revision);
    const touched = new Touched();
    const jobs = new Set<string>();
    const arrived = new Set<string>();
    for (const change of changes) this.#take(change, { touched, jobs, arrived });
    this.#touchUsersOf(arrived, jobs);
    for (const unit of jobs) this.#rebuild(unit, touched);
    this.#revision = revision;
    return touched;
  }

  #touchUsersOf(hashes: ReadonlySet<string>, jobs: Set<string>): void {
    for (const hash of hashes) {
      for (const unit of this.#lacking.get(hash) ?? []) jobs.add(unit);
      this.#lacking.delete(hash);
    }
  }

  #take(
    change: RegistryChange,
    { touched, jobs, arrived }: { touched: Touched; jobs: Set<string>; arrived: Set<string> },
  ): void {
    const [kind, first = "", second = "", third = ""] = change.key.slice(registryPrefix.length).split("/");
    if (kind === "unit") {
      this.#takeContent(first, change.value);
      arrived.add(first);
    } else if (kind === "job" && unitNameProblem(first) === undefined) {
      this.#takeJob(first, second, change);
      jobs.add(first);
    } else if (kind === "release") {
      this.#takeRelease(first, change);
      touched.units.add(first);
    } else if (kind === "machines" && second === "metadata") {
      this.#takeMetadata(first, third, change.value);
      if (third === drainingKey && change.value === "") this.#undrains.set(first, change.revision);
      else if (third === drainingKey) this.#undrains.delete(first);
      if (third === drainingKey && change.value === "true") this.#drains.set(first, change.revision);
      else if (third === drainingKey) this.#drains.delete(first);
      touched.metadata.add(first);
    } else if (kind === "services") {
      const key = change.key.slice(recordsPrefix.length);
      if (change.value === null) this.#records.delete(key);
      else this.#records.set(key, { value: change.value, revision: change.revision });
      touched.records.add(key);
      if (first === "state") this.#takeTies(second, change.value, jobs);
    } else if (change.key === registryKeys.defaultLost()) {
      this.#defaultLost = lostModeOf(change.value ?? "") ?? lostModeDefault;
      touched.everywhere = true;
    } else if (change.key === registryKeys.format()) {
      this.#format = formatIn(change.value);
      this.#formatRevision = change.value === null ? 0 : change.revision;
    } else if (change.key === registryKeys.engineLeader()) this.#takeEngine(change);
  }

  #takeTies(service: string, state: string | null, jobs: Set<string>): void {
    const before = this.#ties.get(service);
    const after = tiesIn(state);
    for (const unit of [...(before?.keys() ?? []), ...after.keys()])
      if (before?.get(unit) !== after.get(unit) && this.#jobs.has(unit)) jobs.add(unit);
    if (after.size > 0) this.#ties.set(service, after);
    else this.#ties.delete(service);
  }

  #takeContent(hash: string, value: string | null): void {
    const content = value === null ? undefined : readContent(hash, value);
    const requirements = content && commonRequirementsOf(content.options);
    if (content) this.#contents.set(hash, requirements ? { ...content, requirements } : content);
    else this.#contents.delete(hash);
  }

  #takeJob(unit: string, field: string, { value, revision }: RegistryChange): void {
    const keys = this.#jobs.get(unit) ?? { hash: null, desired: "inactive", order: 0, target: null };
    this.#jobs.set(unit, keys);
    if (field === "object") keys.hash = value === null ? null : readHash(value);
    else if (field === "target-state") {
      keys.desired = desiredStateOf(value ?? "") ?? "inactive";
      keys.order = revision;
    } else if (field === "target") {
      if (keys.target !== null && keys.target !== value) this.#lastRelease.set(keys.target, revision);
      keys.target = value;
    }
    if (keys.hash === null && keys.target === null && keys.desired === "inactive") this.#jobs.delete(unit);
  }

  #takeRelease(unit: string, change: RegistryChange): void {
    if (change.value === null) {
      this.#releases.delete(unit);
      return;
    }
    this.#releases.set(unit, { machine: change.value, revision: change.revision });
    this.#lastRelease.set(change.value, change.revision);
  }

  #takeMetadata(machine: string, key: string, value: string | null): void {
    const dynamic = this.#metadata.get(machine) ?? new Map<string, string>();
    if (value === null) dynamic.delete(key);
    else dynamic.set(key, value);
    if (dynamic.size > 0) this.#metadata.set(machine, dynamic);
    else this.#metadata.delete(machine);
  }

  #takeEngine(change: RegistryChange): void {
    const machine = change.value === null ? undefined : field(change.value, "MachineID");
    this.#engine = typeof machine === "string" ? { machine, revision: change.revision } : null;
  }

  #rebuild(name: string, touched: Touched): void {
    const old = this.#units.get(name);
    const unit = this.#build(name, old);
    touched.units.add(name);
    touched.unit(old);
    touched.unit(unit);
    if (!old !== !unit) touched.names = true;
    if (old) this.#unlist(old);
    if (unit) this.#list(unit);
    else this.#units.delete(name);
  }

  #list(unit: Unit): void {
    const { name, target } = unit;
    this.#units.set(name, unit);
    if (unit.requirements.global) this.#global.set(name, unit);
    else if (target !== null) {
      const others = this.#assigned.get(target);
      if (others) others.set(name, unit);
      else this.#assigned.set(target, new Map([[name, unit]]));
    }
  }

  #unlist({ name, target, requirements }: Unit): void {
    if (requirements.global) this.#global.delete(name);
    const others = target === null ? undefined : this.#assigned.get(target);
    if (others?.delete(name) && others.size === 0) this.#assigned.delete(target!);
  }

  #build(name: string, old: Unit | undefined): Unit | undefined {
    const keys = this.#jobs.get(name);
    if (!keys?.hash) return undefined;
    const content = this.#contents.get(keys.hash);
    if (!content) {
      this.#lacking.set(keys.hash, (this.#lacking.get(keys.hash) ?? new Set()).add(name));
      return undefined;
    }
    const plain = old?.content === content && !old.requirements.replica ? old.requirements : undefined;
    const stated = plain ?? content.requirements ?? requirementsOf(name, content.options);
    const machineId = stated.machineId ?? this.#ties.get(stated.replica?.service ?? "")?.get(name) ?? null;
    const tied = machineId === stated.machineId ? stated : { ...stated, machineId };
    const isSame = old?.content === content && old.requirements.machineId === machineId;
    const requirements = isSame ? old.requirements : tied;
    const { desired, order, target } = keys;
    return { name, content, requirements, desired, order, target };
  }
}

/** The value of `unit/<hash>`; undefined if it cannot be read. */
export function readContent(hash: string, value: string): UnitContent | undefined {
  const text = field(value, "Raw");
  if (typeof text !== "string") return undefined;
  try {
    return { hash, text, options: parseUnitFile(text) };
  } catch {
    return undefined;
  }
}

/** The hash in the value of `job/<unit>/object`, as 40 hexadecimal digits; null if it cannot be read. */
export function readHash(value: string): string | null {
  const bytes = field(value, "UnitHash");
  if (!Array.isArray(bytes) || bytes.length !== 20) return null;
  if (!bytes.every((byte) => Number.isInteger(byte) && byte >= 0 && byte <= 255)) return null;
  return Buffer.from(bytes).toString("hex");
}

function field(json: string, name: string): unknown {
  return jsonOrNull(json)?.[name];
}
