/** Finds the hosts that already have files in the host paths of a deploy. */
import type { ServiceSpec } from "../../spec/spec.ts";
import { type Cluster, hostName } from "../core/observe.ts";
import { createdPathsOf, newPathsOf, type PathSearch } from "../core/volume-guards.ts";
import { followsRecords } from "../core/volume-hosts.ts";

export interface PathSearchPorts {
  /** For each path, whether the host has files there, or null if it did not respond in time. */
  readonly hasFiles: (machine: string, paths: readonly string[]) => Promise<readonly (boolean | null)[]>;
  /** Only a cluster that was created by agent init has a list of its hosts. */
  readonly joinedHosts: () => Promise<readonly { readonly machineId: string; readonly name: string }[]>;
}

export async function searchPaths(
  specs: readonly ServiceSpec[],
  cluster: Cluster,
  ports: PathSearchPorts,
): Promise<PathSearch> {
  const paths = [
    ...new Set(specs.flatMap((spec) => [...newPathsOf(spec, cluster.catalog), ...createdPathsOf(spec)])),
  ];
  const filled = new Map(paths.map((path) => [path, [] as string[]]));
  const unchecked = new Map<string, string>();
  if (paths.length === 0) return { filled, unchecked };
  const { machines } = cluster.table;
  for (const { machineId, name } of await ports.joinedHosts())
    if (!machines.has(machineId)) unchecked.set(machineId, name);
  const search = async (id: string): Promise<void> => {
    const results = followsRecords(id, cluster) ? await ports.hasFiles(id, paths) : [null];
    if (results.includes(null)) unchecked.set(id, hostName(id, cluster));
    for (const [index, path] of paths.entries()) if (results[index]) filled.get(path)!.push(id);
  };
  if (machines.size > 1) await Promise.all([...machines.keys()].map(search));
  return { filled, unchecked };
}
