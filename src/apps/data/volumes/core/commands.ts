/** Decides which volumes a command changes and where they go, or why it is refused. Each throws ServiceError. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { assertNoImageDataOn } from "../../../deploy/services/core/slots/image-data-refusals.ts";
import { assertIdle } from "../../../rollout/controller/core/guards.ts";
import { isBusy } from "../../../rollout/controller/core/jobs/job.ts";
import {
  isUp,
  replicaSetOf,
  type SetMember,
  stopRefusal,
} from "../../../rollout/controller/core/members/replica-set.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import { latestSpec, Placement } from "../../../rollout/controller/core/slots/placement.ts";
import { assertNoPlainPathOn } from "../../../rollout/controller/core/slots/plain-paths.ts";
import { readSpec } from "../../../spec/model/spec.ts";
import {
  isHostPath,
  type KeptCopy,
  type Place,
  type Volume,
  volumeId,
  waysOut,
} from "../../../spec/model/volumes.ts";
import {
  activeUsersOf,
  assertNotTied,
  assertReachable,
  findVolume,
  groupOf,
  hasLiveStandby,
  isLive,
  matchingVolume,
  placeFor,
  targetFor,
  tiedByReaders,
  usersOf,
  usersOfAll,
  withoutDefaultProject,
  writtenWith,
} from "./groups.ts";
import type { Change } from "./tasks.ts";
import type { MoveRequest } from "./views.ts";

export interface Choice {
  readonly volumes: readonly Volume[];
  readonly to: string;
  /** See Task.inTurn. */
  readonly inTurn?: boolean;
  /** The new data of all the volumes lies in one subvolume or snapshot of the pool on `to`. */
  readonly isFromPool?: boolean;
}

/** Whether the kept copies are what `Choice.isFromPool` requires. */
export function areInOneSubvolume(copies: readonly (KeptCopy | undefined)[], machine: string): boolean {
  const subvolume = copies[0]?.subvolume;
  return (
    subvolume !== undefined &&
    copies.every((copy) => copy?.subvolume === subvolume && copy.machine === machine)
  );
}

export function chooseMove(id: string, request: MoveRequest, { cluster, records }: Change): Choice {
  const { catalog } = cluster;
  const volume = findVolume(id, catalog);
  const group = groupOf(volume, catalog);
  // A rollback may need the volumes that the owner no longer mounts.
  const unused = catalog
    .allVolumes()
    .filter(
      (each) =>
        each.machine === volume.machine && !isHostPath(each) && !each.subvolume && !group.includes(each),
    )
    .filter((each) => group.some(({ owner }) => owner === each.owner) && usersOf(each, catalog).length === 0);
  const volumes = [...group, ...unused];
  const path = volumes.find(isHostPath);
  if (path && !request.alreadyCopied)
    throw conflict(
      `${volumeId(path)} is a host path, which the agent does not copy; scale ${usersOf(path, catalog)[0]?.name ?? "its service"} to 0, copy the directory, and run agent volume move ${volumeId(path)} --to HOST --already-copied`,
    );
  const named = volumes.find((each) => !isHostPath(each));
  if (named)
    assertReachable(
      named.machine,
      named.host,
      cluster,
      `if it will not return, turn it off and ${waysOut(named)}`,
    );
  for (const state of usersOfAll(volumes, catalog)) {
    assertIdle(state, cluster);
    assertNoImageDataOn(volume.machine, state, cluster);
    assertNoPlainPathOn(volume.machine, state, cluster);
    const version = catalog.goalVersion(state);
    if (version && isBusy(state.runs[0], version))
      throw conflict(`the job ${state.name} is running; try again when it has ended`);
  }
  const to = targetFor(group, request.to, cluster);
  if (to === volume.machine) throw conflict(`${volumeId(volume)} is already on ${volume.host}`);
  const inTurn = !request.force && stopsMember(group, cluster);
  return { volumes: [...group, ...unused.filter((each) => !records.on(to, each))], to, inTurn };
}

