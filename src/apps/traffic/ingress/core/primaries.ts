/** What a host knows of the projects with a standby: which primary confirms their writes, and when it learned of their last failover. */
import { type ClusterView, recordsOf, standbyIn } from "../../../replicas/driver/core/volume-gate.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { projectOfStandbyOwner } from "../../../spec/model/standby.ts";
import { volumeKeyPrefix } from "../../../spec/model/volumes.ts";

export interface Primary {
  readonly machine: string;
  readonly subvolume: number;
  /** Without a pooled volume, the standby has nothing to copy. */
  readonly isPooled: boolean;
  /** Identifies the last failover. */
  readonly failoverTime: number | null;
  /**
   * The host's uptime in milliseconds from which requests can no longer have reached an earlier primary. Null until the proxy has
   * the replicas that go with the last failover.
   */
  readonly safeFrom: number | null;
}

/** By project. A failover that `earlier` does not have counts as having just happened. */
export function primariesIn(
  registry: ClusterView["registry"],
  earlier: ReadonlyMap<string, Primary>,
): Map<string, Primary> {
  const owners = [...registry.records.keys()]
    .filter((key) => key.startsWith(volumeKeyPrefix))
    .map((key) => key.slice(volumeKeyPrefix.length));
  const mayBePooled = (owner: string): boolean => {
    const volumes = recordsOf(registry, owner);
    return typeof volumes === "string" || volumes.some(({ subvolume }) => subvolume !== undefined);
  };
  const primaries = new Map<string, Primary>();
  for (const project of owners.flatMap((owner) => projectOfStandbyOwner(owner) ?? [])) {
    const record = standbyIn(registry, project);
    if (!record) continue;
    const known = earlier.get(project) ?? { failoverTime: null, safeFrom: 0 };
    const failoverTime = record.failover?.time ?? known.failoverTime;
    primaries.set(project, {
      machine: record.primary,
      subvolume: record.subvolume,
      isPooled: owners.some((owner) => projectOf(owner) === project && mayBePooled(owner)),
      failoverTime,
      safeFrom: failoverTime === known.failoverTime ? known.safeFrom : null,
    });
  }
  return primaries;
}

/** Whether a request that was sent to a replica at this uptime may have written to an earlier primary. */
export function precedesFailover(passedAt: number, { safeFrom }: Primary): boolean {
  return safeFrom === null || passedAt <= safeFrom;
}

export function isSamePrimary(one: Primary, other: Primary | undefined): boolean {
  return (
    one.machine === other?.machine &&
    one.subvolume === other.subvolume &&
    one.isPooled === other.isPooled &&
    one.failoverTime === other.failoverTime
  );
}
