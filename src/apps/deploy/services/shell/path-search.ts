/** Finds the data that hosts already have for a deploy. */

import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import { type PathSearch, pathsToSearch } from "../../../rollout/controller/core/slots/first-hosts.ts";
import { followsRecords } from "../../../rollout/controller/core/slots/placement.ts";
import { VolumeRecords } from "../../../rollout/controller/core/volume-records.ts";
import { dataMountsOf } from "../../../spec/model/mounts.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { isHostPath } from "../../../spec/model/volumes.ts";

export interface PathSearchPorts {
  /** Records the named volumes that live hosts have and the store does not know. */
  readonly findVolumes?: () => Promise<void>;
  /** For each path, whether the host has files there, or null if it did not respond in time. */
  readonly hasFiles: (machine: string, paths: readonly string[]) => Promise<readonly (boolean | null)[]>;
  /** Only a cluster that was created by agent init has a list of its hosts. */
  readonly joinedHosts: () => Promise<readonly { readonly machineId: string; readonly name: string }[]>;
}

/** A volume that looks new may exist, if the store was restored from a snapshot. Returns whether it has searched. */
export async function searchVolumes(
  specs: readonly ServiceSpec[],
  { catalog }: Cluster,
  ports: PathSearchPorts,
): Promise<boolean> {
  const records = new VolumeRecords(catalog);
  const looksNew = specs
    .flatMap(dataMountsOf)
    .some((mount) => !isHostPath(mount) && records.instances(mount).length === 0);
  if (looksNew) await ports.findVolumes?.();
  return looksNew;
}

export async function searchPaths(
  specs: readonly ServiceSpec[],
  cluster: Cluster,
  ports: PathSearchPorts,
): Promise<PathSearch> {
  const paths = [...new Set(specs.flatMap((spec) => pathsToSearch(spec, cluster.catalog)))];
  const filled = new Map(paths.map((path) => [path, [] as string[]]));
  const unchecked = new Map<string, string>();
  if (paths.length === 0) return { filled, unchecked };
  const { machines } = cluster.table;
  for (const { machineId, name } of await ports.joinedHosts())
    if (!machines.has(machineId)) unchecked.set(machineId, name);
  const search = async (id: string): Promise<void> => {
    const results = followsRecords(id, cluster) ? await ports.hasFiles(id, paths) : [null];
    if (results.includes(null) && machines.size > 1) unchecked.set(id, hostName(id, cluster));
    for (const [index, path] of paths.entries()) if (results[index]) filled.get(path)!.push(id);
  };
  await Promise.all([...machines.keys()].map(search));
  return { filled, unchecked };
}