/** Whether the move stops one healthy member of a replica set. Members that share a volume can only stop together. */
function stopsMember(volumes: readonly Volume[], cluster: Cluster): boolean {
  const users = usersOfAll(volumes, cluster.catalog);
  const isMoved = ({ service, slot, replica }: SetMember): boolean =>
    (replica?.machine === volumes[0]!.machine && users.some(({ name }) => name === service)) ||
    // A pool moves as a whole, so this member cannot start before the others have stopped.
    volumes.some((each) => each.subvolume && each.slot === slot && each.services.includes(service));
  const sets = users.map((state) => replicaSetOf(state, cluster)).filter(({ length }) => length > 1);
  for (const members of sets) {
    const healthy = members.find((each) => isMoved(each) && isUp(each));
    const down = members.find((each) => !isMoved(each) && (each.state === "down" || each.state === "absent"));
    if (healthy && down) throw stopRefusal(healthy.service, down);
  }
  return sets.length > 0 && sets.every((members) => members.filter(isMoved).length <= 1);
}

/** On its own host only the named volume starts empty. A replica that leaves its host leaves all its volumes. */
export function chooseReset(id: string, host: string | undefined, { cluster }: Change): Choice {
  const volume = findVolume(id, cluster.catalog);
  const group = groupOf(volume, cluster.catalog);
  const to = placeFor(group, host, cluster);
  if (to !== volume.machine && isLive(volume.machine, cluster) && group.length > 1)
    throw conflict(
      `${volumeId(volume)} must stay with ${volumeId(group[1]!)}; use agent volume move to change their host`,
    );
  const named = group.find((each) => !isHostPath(each) && each.hasData);
  if (to !== volume.machine && isHostPath(volume) && named)
    throw conflict(`${volumeId(volume)} must stay with ${volumeId(named)}; first ${waysOut(named)}`);
  const isPoolLost = volume.subvolume !== undefined && !hasLiveStandby(volume, cluster);
  if (to !== volume.machine && !isPoolLost)
    assertNotTied(volume, tiedByReaders(volume, cluster.catalog), cluster);
  assertMemberNotNeeded(volume, cluster);
  return { volumes: to === volume.machine ? [volume] : group, to };
}

/** The IDs of a lost member's volume and of the last current copy differ only in their suffix. */
function assertMemberNotNeeded(volume: Volume, cluster: Cluster): void {
  for (const state of usersOfAll([volume], cluster.catalog)) {
    const members = cluster.catalog.goalVersion(state)?.spec.primary ? replicaSetOf(state, cluster) : [];
    const down = members.find((each) => !isUp(each));
    if (down && members.some((each) => isUp(each) && each.replica?.machine === volume.machine))
      throw conflict(
        `cannot empty ${volumeId(volume)}, which a healthy member uses, because ${down.text}; find that member's volume with agent volume list, or first run agent service scale ${state.name} 0`,
      );
  }
}

/** The copy of `volume` that was kept by the same task as `copy`, which is one of the same replica's. */
export function copyLike(copy: KeptCopy, volume: Volume): KeptCopy | undefined {
  return volume.copies.find(({ machine, keptAt }) => machine === copy.machine && keptAt === copy.keptAt);
}

/** Returns the replica's volumes to the data that one task has replaced. By default, they go to the host that has that data. */
export function chooseRevert(
  id: string,
  copyId: number,
  host: string | undefined,
  { cluster }: Change,
): Choice & { copy: KeptCopy } {
  const volume = findVolume(id, cluster.catalog);
  const copy = directoryOf(volume, copyId) as KeptCopy;
  assertReachable(copy.machine, copy.host, cluster);
  const group = groupOf(volume, cluster.catalog);
  const to = placeFor(group, host ?? (isLive(volume.machine, cluster) ? undefined : copy.machine), cluster);
  if (to === volume.machine) {
    const volumes = writtenWith(volume, cluster.catalog).filter((each) => copyLike(copy, each));
    const copies = volumes.map((each) => copyLike(copy, each));
    return { volumes, to, copy, isFromPool: areInOneSubvolume(copies, to) };
  }
  assertNotTied(
    volume,
    tiedByReaders(volume, cluster.catalog).filter((each) => !isHostPath(each)),
    cluster,
  );
  const lacking = group.find((each) => each.hasData && !isHostPath(each) && !copyLike(copy, each));
  if (lacking)
    throw conflict(
      `${volumeId(volume)} must stay with ${volumeId(lacking)}, which has no copy of that time; first ${waysOut(lacking)}`,
    );
  return { volumes: group, to, copy };
}

