/**
 * Keeps replicas with their data. The volume records say where the data is, and a service's `homes` list those hosts in the order in
 * which its replicas use them: N replicas run on the first N, so that scaling never changes which data a replica has.
 */
import { dataMountsOf, sharesVolume } from "../../spec/mounts.ts";
import { projectOf } from "../../spec/names.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import {
  isHeld,
  isHostPath,
  isRunning,
  isSameName,
  nameOfMount,
  rankOf,
  relocated,
  type Volume,
  type VolumeName,
  volumeId,
  volumesFeature,
} from "../../spec/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { type Cluster, hostName, type Replica } from "./observe.ts";
import type { Plan } from "./plan.ts";
import type { ServiceState, Version } from "./records.ts";
import type { VolumeRecords } from "./volume-records.ts";

type Homes = Pick<ServiceState, "homes" | "abandoned">;

/** The hosts for the replicas of `spec`. A service that shares a volume has at most one. */
export function volumeHostsOf(
  state: Homes,
  spec: ServiceSpec,
  records: VolumeRecords,
  catalog: Catalog,
): string[] {
  const mounts = sharesVolume(spec) ? linkedMounts(spec, catalog) : dataMountsOf(spec);
  const lists = mounts.map((name) => records.instances(name));
  const volumes = sharesVolume(spec) ? lists.flat() : inReplicaOrder(lists);
  const rank = ({ machine }: Volume): number => state.homes.indexOf(machine) + 1 || state.homes.length + 1;
  const ordered = sharesVolume(spec) ? volumes : volumes.toSorted((a, b) => rank(a) - rank(b));
  const vacated = new Set(volumes.flatMap(({ copies }) => copies.map(({ machine }) => machine)));
  const recorded = ordered.map(({ machine }) => machine);
  const listed = state.homes.filter((id) => recorded.includes(id) || !vacated.has(id));
  // A listed host may have data of an earlier release that is not recorded yet.
  const isListed =
    !sharesVolume(spec) && !volumes.some(isHostPath) && recorded.every((id) => listed.includes(id));
  const hosts = new Set(isListed ? listed : [...recorded, ...listed]);
  hosts.delete(state.abandoned ?? "");
  return [...hosts].slice(0, sharesVolume(spec) ? 1 : undefined);
}

/** Merges the instances of several volumes, and keeps the order within each. Where those orders conflict, the first volume decides. */
function inReplicaOrder(lists: readonly (readonly Volume[])[]): Volume[] {
  if (lists.length < 2) return lists.flat();
  const merged: Volume[] = [];
  let rest = lists;
  for (;;) {
    const heads = rest.flatMap((list) => list[0] ?? []);
    const isNext = ({ machine }: Volume): boolean =>
      rest.every((list) => list.findIndex((each) => each.machine === machine) <= 0);
    const next = heads.find(isNext) ?? heads[0];
    if (!next) return merged;
    merged.push(...rest.flat().filter(({ machine }) => machine === next.machine));
    rest = rest.map((list) => list.filter(({ machine }) => machine !== next.machine));
  }
}

/** Its own mounts, shared ones first, then those of the services that a chain of shared volumes leads to. */
function linkedMounts(spec: ServiceSpec, catalog: Catalog): VolumeName[] {
  const shared = spec.volumes.filter(({ owner }) => owner).map((mount) => nameOfMount(spec.name, mount));
  const linked = [...shared, ...dataMountsOf(spec)];
  // A service of another project counts once it has mounted one of these volumes.
  const users = linked.flatMap(({ owner }) => [
    owner,
    ...(catalog.volumes(owner)?.volumes.flatMap(({ services }) => services) ?? []),
  ]);
  const names = [...new Set([spec.name, ...users].map(projectOf))].flatMap((project) =>
    catalog.inProject(project),
  );
  const others = new Set(
    names
      .flatMap((name) => catalog.state(name) ?? [])
      .map((state) => catalog.specsInUse(state).flatMap(dataMountsOf)),
  );
  for (const mount of linked)
    for (const mounts of others)
      if (mounts.some((other) => isSameName(other, mount)) && others.delete(mounts)) linked.push(...mounts);
  return linked;
}

