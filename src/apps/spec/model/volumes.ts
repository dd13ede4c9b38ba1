/**
 * The records of volumes, which the controller, the volume commands and every host read. There is one record per owner: the service
 * that first mounted them, and under whose name the directories lie. See docs/internals/format-volumes.md.
 */
import { roundedDurationText } from "../../../base/duration.ts";
import type { VolumeSpec } from "./spec.ts";

/** A host offers this feature if it follows these records and serves the volume routes. */
export const volumesFeature = "volumes";

export const volumesDirectory = "/var/lib/argosy-volumes";

export const volumeKeyPrefix = "volumes/";

export interface VolumeName {
  readonly owner: string;
  /** The name of a named volume, or an absolute host path in which a service keeps data. */
  readonly name: string;
}

export interface Place {
  readonly machine: string;
  /** The machine's name when the data was put there. It outlasts the machine. */
  readonly host: string;
  /**
   * Tells the directories of one volume apart, and grows with each move, import and restore. 0 is a directory without a marker.
   */
  readonly generation: number;
  /** Set if the directory is in its project's pool (standby.ts): the generation of the subvolume that holds it. */
  readonly subvolume?: number | undefined;
}

/** The cause of a kept copy whose every write the next host has. The leader deletes it once a standby has them too. */
export const switchoverCause = "switchover";

/** Data that a move, an import or a restore has replaced. No replica uses it, and only `agent volume remove` deletes it. */
export interface KeptCopy extends Place {
  readonly id: number;
  readonly keptAt: number;
  readonly cause: string;
  readonly sizeBytes: number | null;
}

export type TaskKind = "move" | "import" | "export" | "restore" | "reset" | "remove" | "failover" | "remount";

/** No replica may use the volume while its task is `stopping` or `finishing`. */
export type TaskPhase = "copying" | "stopping" | "finishing" | "done" | "failed";

/** The latest operation on a volume. All volumes of one operation have the same. */
export interface Task {
  /** Also the generation of the data that it creates. */
  readonly id: number;
  readonly kind: TaskKind;
  readonly phase: TaskPhase;
  /** The machine that has the volume if the task succeeds. */
  readonly to: string;
  readonly startedAt: number;
  readonly problem: string | null;
  /** It failed only because the leader changed, so its operation may start it again. */
  readonly isInterrupted?: true;
  /** The move stops its member of a replica set only while the others are stable. */
  readonly inTurn?: true;
  /** The volume's `subvolume` if the task succeeds. */
  readonly subvolume?: number;
}

export type Sharing = NonNullable<VolumeSpec["sharing"]>;

/** One directory of a volume. A host has at most one. */
export interface Volume extends VolumeName, Place {
  /** The number in its ID, to which its backups belong. It equals `slot`, unless another directory already had that number. */
  readonly instance: number;
  /** The slot that mounts it. All slots mount the first directory of a shared volume. */
  readonly slot: number;
  /** The same for all directories of a volume. Absent until a service has mounted it. */
  readonly sharing?: Sharing | undefined;
  /** The services that have mounted it, including removed ones. */
  readonly services: readonly string[];
  /** The directory has had data. If it is missing, that is an error, and it is not created again. */
  readonly hasData: boolean;
  readonly sizeBytes: number | null;
  readonly createdAt: number;
  /** The time of the data in the last successful backup, and why the attempt after it failed. */
  readonly lastBackupAt: number | null;
  readonly backupProblem: string | null;
  readonly copies: readonly KeptCopy[];
  readonly task: Task | null;
  /** The host path that it starts as a copy of. The copy is pending until `hasData`. */
  readonly imported?: { readonly path: string; readonly machine: string };
}

/** `copying`: the standby has no complete copy of the present data yet. `waiting`: the primary is lost, and only a command replaces it. */
export const standbyStates = ["current", "copying", "stale", "missing", "waiting"] as const;

export interface Failover {
  readonly time: number;
  readonly from: string;
  readonly to: string;
  /** Writes between this time and the failover are only in the kept copies. */
  readonly lostSince: number;
  /** When the old host was back without its replicas. One that was only paused may have accepted writes until then. Null before that. */
  readonly lostUntil?: number | null | undefined;
  /** Until all services have been healthy on the new host: whether any has. */
  readonly started?: "none" | "some" | undefined;
  /** That of the volumes after it. A restore, import or reset gives a volume another. */
  readonly generation?: number | undefined;
  /** The new host has every write whose response had passed the gate. */
  readonly hasAnsweredWrites?: true | undefined;
  /** The tasks whose data the promoted copy did not have yet, such as a restore. */
  readonly undoneTasks?: readonly number[] | undefined;
}

