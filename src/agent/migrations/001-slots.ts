/**
 * Gives every volume and replica its slot, without a restart or a copy. Release 0.2.0 stored only `homes`, the hosts of a service's data
 * in the order of its replicas. Release 0.3.0 added volume records, ordered by `rank`. Releases 0.4.0 to 0.6.0 recorded the slots only
 * of the volumes that a service mounted.
 */
import type { Catalog } from "../../apps/rollout/controller/core/catalog.ts";
import { recordKeys, type ServiceState, withReplicas } from "../../apps/rollout/controller/core/records.ts";
import { lowestFree, VolumeRecords } from "../../apps/rollout/controller/core/volume-records.ts";
import { type DataMount, dataMountsOf, sharesVolume } from "../../apps/spec/model/mounts.ts";
import type { ServiceSpec } from "../../apps/spec/model/spec.ts";
import { isHostPath, isSameName, type Volume } from "../../apps/spec/model/volumes.ts";
import type { Unit } from "../../units/core/registry.ts";
import type { Rewrite, StoredCluster } from "./migration.ts";

type OldState = ServiceState & { readonly homes?: readonly string[] };
type OldVolume = Omit<Volume, "slot"> & { readonly slot?: number; readonly rank?: number };

/** Each step reads what those before it have written, and changes nothing that they read. */
export function migrateSlots(cluster: StoredCluster): Rewrite[] {
  for (const step of [numberVolumes, recordMountedVolumes, numberReplicas, forgetRecordedHomes]) {
    const rewrites = step(cluster);
    if (rewrites.length > 0) return rewrites;
  }
  return [];
}

const hasSlot = ({ slot }: OldVolume): boolean => slot !== undefined;
const rankOf = ({ rank, instance }: OldVolume): number => rank ?? instance;
const homesOf = (state: OldState | undefined): readonly string[] | undefined =>
  Array.isArray(state?.homes) ? state.homes : undefined;

function numberVolumes({ catalog }: StoredCluster): Rewrite[] {
  return catalog.namesUnder(recordKeys.volumes("")).flatMap((owner) => {
    const record = catalog.volumes(owner);
    if (!record || record.volumes.every(hasSlot)) return [];
    const ordered = record.volumes.toSorted((a, b) => rankOf(a) - rankOf(b));
    const volumes = [...Map.groupBy(ordered, ({ name }) => name).values()].flatMap((directories) =>
      withSlots(directories, hostOrder(directories, ordered, catalog)),
    );
    return { key: recordKeys.volumes(owner), value: { ...record, volumes } };
  });
}

/** The directories of one volume. One on the Nth of `hosts` gets slot N, and the others get the slots that are left. */
function withSlots(directories: readonly Volume[], hosts: readonly string[]): Volume[] {
  const slots = new Map<Volume, number>();
  for (const each of directories.filter(hasSlot)) slots.set(each, each.slot);
  for (const each of directories.filter(({ machine }) => hosts.includes(machine)))
    if (!slots.has(each)) slots.set(each, lowestFree(slots.values(), hosts.indexOf(each.machine) + 1));
  for (const each of directories) if (!slots.has(each)) slots.set(each, lowestFree(slots.values()));
  return [...slots].map(([each, slot]) => ({ ...each, slot }));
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
  const inUse = homesOf(user) ?? [];
  if (inUse.length > 0) return inUse;
  // Nothing has updated this list since the volume was last mounted.
  const homes = homesOf(catalog.state(name.owner)) ?? catalog.remains(name.owner)?.homes ?? [];
  const hasStayed = directories.every(
    ({ machine, copies }) => homes.includes(machine) && copies.length === 0,
  );
  return hasStayed ? homes.filter((id) => all.some(({ machine }) => machine === id)) : [];
}

/** Records the directories of a service where they lie, also those that only a rollback would mount again. */
function recordMountedVolumes(cluster: StoredCluster): Rewrite[] {
  const { catalog } = cluster;
  return catalog.states().flatMap((state) => {
    const { name, stable } = state;
    const records = new VolumeRecords(catalog);
    if (state.slots || !records.isReadable(name)) return [];
    const deployed = catalog.stableVersion(name);
    for (const version of [catalog.goalVersion(state), deployed && withReplicas(deployed, stable!.replicas)])
      if (version) recordMounts({ state, spec: version.spec, records }, cluster);
    const value = records.changed.get(name);
    return value ? { key: recordKeys.volumes(name), value } : [];
  });
}

interface Service {
  readonly state: OldState;
  readonly spec: ServiceSpec;
  readonly records: VolumeRecords;
}

function recordMounts(service: Service, cluster: StoredCluster): void {
  const { state, spec, records } = service;
  const { catalog } = cluster;
  const homes = homesOf(state) ?? [];
  // Under later releases, `homes` may also list hosts without data.
  const listed = state.provenance || catalog.volumes(state.name) ? [] : homes;
  for (const mount of dataMountsOf(spec).filter(({ owner }) => owner === state.name)) {
    const running = hostsThatMount(mount, catalog);
    if (isHostPath(mount)) {
      if (running.length === 1) recordHostPath(mount, running[0]!, service, cluster);
      continue;
    }
    const hosts = [...new Set([...homes.filter((id) => running.includes(id)), ...running, ...listed])];
    if (mount.sharing !== "shared") add(mount, hosts, records, cluster);
    else if (records.instances(mount).length === 0) add(mount, hosts.slice(0, 1), records, cluster);
  }
}