/** Brings the records and `homes` up to date with what runs. This also adopts the volumes of earlier releases where they lie. */
export function recordVolumes(plan: Plan, goal: Version | undefined): void {
  const { volumes: records, cluster } = plan;
  const placed = plan.replicas.filter(({ unit, machine }) => unit.desired === "launched" && machine !== null);
  const mounts = goal ? dataMountsOf(goal.spec) : [];
  for (const name of mounts.filter((each) => records.instances(each).length === 0))
    for (const machine of earlierHosts(plan, name, goal!.spec, placed)) add(plan, name, machine, 0);
  for (const replica of placed) {
    for (const name of mountsOf(replica, plan)) {
      const isUnknown =
        !isHostPath(name) && replica.pin !== null && !hasCopyOn(replica.pin, records.instances(name));
      const volume =
        records.on(replica.machine, name) ?? (isUnknown ? add(plan, name, replica.pin!, 0) : null);
      if (volume) markUsed(plan, volume, ["healthy", "stable", "succeeded"].includes(replica.health));
    }
  }
  if (!goal || mounts.length === 0) return;
  const homes = volumeHostsOf(plan.state, goal.spec, records, cluster.catalog);
  if (`${homes}` !== `${plan.state.homes}`) plan.set({ homes });
  for (const name of mounts) recordOrder(plan, name, homes);
}

/** The records must have the order of `homes`, because they outlast the service. */
function recordOrder({ volumes: records, state }: Plan, name: VolumeName, homes: readonly string[]): void {
  const volumes = records.instances(name).filter(({ machine }) => homes.includes(machine));
  const ranks = volumes.map(({ machine }) => homes.indexOf(machine) + 1);
  const ascend = (list: number[]): boolean => list.every((rank, i) => rank >= (list[i - 1] ?? 0));
  if (ascend(ranks)) return;
  // A first deploy may still fail, so it must not change the order among the instances with data.
  if (!state.stable && !ascend(ranks.filter((_, i) => volumes[i]!.hasData))) return;
  for (const [i, volume] of volumes.entries())
    records.put({ ...volume, rank: ranks[i] === volume.instance ? undefined : ranks[i] });
}

/** Where the data of a volume without a record is. The hosts of running replicas come first. */
function earlierHosts(plan: Plan, name: VolumeName, spec: ServiceSpec, placed: readonly Replica[]): string[] {
  const running = placed.filter((replica) => mountsOf(replica, plan).some((each) => isSameName(each, name)));
  const machines = running.map(({ machine }) => machine!);
  const { homes } = plan.state;
  if (isHostPath(name)) return machines.slice(0, 1);
  if (sharesVolume(spec)) return [...machines, ...(name.owner === spec.name ? homes : [])].slice(0, 1);
  if (machines.length === 0) return [...homes];
  const ordered = homes.toSorted((a, b) => Number(machines.includes(b)) - Number(machines.includes(a)));
  plan.set({ homes: ordered });
  return [...new Set([...ordered, ...machines])];
}

function mountsOf({ version }: Replica, plan: Plan): VolumeName[] {
  return plan.version(version)?.spec.volumes.map((mount) => nameOfMount(plan.state.name, mount)) ?? [];
}

export function hasCopyOn(machine: string, volumes: readonly Volume[]): boolean {
  return volumes.some(({ copies }) => copies.some((copy) => copy.machine === machine));
}

function add(plan: Plan, name: VolumeName, machine: string, generation: number): Volume {
  const host = hostName(machine, plan.cluster);
  const rank = Math.max(0, ...plan.volumes.instances(name).map(rankOf)) + 1;
  const added = plan.volumes.add(name, { machine, host, generation, createdAt: plan.cluster.wallMs });
  // It takes the number, and so the backups, of a removed instance, but must not come before the others.
  const volume = added.instance === rank ? added : plan.volumes.put({ ...added, rank });
  plan.events.push(`volume ${volumeId(volume)} is on ${host}`);
  return markUsed(plan, volume, false);
}