export function lossText({ time, from, to, lostSince, lostUntil, hasAnsweredWrites }: Failover): string {
  const span = (ms: number): string => roundedDurationText(Math.max(1000, ms));
  const until = lostUntil && lostUntil > time ? ` or the ${span(lostUntil - time)} after it` : "";
  const writes = hasAnsweredWrites
    ? " with every answered write of its synchronous routes; any other writes"
    : "; any writes";
  return `failed over from ${from} to ${to}${writes} that ${from} accepted in the ${span(time - lostSince)} before the failover${until} are only in the kept copy there`;
}

/** What the primary has stated about its standby. The protocol is in apps/data/volumes/standby/FAILOVER.md. */
export interface Pairing {
  /** Counts the changes, so that a delayed request cannot undo a later one. */
  readonly turn: number;
  /** The only machine whose grants the primary uses. */
  readonly standby: string | null;
  /** The SHA-256 hash of the key that the primary presents there. */
  readonly keyHash: string;
  /** The standby has every write that the gate has confirmed, and the primary runs only on its grants. */
  readonly isPaired: boolean;
  /** The primary's host can freeze replicas. */
  readonly canFreeze: boolean;
  /** The leader is replacing the primary. `fast`: only the standby's last grant has to expire. */
  readonly revoked?: "fast" | "slow" | undefined;
}

export interface StandbyRecord {
  /** The machine that has the volumes. */
  readonly primary: string;
  /** The generation of the subvolume that holds them there. */
  readonly subvolume: number;
  readonly standby: string | null;
  /** Other machines that may still have a pool. */
  readonly former: readonly string[];
  /** The setting, which never shrinks. A pool may have grown beyond it. */
  readonly sizeBytes: number;
  /** The last setting of `Failover`, which outlasts the services. */
  readonly mode: "automatic" | "manual";
  /** The same for `Replication`. */
  readonly replication?: "sync" | "async" | undefined;
  /** A deploy has said Standby: off, so the volumes that no service mounts leave the pool too. */
  readonly isOff?: true | undefined;
  readonly state: (typeof standbyStates)[number];
  readonly problem: string | null;
  /** The machines whose pool is short of space. */
  readonly lowSpace: readonly string[];
  /** The latest one that may have lost writes. */
  readonly failover: Failover | null;
  /** Why the standby's host could not run the services. */
  readonly obstacle?: string | undefined;
  /** Why a pool is smaller than it should be. */
  readonly growthProblem?: string | undefined;
  /** The times, as in their names, of the snapshots from before large changes. */
  readonly marks?: readonly number[] | undefined;
  /** Snapshots were deleted for lack of space, and the last of them would have been kept until then. */
  readonly shortUntil?: number | undefined;
  /** How far the wall clock has stepped since the times in the snapshots' names. */
  readonly skewMs?: number | undefined;
  /** Absent until the present primary has stated one. */
  readonly pairing?: Pairing | undefined;
  /** The proxies hold responses for this project, so the primary should pair. */
  readonly isGated?: true | undefined;
}

/** It stays when its last volume is removed, so that no generation repeats. */
export interface OwnerRecord {
  readonly format: 1;
  readonly lastGeneration: number;
  readonly volumes: readonly Volume[];
  /** Only in the record of a `standbyOwner`, which has no volumes. */
  readonly standby?: StandbyRecord | undefined;
}

export function isOwnerRecord(value: unknown): value is OwnerRecord {
  const { format, lastGeneration, volumes } = (value ?? {}) as Partial<OwnerRecord>;
  const isVolume = (volume: Partial<Volume> | null): boolean =>
    [volume?.owner, volume?.name, volume?.machine].every((text) => typeof text === "string") &&
    [volume?.generation, volume?.instance, volume?.slot ?? 0].every(Number.isSafeInteger) &&
    [volume?.services, volume?.copies].every(Array.isArray);
  return (
    format === 1 && Number.isSafeInteger(lastGeneration) && Array.isArray(volumes) && volumes.every(isVolume)
  );
}

export function nameOfMount(service: string, { source, owner }: VolumeSpec): VolumeName {
  return { owner: owner ?? service, name: source };
}

export function isSameName(one: VolumeName, other: VolumeName): boolean {
  return one.owner === other.owner && one.name === other.name;
}

export function isHostPath({ name }: VolumeName): boolean {
  return name.startsWith("/");
}

