/**
 * The volumes of a service that was removed before volumes had records. Its remains list their hosts, but not their names, so each gets
 * its record when a deploy or a host's survey names it.
 */
import { isHostPath, type VolumeName } from "../../../../spec/model/volumes.ts";
import type { Catalog } from "../catalog.ts";
import type { Cluster } from "../observe.ts";
import type { VolumeRecords } from "../volume-records.ts";

export function unrecordedHosts(service: string, catalog: Catalog): readonly string[] {
  if (catalog.state(service) || catalog.volumes(service)) return [];
  return catalog.remains(service)?.homes ?? [];
}

export function adoptRemoved(
  name: VolumeName,
  records: VolumeRecords,
  { catalog, table, wallMs }: Cluster,
): void {
  // After a task, the records are complete.
  if (isHostPath(name) || records.instances(name).length > 0 || records.of(name.owner).lastGeneration > 0)
    return;
  for (const machine of new Set(unrecordedHosts(name.owner, catalog))) {
    const host = table.nameOf(machine) || machine.slice(0, 8);
    const volume = records.add(name, { machine, host, generation: 0, createdAt: wallMs });
    records.put({ ...volume, services: [name.owner] });
  }
}
