/**
 * Where the data of each slot is, and where new data may go.
 *
 * 1. Slot N mounts directory N of a per-replica volume, and directory 1 of a shared one.
 * 2. A slot runs on the host of its directories. So do the slots of other services that mount one of them.
 * 3. Slots without a directory take a host that all of them may use, and that has no other directory of their volumes.
 * 4. With a standby, that host is the project's primary.
 */
import { offers } from "../../../../../units/core/replica.ts";
import type { MachineDescription } from "../../../../../units/core/report.ts";
import { machineFits } from "../../../../../units/core/requirements.ts";
import { type DataMount, dataMountsOf, sharesVolume } from "../../../../spec/model/mounts.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec, VolumeSpec } from "../../../../spec/model/spec.ts";
import { isNamedVolume } from "../../../../spec/model/spec.ts";
import {
  isRunning,
  overlaps,
  type StandbyRecord,
  type Volume,
  type VolumeName,
  volumesFeature,
} from "../../../../spec/model/volumes.ts";
import type { Catalog } from "../catalog.ts";
import { type Cluster, hostName } from "../observe.ts";
import type { Provenance } from "../records.ts";
import { constraintsOf } from "../template.ts";
import type { VolumeRecords } from "../volume-records.ts";

export interface SlotMount extends DataMount {
  /** That of the directory. */
  readonly slot: number;
  /** Undefined until it is created. */
  readonly directory: Volume | undefined;
}

/** What has to be on one host. */
export interface Group {
  readonly specs: readonly ServiceSpec[];
  readonly mounts: readonly SlotMount[];
  readonly directories: readonly Volume[];
}

export class Placement {
  readonly cluster: Cluster;
  readonly records: VolumeRecords;
  readonly #deployed: readonly ServiceSpec[];

  /** `deployed` are the specs of a command that is being decided. They count instead of the stored ones. */
  constructor(cluster: Cluster, records: VolumeRecords, deployed: readonly ServiceSpec[] = []) {
    this.cluster = cluster;
    this.records = records;
    this.#deployed = deployed;
  }

  /** A slot stays with a host path that it had as the only replica, or as a member of a database. */
  mountsOf(spec: ServiceSpec, slot: number): SlotMount[] {
    const own = dataMountsOf(spec);
    const all = Number(spec.replicas) > 1 ? dataMountsOf({ ...spec, replicas: 1 }) : own;
    return all.flatMap((mount) => {
      const number = mount.sharing === "shared" ? 1 : slot;
      const directory = this.records.inSlot(number, mount);
      return directory || own.some(({ name }) => name === mount.name)
        ? { ...mount, slot: number, directory }
        : [];
    });
  }

  groupOf(spec: ServiceSpec, slot: number): Group {
    const [specs, mounts] = [[spec], this.mountsOf(spec, sharesVolume(spec) ? 1 : slot)];
    const others = new Set(mounts.length > 0 ? this.#neighboursOf(spec, mounts) : []);
    for (const mount of mounts)
      for (const other of others) {
        const hasSlot = mount.slot <= Math.max(1, Number(other.replicas));
        if (!hasSlot || !other.volumes.some(({ owner = other.name }) => owner === mount.owner)) continue;
        const theirs = this.mountsOf(other, mount.slot);
        if (!theirs.some((each) => isSameDirectory(each, mount))) continue;
        others.delete(other);
        specs.push(other);
        mounts.push(...theirs);
      }
    const directories = mounts.flatMap(
      (mount) =>
        mount.directory ??
        this.records.of(mount.owner).volumes.filter((each) => isSameDirectory(each, mount)),
    );
    return { specs, mounts, directories };
  }

  /** Undefined if no directory ties the slot to a host. */
  hostOf(spec: ServiceSpec, slot: number): string | undefined {
    if (spec.volumes.length === 0) return undefined;
    const own = this.mountsOf(spec, slot).find(({ directory }) => directory)?.directory;
    return (own ?? this.groupOf(spec, slot).directories[0])?.machine ?? this.#standbyOf(spec)?.primary;
  }

  #standbyOf({ name, standby }: ServiceSpec): StandbyRecord | undefined {
    return standby && this.records.standby(projectOf(name));
  }

  /** The hosts that the service cannot do without. */
  hostsOf(spec: ServiceSpec): string[] {
    if (spec.replicas !== "all")
      return slotsUpTo(spec.replicas || 1).flatMap((slot) => this.hostOf(spec, slot) ?? []);
    return dataMountsOf(spec).flatMap((mount) => this.records.instances(mount).map(({ machine }) => machine));
  }