/** `db/data`, `db/data@2` for the second replica's, or `db:/srv/data` for a host path. */
export function volumeId(volume: VolumeName & { readonly instance?: number }): string {
  const { owner, name, instance = 1 } = volume;
  return `${owner}${isHostPath(volume) ? ":" : "/"}${name}${instance > 1 ? `@${instance}` : ""}`;
}

/** `/a//b` and `/a/./b/` both become `/a/b/`. */
export function asPrefix(path: string): string {
  return `/${path}/`.replace(/\/(?:\.?\/)+/g, "/");
}

/** True if the two have files in common on one host. */
export function overlaps(one: VolumeName, other: VolumeName): boolean {
  if (!isHostPath(one) || !isHostPath(other)) return isSameName(one, other);
  const [a, b] = [asPrefix(one.name), asPrefix(other.name)];
  return a.startsWith(b) || b.startsWith(a);
}

export function isRunning(task: Task | null): task is Task {
  return task !== null && task.phase !== "done" && task.phase !== "failed";
}

/** A task changes its volumes in one transaction, which is limited in bytes, and compares and writes one record for each owner. */
const taskLimits = { volumes: 256, owners: 64 } as const;

/** Why one task cannot change all these volumes; null if it can. */
export function taskSizeProblem(volumes: readonly VolumeName[]): string | null {
  if (volumes.length > taskLimits.volumes)
    return `${volumes.length} volumes belong together, and one task can change at most ${taskLimits.volumes}`;
  const owners = new Set(volumes.map(({ owner }) => owner)).size;
  if (owners <= taskLimits.owners) return null;
  return `the volumes of ${owners} services belong together, and one task can change those of at most ${taskLimits.owners}`;
}

export function isHeld({ task }: Volume): boolean {
  return task?.phase === "stopping" || task?.phase === "finishing";
}

/** The record after a task has given the volume other data. A host path is the user's, so no copy of it is listed. */
export function relocated(volume: Volume, place: Place, cause: string, wallMs: number): Volume {
  const { machine, host, generation, subvolume, sizeBytes, copies } = volume;
  const id = Math.max(0, ...copies.map((copy) => copy.id)) + 1;
  const kept = isHostPath(volume)
    ? []
    : [{ id, machine, host, generation, keptAt: wallMs, cause, sizeBytes, ...(subvolume && { subvolume }) }];
  return { ...volume, ...place, subvolume: place.subvolume, sizeBytes: null, copies: [...copies, ...kept] };
}

/** The end of every message about data that is out of reach. */
export function waysOut(
  volume: VolumeName &
    Partial<Pick<Volume, "instance" | "machine" | "copies" | "lastBackupAt" | "subvolume">>,
  isReplicated = false,
): string {
  const id = volumeId(volume);
  const empty = `start empty with agent volume restore ${id} --empty`;
  if (isReplicated) return `${empty}, which the primary then fills`;
  const copy = volume.copies?.findLast(({ machine }) => machine !== volume.machine);
  if (isHostPath(volume) && !volume.lastBackupAt)
    return `restore your own backup on another host and run agent volume move ${id} --to HOST --already-copied, or ${empty}`;
  const ways = [
    ...(volume.subvolume ? [`use the standby with agent volume promote ${id}`] : []),
    ...(volume.lastBackupAt === null ? [] : [`restore a backup with agent volume restore ${id}`]),
    ...(copy
      ? [`return to the kept copy on ${copy.host} with agent volume restore ${id} --copy ${copy.id}`]
      : []),
  ];
  return ways.length > 0
    ? `${ways.join(", ")}, or ${empty}`
    : `give up its data, of which no backup is recorded, and ${empty}`;
}

export type MountVerdict =
  /** `volume` is null if there is no record yet. */
  | { readonly type: "use"; readonly volume: Volume | null }
  | { readonly type: "wait"; readonly problem: string };

/** Whether a replica on `machine` may mount this volume now. `volumes` are its owner's. Every host checks this before each launch. */
export function mountVerdict(volumes: readonly Volume[], name: VolumeName, machine: string): MountVerdict {
  const instances = volumes.filter((volume) => isSameName(volume, name));
  const volume = instances.find((each) => each.machine === machine);
  if (volume && isHeld(volume))
    return { type: "wait", problem: `waiting for the ${volume.task!.kind} of volume ${volumeId(volume)}` };
  if (volume) return { type: "use", volume };
  const elsewhere = instances.find(
    ({ copies }) => isHostPath(name) || copies.some((copy) => copy.machine === machine),
  );
  return elsewhere
    ? { type: "wait", problem: `the data of ${volumeId(elsewhere)} is on ${elsewhere.host}` }
    : { type: "use", volume: null };
}