function hostsThatMount({ owner, name }: DataMount, catalog: Catalog): string[] {
  const mountsIt = ({ requirements }: Unit): boolean => {
    const version = catalog.version(owner, requirements.replica!.version);
    return version?.spec.volumes.some(({ source }) => source === name) === true;
  };
  return catalog
    .replicasOf(owner)
    .filter((unit) => unit.desired === "launched" && mountsIt(unit))
    .flatMap(({ target }) => target ?? []);
}

function recordHostPath(
  path: DataMount,
  machine: string,
  { spec, records }: Service,
  cluster: StoredCluster,
): void {
  const [first, ...later] = records.instances(path);
  if (!first) {
    add(path, [machine], records, cluster);
    return;
  }
  // When it scaled down, release 0.3.0 could record the path on the host of the replica that left.
  const isBesideData = dataMountsOf(spec).some(
    (each) => !isHostPath(each) && records.inSlot(1, each)?.machine === machine,
  );
  if (isBesideData && first.machine !== machine && later.length === 0)
    records.put({ ...first, machine, host: nameOf(machine, cluster) });
}

function add(
  mount: DataMount,
  hosts: readonly string[],
  records: VolumeRecords,
  cluster: StoredCluster,
): void {
  // Only later releases run tasks, after which the records are complete.
  if (records.of(mount.owner).lastGeneration > 0) return;
  for (const machine of hosts.filter((id) => !records.on(id, mount))) {
    const place = { machine, host: nameOf(machine, cluster), generation: 0 };
    const volume = records.add(mount, { ...place, createdAt: cluster.wallMs });
    records.put({ ...volume, services: [mount.owner] });
  }
}

function nameOf(machine: string, cluster: StoredCluster): string {
  return cluster.hostName(machine) || machine.slice(0, 8);
}

function numberReplicas({ catalog }: StoredCluster): Rewrite[] {
  return catalog.states().flatMap((state) => {
    const slots = slotsOfUnits(state, catalog);
    const isRecorded = state.slots && Object.keys(slots).every((unit) => unit in state.slots!);
    return isRecorded ? [] : { key: recordKeys.state(state.name), value: { ...state, slots } };
  });
}

/** The slots of the units that name none, or another than that of the directory on their host. */
function slotsOfUnits(state: ServiceState, catalog: Catalog): Record<string, number> {
  const units = catalog.replicasOf(state.name);
  const slots: Record<string, number> = {};
  const takenByVersion = new Map(
    units.map(({ requirements }) => [requirements.replica!.version, [] as number[]]),
  );
  const undecided: Unit[] = [];
  for (const unit of units) {
    const replica = unit.requirements.replica!;
    const taken = takenByVersion.get(replica.version)!;
    const recorded = state.slots && (state.slots[unit.name] ?? replica.slot);
    const slot = recorded ?? slotOfData(unit, taken, catalog);
    if (slot === undefined) {
      undecided.push(unit);
      continue;
    }
    if (slot !== replica.slot) slots[unit.name] = slot;
    taken.push(slot);
  }
  undecided.sort((a, b) => a.name.length - b.name.length || (a.name < b.name ? -1 : 1));
  for (const { name, requirements } of undecided) {
    const { version, spareFor = "" } = requirements.replica!;
    const taken = takenByVersion.get(version)!;
    slots[name] = slots[spareFor] ?? lowestFree(taken);
    taken.push(slots[name]);
  }
  return slots;
}

/** A unit that is pinned to a named volume has the slot of that directory, whatever its text says. */
function slotOfData(
  { target, requirements }: Unit,
  taken: readonly number[],
  catalog: Catalog,
): number | undefined {
  const { service, version, slot: named } = requirements.replica!;
  const spec = catalog.version(service, version)?.spec;
  const [mount] = spec && !sharesVolume(spec) ? dataMountsOf({ ...spec, replicas: 1 }) : [];
  const slot = mount && new VolumeRecords(catalog).on(target ?? requirements.machineId, mount)?.slot;
  if (!mount || slot === undefined) return named;
  if (requirements.machineId && !isHostPath(mount)) return slot;
  // Several replicas may be on the host of a path.
  return named ?? (taken.includes(slot) ? undefined : slot);
}

/** Afterwards, the `homes` of a removed service stand only for volumes of release 0.2.0 that have no record. */
function forgetRecordedHomes({ catalog }: StoredCluster): Rewrite[] {
  return catalog.removedNames().flatMap((name) => {
    const remains = catalog.remains(name);
    if (!remains?.homes.length || !(remains.provenance || catalog.volumes(name))) return [];
    return { key: recordKeys.removed(name), value: { ...remains, homes: [] } };
  });
}