  /** The hosts that cannot take the directories of a slot that has none. */
  unsuitableHosts(spec: ServiceSpec, slot: number): string[] {
    const { specs, mounts } = this.groupOf(spec, slot);
    const ofFirstSlot = slot > 1 && !sharesVolume(spec) ? specs.map((each) => this.hostOf(each, 1)) : [];
    return [...this.cluster.table.machines.keys()].filter(
      (id) =>
        ofFirstSlot.includes(id) ||
        !specs.every((each) => fits(each, id, this.cluster)) ||
        !mounts.every((each) => this.#canHold(id, each)),
    );
  }

  /** Records the missing directories of a slot on `machine`, and returns them. Null if the slot cannot run there. */
  place(spec: ServiceSpec, slot: number, machine: string): Volume[] | null {
    const { cluster, records } = this;
    const isGlobal = spec.replicas === "all";
    const host = isGlobal ? machine : this.hostOf(spec, slot);
    if (host ? host !== machine : this.unsuitableHosts(spec, slot).includes(machine)) return null;
    const mounts = this.mountsOf(spec, slot).map((mount) =>
      isGlobal ? { ...mount, directory: records.on(machine, mount) } : mount,
    );
    if (!mounts.every((mount) => this.#canHold(machine, mount))) return null;
    return mounts
      .filter(({ directory }) => !directory)
      .map((mount) => {
        // Once data has been left behind, the host may have a directory of this name that is not the new one.
        const next =
          records.of(mount.owner).lastGeneration && records.newGeneration([mount.owner], cluster.wallMs);
        const generation = followsRecords(machine, cluster) ? next : 0;
        const host = hostName(machine, cluster);
        const place = { machine, host, generation, createdAt: cluster.wallMs };
        const standby = this.#standbyOf(spec);
        if (standby?.primary !== machine) return records.add(mount, place, mount.slot);
        // A failover that was decided without this volume then fails its comparison.
        records.putStandby(projectOf(spec.name), standby);
        return records.add(mount, { ...place, subvolume: standby.subvolume }, mount.slot);
      });
  }

  #canHold(machine: string, mount: SlotMount): boolean {
    if (mount.directory) return mount.directory.machine === machine;
    return !this.records.instances(mount).some(
      (other) =>
        other.machine === machine ||
        (isRunning(other.task) && other.task.to === machine) ||
        // Such a host would mount the copy.
        (!followsRecords(machine, this.cluster) && other.copies.some((copy) => copy.machine === machine)),
    );
  }

  /** The latest specs of the other services that may mount the same volumes. */
  #neighboursOf({ name }: ServiceSpec, mounts: readonly VolumeName[]): ServiceSpec[] {
    const { catalog } = this.cluster;
    const users = mounts.flatMap((mount) => [
      mount.owner,
      ...this.records.instances(mount).flatMap(({ services }) => services),
    ]);
    const stored = [...new Set([name, ...users].map(projectOf))]
      .flatMap((project) => catalog.inProject(project))
      .filter((other) => !this.#deployed.some((spec) => spec.name === other))
      .flatMap((other) => latestSpec(other, catalog) ?? []);
    return [...this.#deployed, ...stored].filter((spec) => spec.name !== name && spec.volumes.length > 0);
  }
}

/** Also true for a host path and one below it. */
function isSameDirectory(one: VolumeName & { readonly slot: number }, other: SlotMount): boolean {
  return one.slot === other.slot && one.owner === other.owner && overlaps(one, other);
}

/** What the service runs once its rollout has ended. */
export function latestSpec(service: string, catalog: Catalog): ServiceSpec | undefined {
  const state = catalog.state(service);
  if (!state || state.removing) return undefined;
  return state.rollout.phase === "rolling-back"
    ? catalog.goalVersion(state)?.spec
    : catalog.specsInUse(state).at(-1);
}

export function slotsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1);
}

/** Null if the host does not report to this leader. */
export function fits(spec: ServiceSpec, id: string, { table, catalog }: Cluster): boolean | null {
  const machine = table.machines.get(id)?.report.machine;
  return machine ? isEligible(spec, machine, catalog) : null;
}

export function isEligible(spec: ServiceSpec, machine: MachineDescription, { registry }: Catalog): boolean {
  return (
    (spec.constraints ?? []).every((each) => !machine.offer || offers(machine.offer, each)) &&
    machineFits(constraintsOf(spec), { id: machine.id, metadata: registry.metadataOf(machine) })
  );
}

/** True if the placement constraints keep these services on different hosts. */
export function areKeptApart(specs: readonly ServiceSpec[], cluster: Cluster): boolean {
  const hosts = [...cluster.table.machines.keys()];
  const fitAll = (some: readonly ServiceSpec[]): boolean =>
    hosts.some((id) => some.every((spec) => fits(spec, id, cluster)));
  return !fitAll(specs) && specs.every((spec) => fitAll([spec]));
}

export function followsRecords(machine: string, { table }: Cluster): boolean {
  return table.machines.get(machine)?.report.machine.offer?.features.includes(volumesFeature) === true;
}

/** For a stored spec. The leader writes the sharing into a named volume's mount only where its owner would imply another. */
export function isStatedInVersion(mount: VolumeSpec, { statedSharing }: Provenance): boolean {
  return (
    statedSharing?.includes(mount.source) || (isNamedVolume(mount) && !mount.owner && Boolean(mount.sharing))
  );
}
