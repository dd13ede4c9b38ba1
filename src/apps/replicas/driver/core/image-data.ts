/**
 * What becomes of the data in an image's VOLUME paths when the replica's unit is deleted.
 *
 * 1. It stays until the leader has recorded another replica for its slot (rollout/controller/core/slots/image-data.ts).
 * 2. The next unit of that slot inherits each path that it does not mount, also one that its image no longer declares.
 * 3. It seeds a named volume that another version in the slot mounts on the path or above it.
 * 4. What no replica has taken over is saved as a volume.
 */

import { jsonOrNull } from "../../../../base/json.ts";
import { replicaNeedsOf } from "../../../../units/core/replica.ts";
import { isCachePath, isSlotDataList, mountPoints, uncoveredPaths } from "../../../spec/model/image-data.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";
import { asPrefix } from "../../../spec/model/volumes.ts";
import type { ImageVolume, ReplicaUnit } from "./unit.ts";
import type { ClusterView } from "./volume-gate.ts";

/** Describes the directories of one unit. */
export interface ImageData {
  /** The first unit that had them. */
  readonly origin: string;
  readonly version: number;
  /** Null for a unit of an earlier release, which matches any slot. */
  readonly slot: number | null;
  readonly targets: readonly string[];
}

interface Target {
  readonly version: number;
  readonly replicas: number | "all";
}

/** The fields that a host reads of a service's records. See docs/internals/format-services.md. */
interface Stored {
  readonly imageData?: unknown;
  readonly stable?: Target | null;
  readonly target?: Target;
  readonly rollout?: { readonly phase: string };
  readonly removing?: boolean;
  readonly unitsOf?: number;
  readonly createdAt?: number;
}

function stored({ registry }: ClusterView, key: string): Stored {
  return jsonOrNull(registry.records.get(key)?.value) ?? {};
}

/** Null for a job, whose runs neither leave nor inherit data. */
export function imageDataOf(
  { name, options, settings }: ReplicaUnit,
  volumes: readonly ImageVolume[],
): ImageData | null {
  const needs = replicaNeedsOf(options);
  if (!needs || settings.mode === "job" || !settings.container) return null;
  return {
    origin: name,
    version: needs.version,
    slot: needs.slot ?? null,
    targets: volumes.filter(({ isCache }) => !isCache).map(({ target }) => target),
  };
}

export function isSameSlot(one: ImageData, other: ImageData): boolean {
  return one.slot === null || other.slot === null || one.slot === other.slot;
}

export function serialOf(unit: string): number {
  return Number.parseInt(unit.split("@")[1]!, 10);
}

/** Rule 2: the paths of the unit's directories. `declared` are those of its image. */
export function ownPaths(unit: ReplicaUnit, declared: readonly string[], cluster: ClusterView): string[] {
  const { settings } = unit;
  const { imageData } = stored(cluster, `state/${settings.service}`);
  const slot = imageDataOf(unit, [])?.slot;
  const recorded = isSlotDataList(imageData) ? imageData.find((each) => each.slot === slot) : undefined;
  const inherited = recorded?.paths.filter((path) => !isCachePath(settings, path)) ?? [];
  const uncovered = uncoveredPaths([...declared, ...inherited], mountPoints(settings));
  return [...new Set([...uncovered, ...(settings.container?.scratchPaths ?? [])])];
}

/** Rule 1, for the directories of the deleted `unit`. `hasOwn` is true for a unit that has directories on this host. */
export function isAwaited(
  unit: string,
  data: ImageData,
  cluster: ClusterView,
  hasOwn: (unit: string) => boolean,
): boolean {
  const { imageData, removing } = stored(cluster, `state/${serviceOfName(unit)}`);
  if (removing) return false;
  const recorded =
    isSlotDataList(imageData) && imageData.find((each) => each.unit === unit || each.slot === data.slot);
  if (!recorded) return lacksReplica(data, cluster, hasOwn);
  if (recorded.unit === unit) return recorded.machine === cluster.machine;
  // A successor that never became stable may have inherited the data.
  return serialOf(unit) > serialOf(recorded.unit) && !cluster.registry.units.has(recorded.unit);
}

/** For a slot without a record: its version runs, or would after a rollback, and lacks a replica. */
function lacksReplica(
  { origin, version }: ImageData,
  cluster: ClusterView,
  hasOwn: (unit: string) => boolean,
): boolean {
  const service = serviceOfName(origin);
  const { stable, target, rollout } = stored(cluster, `state/${service}`);
  const goal = [rollout?.phase === "rolled-back" ? null : target, stable].find(
    (each) =>
      each && (stored(cluster, `versions/${service}/${each.version}`).unitsOf ?? each.version) === version,
  );
  if (!goal) return false;
  let served = 0;
  for (const [name, unit] of cluster.registry.units) {
    if (!name.startsWith(`${service}@`) || unit.target === null) continue;
    const needs = replicaNeedsOf(unit.content.options);
    if (needs?.version !== version || needs.oneOff || needs.pullOnly || needs.spareFor) continue;
    if (unit.target === cluster.machine ? hasOwn(name) : goal.replicas !== "all") served++;
  }
  return served < (goal.replicas === "all" ? 1 : Math.max(1, goal.replicas));
}

/** Rule 3: the paths of `earlier` that are now in the unit's mount on `target`, parents first. `own` describes the unit. */
export function pathsIn(
  target: string,
  earlier: ImageData,
  own: ImageData,
  { settings }: ReplicaUnit,
): string[] {
  const points = [...mountPoints(settings).map((mount) => mount.target), ...own.targets].map(asPrefix).sort();
  return earlier.targets
    .filter((path) => points.findLast((point) => asPrefix(path).startsWith(point)) === asPrefix(target))
    .sort();
}

/** When the version was deployed, by the leader's clock. */
export function deployedAt({ origin, version }: ImageData, cluster: ClusterView): number {
  return (
    stored(cluster, `versions/${serviceOfName(origin)}/${version}`).createdAt ?? Number.POSITIVE_INFINITY
  );
}

/** True if another version has been deployed successfully since. */
export function isSuperseded({ origin, version }: ImageData, cluster: ClusterView): boolean {
  const service = serviceOfName(origin);
  const { stable } = stored(cluster, `state/${service}`);
  return Boolean(
    stable &&
      (stored(cluster, `versions/${service}/${stable.version}`).unitsOf ?? stable.version) !== version,
  );
}
