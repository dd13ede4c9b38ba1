/** The checks of compare.ts for the members of a database (../members/replica-set.ts). */
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import {
  isReplicated,
  keepsData,
  sharesVolume,
  sharingOf,
  writtenPathsOf,
} from "../../../../spec/model/mounts.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import { invalid } from "../guards.ts";
import { listedPrimary } from "../members/primary.ts";
import { siblingNames } from "../members/siblings.ts";
import { replicasOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import type { Version } from "../records.ts";
import type { Command, Comparison } from "./comparison.ts";
import { slotsUpTo } from "./placement.ts";

/** The slot outlasts a stop, after which no replica can say which of them has the latest data. */
export function recordPrimarySlot(plan: Plan, goal: ServiceSpec): void {
  const { name, primarySlot: before } = plan.state;
  const listed = listedPrimary(plan.cluster.catalog.endpoints(name));
  const hasSlot =
    Number(before) <= Number(goal.replicas) || plan.replicas.some(({ slot }) => slot === before);
  const remains = goal.replicas === 0 || (goal.primary && hasSlot);
  const primarySlot =
    plan.replicas.find((each) => each.name === listed)?.slot ?? (remains ? before : undefined);
  if (primarySlot !== before) plan.set({ primarySlot });
}

/** The primary's slot, if the command stops using its directory. */
function droppedPrimary({ before, after }: Comparison, catalog: Catalog): number | undefined {
  const slot = catalog.state(after.name)?.primarySlot ?? 0;
  if (!before || sharesVolume(before) || !keepsData(after) || after.replicas === 0) return undefined;
  return slot > directoryCount(after) ? slot : undefined;
}

function directoryCount(spec: ServiceSpec): number {
  return sharesVolume(spec) ? 1 : Number(spec.replicas);
}

/** A member that may be behind must not get the primary's traffic, or replace its data. */
export function assertPrimaryKept(
  comparison: Comparison,
  { placement: { cluster }, onlyScales, skipsDownMembers }: Command,
): void {
  const { after } = comparison;
  const { name } = after;
  const { primarySlot, stable } = cluster.catalog.state(name) ?? {};
  if (!primarySlot || skipsDownMembers || after.replicas === 0 || !keepsData(after)) return;
  const replicas = replicasOf(name, cluster);
  const isRunning = replicas.some(({ slot }) => slot === primarySlot);
  const isDropped = droppedPrimary(comparison, cluster.catalog) !== undefined;
  const losesRole =
    isRunning && !after.primary && cluster.catalog.version(name, stable?.version)?.spec.primary;
  // Scaling down waits for the remaining members (member-stops.ts).
  if (!(isDropped || losesRole) || (onlyScales && isRunning)) return;
  const isHealthy = (slot: number): boolean =>
    replicas.some((each) => each.slot === slot && (each.health === "healthy" || each.health === "stable"));
  const behind = slotsUpTo(directoryCount(after)).find((slot) => slot !== primarySlot && !isHealthy(slot));
  if (behind)
    throw conflict(
      `slot ${behind} of ${name} is not healthy, and may lack data of the primary in slot ${primarySlot}; first run both until they are healthy (see agent service status ${name}), or deploy with --force`,
    );
}

/** The mounts through which several replicas write to one directory. */
function commonMounts(spec: ServiceSpec): VolumeSpec[] {
  return Number(spec.replicas) > 1
    ? spec.volumes.filter((mount) => !mount.readOnly && sharingOf(mount) === "shared")
    : [];
}

/** Those that are new with this command, and that the file does not state to be shared. */
function impliedCommonMounts(
  { before, after }: Comparison,
  { placement, onlyScales }: Command,
  wasSingle = false,
): VolumeSpec[] {
  const stoppedFrom = placement.cluster.catalog.state(after.name)?.stoppedFrom ?? 0;
  const isSameKind = before && isReplicated(before) === isReplicated(after);
  const earlier = isSameKind ? commonMounts({ ...before, replicas: before.replicas || stoppedFrom }) : [];
  return (
    commonMounts(after)
      .filter(({ source }) => !earlier.some((each) => each.source === source))
      // The stored mount of a host path names its sharing even if the file does not.
      .filter((mount) =>
        isNamedVolume(mount) ? !mount.sharing : wasSingle || (onlyScales && before?.replicas === 1),
      )
  );
}

export function assertMembersApart(
  { version, createdAt }: Version,
  comparison: Comparison,
  command: Command,
): void {
  const { placement, onlyScales, isRollback } = command;
  // A start accepts whatever has shared a directory before the stop, so a stopped service is checked now.
  const after = { ...comparison.after, replicas: comparison.after.replicas || (command.stoppedFrom ?? 0) };
  // binding.ts has checked the host paths of a version that was deployed with several members.
  const { catalog } = placement.cluster;
  const kept = catalog.keptVersions(after.name);
  // A copy with the current secrets is not stored yet, and has the time of its original.
  const stored = catalog.version(after.name, version) ?? kept.find((each) => each.createdAt === createdAt);
  const deployed = stored?.spec.replicas;
  const wasSingle = Boolean(onlyScales || isRollback) && Number(deployed) <= 1;
  const [mount] = isReplicated(after)
    ? impliedCommonMounts({ ...comparison, after }, command, wasSingle)
    : [];
  if (mount) throw commonDirectoryError(after, mount);
  const path = commonPlainPath(after);
  const { before } = comparison;
  const replicas = before?.replicas || catalog.state(after.name)?.stoppedFrom || 0;
  if (path && !(before && commonPlainPath({ ...before, replicas })))
    throw invalid(
      after,
      "volumes",
      `the members of ${after.name} would all write to one directory, ${path.source}, because a shared volume keeps them on one host; remove that volume, or give the path the mount option sharing=shared if you intend that`,
    );
}

function commonPlainPath(spec: ServiceSpec): VolumeSpec | undefined {
  if (!isReplicated(spec) || Number(spec.replicas) <= 1 || !sharesVolume(spec)) return undefined;
  return writtenPathsOf({ ...spec, replicas: 1 }).find(({ sharing }) => !sharing);
}

export function* memberWarnings(comparison: Comparison, command: Command): Generator<string> {
  const { after } = comparison;
  const { specs, application, onlyScales } = command;
  const isGuessed = application && !onlyScales && !after.replicaSet;
  const siblings = isGuessed ? siblingNames(after, specs) : [];
  if (siblings.length > 0)
    yield `it counts as one replica set with ${siblings.slice(0, 5).join(", ")}, because of their image, names and settings, so only one stops at a time; set ReplicaSet to the same name to confirm that, or to different names if they are unrelated`;
}

export function commonDirectoryError(spec: ServiceSpec, mount: VolumeSpec): Error {
  return invalid(
    spec,
    "volumes",
    `the members of ${spec.name} would all write to one directory, because the volume ${mount.source} is shared; deploy them with the mount option sharing=per-replica for one each, or with sharing=shared if you intend that`,
  );
}
