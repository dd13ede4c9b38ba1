/**
 * Derives the slots of services that earlier releases deployed, without a restart or a copy. Release 0.2.0 stored only `homes`, the hosts
 * of a service's data in the order of its replicas. Release 0.3.0 added volume records, ordered by `rank`.
 *
 * While the format gate is closed, an earlier release may lead again, so the slots are derived at each read and stored as `homes` and
 * `rank`. Once it is open, they are recorded.
 */

import type { MachineTable } from "../../../../units/core/machine-table.ts";
import type { Unit } from "../../../../units/core/registry.ts";
import { settingFeature } from "../../../../units/core/replica.ts";
import { dataMountsOf, sharesVolume } from "../../../spec/mounts.ts";
import type { ServiceSpec } from "../../../spec/spec.ts";
import {
  isHostPath,
  isSameName,
  type OwnerRecord,
  type Volume,
  type VolumeName,
} from "../../../spec/volumes.ts";
import type { Remains, ServiceState, Version } from "../records.ts";
import { lowestFree, type VolumeCatalog, VolumeRecords } from "../volume-records.ts";

/** The catalog reads through this file, so this file cannot import it. */
interface Catalog extends VolumeCatalog {
  state(service: string): ServiceState | undefined;
  remains(service: string): Remains | undefined;
  version(service: string, version: number | undefined): Version | undefined;
  specsInUse(state: ServiceState): ServiceSpec[];
  replicasOf(service: string): Unit[];
  storedVolumes(owner: string): OwnerRecord | undefined;
}

interface Cluster {
  readonly catalog: Catalog;
  readonly table: MachineTable;
  readonly wallMs: number;
}

interface Plan {
  readonly cluster: Cluster;
  readonly state: ServiceState;
  readonly volumes: VolumeRecords;
  set(changes: Partial<ServiceState>): void;
}

type EarlierVolume = Omit<Volume, "slot"> & { readonly slot?: number; readonly rank?: number };

/** A host offers it once it has this release and its format gate is open. */
export const slotsFeature: string = settingFeature("volumes.sharing=shared");

/** False if the host may run a release that deletes the data of an image's VOLUME. ReplicaSet= came with the first that saves it. */
export function savesImageData(machine: string | null, { table }: Pick<Cluster, "table">): boolean {
  return (
    table.machines
      .get(machine ?? "")
      ?.report.machine.offer?.features.includes(settingFeature("replicaSet")) !== false
  );
}

export function recordsSlots({ table }: Pick<Cluster, "table">): boolean {
  return [...table.machines.values()].every(
    ({ report }) => report.machine.offer?.features.includes(slotsFeature) !== false,
  );
}

const hasSlot = ({ slot }: EarlierVolume): boolean => slot !== undefined;
const rankOf = ({ rank, instance }: EarlierVolume): number => rank ?? instance;

export function withSlots(record: OwnerRecord, catalog: Catalog): OwnerRecord {
  if (record.volumes.every(hasSlot)) return record;
  const ordered = record.volumes.toSorted((a, b) => rankOf(a) - rankOf(b));
  const volumes = [...Map.groupBy(ordered, ({ name }) => name).values()].flatMap((directories) => {
    const hosts = hostOrder(directories, ordered, catalog);
    const slots = new Map<Volume, number>();
    for (const each of directories.filter(hasSlot)) slots.set(each, each.slot);
    for (const each of directories.filter(({ machine }) => hosts.includes(machine)))
      if (!slots.has(each)) slots.set(each, lowestFree(slots.values(), hosts.indexOf(each.machine) + 1));
    for (const each of directories) if (!slots.has(each)) slots.set(each, lowestFree(slots.values()));
    return [...slots].map(([each, slot]) => ({ ...each, slot }));
  });
  return { ...record, volumes };
}