/** Creates the volume if `id` is SERVICE/NAME of a new one. */
export function chooseImport(id: string, host: string | undefined, { cluster, records }: Change): Choice {
  const { catalog, wallMs } = cluster;
  const known = matchingVolume(id, catalog);
  const isNamedBy = (service: string): boolean => withoutDefaultProject(id).startsWith(`${service}/`);
  if (known && id.includes("/") && ![known.owner, ...known.services].some(isNamedBy))
    throw conflict(
      `name the project: ${volumeId(known)} replaces that volume's data, and ${id.replace("/", ".default/")} creates a new volume`,
    );
  if (known && isHostPath(known))
    throw conflict(`${volumeId(known)} is a host path; copy the files there on ${known.host}`);
  if (known) {
    const group = groupOf(known, catalog);
    const to = placeFor(group, host, cluster);
    if (to === known.machine || group.length === 1) return { volumes: [known], to };
    throw conflict(
      `${volumeId(known)} must stay with ${volumeId(group[1]!)}; import it without --to, or first move both. If their host is lost, start them empty with agent volume restore ${volumeId(known)} --empty`,
    );
  }
  const [owner = "", source = "", ...more] = withoutDefaultProject(id).split("/");
  if (more.length > 0 || source === "")
    throw new ServiceError(
      "services.invalid",
      `volume ${JSON.stringify(id)} not found; to create one, name it as SERVICE/NAME`,
    );
  readSpec({ name: owner, volumes: [{ source, target: "/" }] }, owner);
  if (!records.isReadable(owner))
    throw conflict(`${owner} has a record that this release cannot read; upgrade all servers`);
  const spec = latestSpec(owner, catalog);
  const sibling =
    (spec && new Placement(cluster, records).hostOf(spec, 1)) ??
    records.of(owner).volumes.find(({ slot }) => slot === 1)?.machine;
  const to = host === undefined && sibling ? sibling : targetFor([], host, cluster);
  const other = records.on(to, { owner, name: source });
  if (other)
    throw conflict(
      `${other.host} already has ${volumeId(other)}; import into that volume, or choose another host with --to`,
    );
  const place = { machine: to, host: hostName(to, cluster), generation: 0, createdAt: wallMs };
  return { volumes: [records.add({ owner, name: source }, place)], to };
}

/** The volume's own directory, or a kept copy. */
export function directoryOf(volume: Volume, copy: number | null): Place {
  const id = volumeId(volume);
  if (copy === null) return volume;
  const kept = volume.copies.find((each) => each.id === copy);
  if (kept) return kept;
  throw new ServiceError("services.not-found", `${id} has no copy ${copy}; see agent volume status ${id}`);
}

export interface RemoveRequest {
  /** The volume's ID, or null for a dry run. */
  readonly confirm: string | null;
  readonly copy: number | null;
  readonly forget: boolean;
}

/** The directories that the removal deletes. A host path is the user's, so only its record goes. */
export function directoriesToRemove(volume: Volume, { copy }: RemoveRequest): Place[] {
  if (copy !== null) return [directoryOf(volume, copy)];
  return isHostPath(volume) ? [] : [...volume.copies, volume];
}

export function chooseRemove(text: string, request: RemoveRequest, { cluster, records }: Change): Choice {
  const volume = findVolume(text, cluster.catalog);
  const id = volumeId(volume);
  if (request.confirm !== null && request.confirm !== id)
    throw new ServiceError("services.invalid", `the confirmation must be ${id}; nothing was removed`);
  const [user] =
    request.copy === null
      ? activeUsersOf(volume, cluster.catalog, cluster.table.isRemoved(volume.machine))
      : [];
  if (user)
    throw conflict(
      `${user.name} uses ${id}; remove that service first, or replace the data with agent volume restore ${id} --empty`,
    );
  const kept = request.copy === null ? null : directoryOf(volume, request.copy);
  const twin = kept && records.on(kept.machine, volume);
  if (twin && twin.generation === kept.generation)
    throw conflict(
      `copy ${request.copy} of ${id} is the directory that ${volumeId(twin)} uses, so it cannot be removed`,
    );
  for (const { machine, host } of directoriesToRemove(volume, request))
    if (!request.forget || isLive(machine, cluster))
      assertReachable(
        machine,
        host,
        cluster,
        `${cluster.table.isRemoved(machine) ? "" : "try again when it is up, or "}add --forget to leave the directory there`,
      );
  return { volumes: [volume], to: volume.machine };
}
