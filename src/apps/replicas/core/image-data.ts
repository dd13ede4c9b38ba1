/**
 * What becomes of the data in an image's VOLUME paths when the replica's unit is deleted.
 *
 * 1. It stays while its version runs, or would after a rollback, and lacks a replica.
 * 2. The next unit of that version and slot inherits it. Another version starts with its own image's files.
 * 3. It seeds a named volume that another version in the slot mounts on the path or above it.
 */

import { jsonOrNull } from "../../../base/json.ts";
import { replicaNeedsOf } from "../../../units/core/replica.ts";
import { serviceOfName } from "../../spec/replica-unit.ts";
import { asPrefix } from "../../spec/volumes.ts";
import { type ImageVolume, mountPoints, type ReplicaUnit } from "./unit.ts";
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
    targets: volumes.map(({ target }) => target),
  };
}

export function isSameSlot(one: ImageData, other: ImageData): boolean {
  return one.slot === null || other.slot === null || one.slot === other.slot;
}

/** Rule 1. `hasOwn` is true for a unit that has directories on this host. */
export function isAwaited(
  { origin, version }: ImageData,
  cluster: ClusterView,
  hasOwn: (unit: string) => boolean,
): boolean {
  const service = serviceOfName(origin);
  const { stable, target, rollout, removing } = stored(cluster, `state/${service}`);
  const goal = [rollout?.phase === "rolled-back" ? null : target, stable].find(
    (each) =>
      each && (stored(cluster, `versions/${service}/${each.version}`).unitsOf ?? each.version) === version,
  );
  if (!goal || removing) return false;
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