/** The hosts of the replicas that mount a volume, or else of those that its owner has or had. */
function hostOrder(
  directories: readonly Volume[],
  all: readonly Volume[],
  catalog: Catalog,
): readonly string[] {
  const [name] = directories as [Volume];
  if (isHostPath(name)) return [];
  const user = [name.owner, ...directories.flatMap(({ services }) => services)]
    .flatMap((service) => catalog.state(service) ?? [])
    .find((state) =>
      catalog
        .specsInUse(state)
        .flatMap(dataMountsOf)
        .some((mount) => isSameName(mount, name)),
    );
  if (user?.homes.length) return user.homes;
  // Nothing has updated this list since the volume was last mounted.
  const { homes = [] } = catalog.state(name.owner) ?? catalog.remains(name.owner) ?? {};
  const hasStayed = directories.every(
    ({ machine, copies }) => homes.includes(machine) && copies.length === 0,
  );
  return hasStayed ? homes.filter((id) => all.some(({ machine }) => machine === id)) : [];
}

/** The record as it is written. */
export function storedForm(owner: string, record: OwnerRecord, cluster: Cluster): object {
  const isOpen = recordsSlots(cluster) || cluster.catalog.storedVolumes(owner)?.volumes.some(hasSlot);
  const volumes = record.volumes.map(({ slot, sharing, ...volume }) => ({
    ...volume,
    rank: slot === volume.instance ? undefined : slot,
    ...(isOpen && { slot, sharing }),
  }));
  return { ...record, volumes };
}

/** The slots of the units that name none, or another than that of the directory on their host. */
export function slotsOfUnits(service: string, catalog: Catalog): Readonly<Record<string, number>> {
  const recorded = catalog.state(service)?.slots;
  const units = catalog.replicasOf(service);
  const records = new VolumeRecords(catalog);
  const slots: Record<string, number> = {};
  const taken = new Map(units.map(({ requirements }) => [requirements.replica!.version, [] as number[]]));
  const open = units.filter(({ name, target, requirements: { replica, machineId } }) => {
    let slot = recorded && (recorded[name] ?? replica!.slot);
    if (slot === undefined) {
      const spec = catalog.version(service, replica!.version)?.spec;
      const [mount] = spec && !sharesVolume(spec) ? dataMountsOf({ ...spec, replicas: 1 }) : [];
      const ofData = mount && records.on(target ?? machineId, mount)?.slot;
      const isOwn = mount && machineId && !isHostPath(mount);
      // Several replicas may be on the host of a path.
      const isFree = ofData !== undefined && !taken.get(replica!.version)!.includes(ofData);
      slot = (isOwn ? ofData : undefined) ?? replica!.slot ?? (isFree ? ofData : undefined);
    }
    if (slot === undefined) return true;
    if (slot !== replica!.slot) slots[name] = slot;
    taken.get(replica!.version)!.push(slot);
    return false;
  });
  for (const { name, requirements } of open.sort(
    (a, b) => a.name.length - b.name.length || (a.name < b.name ? -1 : 1),
  )) {
    const { version, spareFor = "" } = requirements.replica!;
    slots[name] = slots[spareFor] ?? lowestFree(taken.get(version)!);
    taken.get(version)!.push(slots[name]);
  }
  return slots;
}

/** The controller's first step for each service. `goal` is the spec that should run. */
export function migrate(plan: Plan, goal: ServiceSpec | undefined): void {
  const { state, cluster, volumes: records } = plan;
  const mounts = goal ? dataMountsOf(goal) : [];
  if (!state.slots) adoptRunning(plan, goal);
  const directories = mounts.flatMap((mount) => records.instances(mount)).sort((a, b) => a.slot - b.slot);
  const homes = [...new Set(directories.map(({ machine }) => machine))];
  if (goal && sharesVolume(goal)) homes.splice(1);
  if (goal && (homes.length !== state.homes.length || homes.some((id, index) => id !== state.homes[index])))
    if (homes.length > 0 || records.of(state.name).volumes.length > 0)
      // Without a record, the list is all that is known of a volume of release 0.2.0.
      plan.set({ homes });
  if (records.changed.size > 0 || !recordsSlots(cluster)) return;
  for (const owner of new Set([state.name, ...mounts.map((mount) => mount.owner)]))
    if (cluster.catalog.storedVolumes(owner)?.volumes.every(hasSlot) === false)
      records.changed.set(owner, records.of(owner));
  const slots = slotsOfUnits(state.name, cluster.catalog);
  const isRecorded = state.slots && Object.keys(slots).every((unit) => unit in state.slots!);
  if (!isRecorded) plan.set({ slots });
}

