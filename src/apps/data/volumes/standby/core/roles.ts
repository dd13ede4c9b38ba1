/** The changes to a project's standby record that are part of a task's transactions. */

import { formats } from "../../../../../base/format.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { belongsInPool } from "../../../../rollout/controller/core/standby/standby.ts";
import type { VolumeRecords } from "../../../../rollout/controller/core/volume-records.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { type StandbyRecord, type Volume, volumeId } from "../../../../spec/model/volumes.ts";
import { pooledVolumes } from "./project.ts";

/** Where the task `id` puts the volume on the machine `to`: the subvolume, or undefined for an ordinary directory. */
export function subvolumeAfter(
  volume: Volume,
  { id, to }: { readonly id: number; readonly to: string },
  records: VolumeRecords,
  catalog: Catalog,
): number | undefined {
  const project = projectOf(volume.owner);
  const record = catalog.standby(project) && records.standby(project);
  if (!record) return undefined;
  if (volume.subvolume && to !== volume.machine) return id;
  return to === record.primary && belongsInPool(volume, catalog) ? record.subvolume : undefined;
}

/**
 * Whether the task `id` may replace the pool's subvolume with a new one on the same host. A project's volumes stay in one subvolume, so
 * the task must have all of them. Hosts of an earlier format cannot stage such a subvolume.
 */
export function mayReplaceSubvolume(
  volumes: readonly Volume[],
  { id, to }: { readonly id: number; readonly to: string },
  catalog: Catalog,
): boolean {
  const project = projectOf(volumes[0]!.owner);
  const record = catalog.standby(project);
  if (record?.primary !== to || id <= record.subvolume || catalog.registry.format < formats.outages)
    return false;
  const pooled = new Set(pooledVolumes(project, catalog).map(volumeId));
  return (
    pooled.size === volumes.length &&
    volumes.every((volume) => pooled.has(volumeId(volume)) && belongsInPool(volume, catalog))
  );
}

/** Makes the target of a task the primary if the pool's volumes go there. `volumes` are all that the task commits. */
export function recordRoles(
  volumes: readonly Volume[],
  records: VolumeRecords,
  catalog: Catalog,
  keepsOldPrimary: boolean,
): void {
  const entering = volumes.filter(({ task }) => task!.subvolume);
  for (const [project, own] of Map.groupBy(entering, ({ owner }) => projectOf(owner))) {
    const { id, to, subvolume } = own[0]!.task!;
    const record = records.standby(project);
    const changed = conflict(`the standby of ${project} has changed meanwhile; try again`);
    if (!record || (subvolume !== id && subvolume !== record.subvolume)) throw changed;
    if (subvolume === id && pooledVolumes(project, catalog).some(({ task }) => task?.id !== id))
      throw changed;
    const roles =
      subvolume === id ? { primary: to, subvolume, standby: standbyAfter(record, to, keepsOldPrimary) } : {};
    records.putStandby(project, withRoles(record, roles));
  }
}

function standbyAfter(
  { primary, standby }: StandbyRecord,
  to: string,
  keepsOldPrimary: boolean,
): string | null {
  if (standby !== to) return standby;
  return keepsOldPrimary ? primary : null;
}

/** A host that loses its role keeps its pool until the leader deletes it. */
export function withRoles(
  record: StandbyRecord,
  roles: Partial<Pick<StandbyRecord, "primary" | "subvolume" | "standby">>,
): StandbyRecord {
  const next = { ...record, ...roles };
  const hasRole = (machine: string | null): boolean => machine === next.primary || machine === next.standby;
  const former = new Set([...record.former, record.primary, record.standby ?? record.primary]);
  return {
    ...next,
    former: [...former].filter((machine) => !hasRole(machine)),
    state: next.standby === null ? "missing" : "copying",
    problem: null,
    pairing: next.subvolume === record.subvolume ? record.pairing : undefined,
    obstacle: next.standby === record.standby ? record.obstacle : undefined,
    lowSpace: record.lowSpace.filter(hasRole),
  };
}