function markUsed(plan: Plan, volume: Volume, hasData: boolean): Volume {
  const { name } = plan.state;
  if (volume.services.includes(name) && (volume.hasData || !hasData)) return volume;
  const services = [...new Set([...volume.services, name])];
  return plan.volumes.put({ ...volume, services, hasData: volume.hasData || hasData });
}

export function followsRecords(machine: string, { table }: Cluster): boolean {
  return table.machines.get(machine)?.report.machine.offer?.features.includes(volumesFeature) === true;
}

/** Records the volumes of a replica that is about to start on `machine`. False if that host cannot have them. */
export function placeVolumes(plan: Plan, { spec }: Version, machine: string): boolean {
  const { volumes: records, cluster, state } = plan;
  const missing = dataMountsOf(spec).filter((name) => !records.on(machine, name));
  const isMarked = followsRecords(machine, cluster);
  if (!isMarked && missing.some((name) => hasCopyOn(machine, records.instances(name)))) return false;
  for (const name of missing) {
    const instances = records.instances(name);
    // An instance of a host path, or of a shared volume, elsewhere is this replica's data. The deploy's checks leave only races here.
    const abandoned = instances.find((volume) => volume.machine === state.abandoned);
    const isSingle = isHostPath(name) || sharesVolume(spec);
    if (isSingle && instances.length > 0 && !abandoned) return false;
    if (instances.some(({ task }) => isRunning(task) && task.to === machine)) return false;
  }
  for (const name of missing) {
    const abandoned = records.on(state.abandoned ?? null, name);
    // Once data has been left behind, any host may have a directory of this name that is not the new volume's.
    const isKnown = state.homes.includes(machine) && !hasCopyOn(machine, records.instances(name));
    const isNew = !isKnown && (state.abandoned !== undefined || records.of(name.owner).lastGeneration > 0);
    const next = isNew ? records.newGeneration([name.owner], cluster.wallMs) : 0;
    const generation = isMarked ? next : 0;
    if (!abandoned) add(plan, name, machine, generation);
    else {
      const place = { machine, host: hostName(machine, cluster), generation };
      records.put({
        ...relocated(abandoned, place, "deploy on another host", cluster.wallMs),
        hasData: false,
      });
    }
  }
  const homes = [...new Set([...state.homes, machine])];
  if (homes.length > state.homes.length || state.abandoned) plan.set({ homes, abandoned: undefined });
  return true;
}

/** The hosts on which a task needs the volumes of `spec` unused. */
export function heldHosts(plan: Plan, spec: ServiceSpec | undefined): string[] {
  const volumes =
    spec?.volumes.flatMap((mount) => plan.volumes.instances(nameOfMount(spec.name, mount))) ?? [];
  return volumes.filter(isHeld).map(({ machine }) => machine);
}

export function isOnHeldHost(plan: Plan, { version, pin, machine }: Replica): boolean {
  return heldHosts(plan, plan.version(version)?.spec).includes(pin ?? machine ?? "");
}

/**
 * After a failed first deploy, a corrected file may choose other hosts for volumes that never had a healthy replica. The volumes of a
 * single replica stay recorded, because a deploy can leave those behind with a warning (volume-guards.ts). So does an instance
 * before one that stays, because the first replica would otherwise take over the later one's data.
 */
export function forgetEmptyVolumes(plan: Plan): void {
  const { name, target, homes } = plan.state;
  const spec = plan.version(target.version)?.spec;
  const mounts = spec ? dataMountsOf(spec) : [];
  const mayLeave = homes.length <= 1 && spec?.replicas !== "all" && !(spec && sharesVolume(spec));
  for (const volume of mounts.flatMap((mount) => plan.volumes.instances(mount).reverse())) {
    if (plan.volumes.instances(volume).some((other) => rankOf(other) > rankOf(volume))) continue;
    const isUntouched =
      !volume.hasData && !volume.task && volume.copies.length === 0 && `${volume.services}` === name;
    const isInherited = plan.cluster.catalog.remains(name)?.homes.includes(volume.machine);
    if (isUntouched && (isHostPath(volume) || !(mayLeave || isInherited))) plan.volumes.delete(volume);
  }
  plan.set({ homes: [] });
}