/** Records the directories of release 0.2.0 where they lie. The hosts of running replicas come first. */
function adoptRunning({ state, cluster, volumes: records }: Plan, goal: ServiceSpec | undefined): void {
  const { catalog } = cluster;
  for (const mount of goal ? dataMountsOf(goal) : []) {
    if (mount.owner !== state.name) continue;
    const mountsIt = (version: number | undefined): boolean =>
      catalog.version(state.name, version)?.spec.volumes.some(({ source }) => source === mount.name) === true;
    const running = catalog
      .replicasOf(state.name)
      .filter(
        ({ desired, requirements }) => desired === "launched" && mountsIt(requirements.replica!.version),
      )
      .flatMap(({ target }) => target ?? []);
    const [first, ...later] = records.instances(mount);
    if (isHostPath(mount)) {
      const [machine, other] = running;
      if (!machine || other) continue;
      // When it scaled down, release 0.3.0 could record the path on the host of the replica that left.
      const isBesideData = dataMountsOf(goal!).some(
        (each) => !isHostPath(each) && records.inSlot(1, each)?.machine === machine,
      );
      if (!first) adopt(mount, running, records, cluster);
      else if (isBesideData && first.machine !== machine && later.length === 0)
        records.put({ ...first, machine, host: cluster.table.nameOf(machine) || machine.slice(0, 8) });
      continue;
    }
    const listed = unrecordedHosts(state.name, catalog);
    const hosts = [...new Set([...state.homes.filter((id) => running.includes(id)), ...running, ...listed])];
    adopt(mount, mount.sharing === "shared" ? hosts.slice(0, first ? 0 : 1) : hosts, records, cluster);
  }
}

/** Records a volume that release 0.2.0 may have left, and that no service mounts now. */
export function adoptRemoved(name: VolumeName, records: VolumeRecords, cluster: Cluster): void {
  if (!isHostPath(name) && records.instances(name).length === 0)
    adopt(name, unrecordedHosts(name.owner, cluster.catalog), records, cluster);
}

/** The hosts with data of a service that only release 0.2.0 has deployed. */
export function unrecordedHosts(service: string, catalog: Catalog): readonly string[] {
  const state = catalog.state(service);
  const { homes = [], provenance } = state ?? catalog.remains(service) ?? {};
  return provenance || state?.slots || catalog.storedVolumes(service) ? [] : homes;
}

function adopt(
  name: VolumeName,
  hosts: readonly string[],
  records: VolumeRecords,
  { table, wallMs }: Cluster,
): void {
  // Only later releases run tasks, after which the records are complete.
  if (records.of(name.owner).lastGeneration > 0) return;
  for (const machine of hosts.filter((id) => !records.on(id, name))) {
    const host = table.nameOf(machine) || machine.slice(0, 8);
    const volume = records.add(name, { machine, host, generation: 0, createdAt: wallMs });
    records.put({ ...volume, services: [name.owner] });
  }
}

/** The list of a service with slots could be taken for volumes of release 0.2.0. */
export function remainsOf(
  { name, nextSerial, stable, homes, slots, provenance, pathHosts }: ServiceState,
  catalog: Catalog,
): Remains {
  const earlier = catalog.remains(name)?.homes ?? [];
  return { nextSerial, homes: stable && !slots ? homes : earlier, provenance, pathHosts };
}
