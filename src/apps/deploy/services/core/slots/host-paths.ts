/** A new mount of a host path must find the files that the user means. Each check throws ServiceError. */
import { isReporting } from "../../../../../units/core/host-state.ts";
import { invalid } from "../../../../rollout/controller/core/guards.ts";
import { type Cluster, hostName } from "../../../../rollout/controller/core/observe.ts";
import type { Command, Comparison } from "../../../../rollout/controller/core/slots/comparison.ts";
import { type PathSearch, pathOf } from "../../../../rollout/controller/core/slots/first-hosts.ts";
import { writesTo } from "../../../../rollout/controller/core/slots/handover.ts";
import { areKeptApart, fits, isEligible } from "../../../../rollout/controller/core/slots/placement.ts";
import { constraintsOf } from "../../../../rollout/controller/core/template.ts";
import { dataMountsOf, failsOver, mayHoldData, writtenPathsOf } from "../../../../spec/model/mounts.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import { isHostPath, isSameName, nameOfMount, overlaps } from "../../../../spec/model/volumes.ts";

/** A replica must not run on a host that lacks the data of its path. What a service is deployed with already counts as meant. */
export function assertPathsFollowed({ before, after }: Comparison, command: Command): void {
  if (after.replicas === 0 || after.replicas === "all") return;
  for (const [index, mount] of after.volumes.entries()) {
    if (isNamedVolume(mount) || mount.source === "/" || !mayHoldData(after, mount)) continue;
    const refusal = (problem: string): Error =>
      invalid(
        after,
        `volumes.${index}`,
        `${problem}; if every host has the same ${mount.source}, or the files do not matter, add it to SharedPaths`,
      );
    const isDeployed = before?.volumes.some(({ source }) => source === mount.source) === true;
    if (failsOver(after) && writtenPathsOf(after).includes(mount) && !(isDeployed && failsOver(before!)))
      throw refusal(`with Lost=, ${after.name} could start on a host that lacks its data; remove Lost=`);
    const keeper = !isDeployed && distantKeeper(after, mount, command);
    if (keeper)
      throw refusal(
        `${after.name} cannot stay on the host where ${keeper.name} has its data in ${mount.source}; give both mounts the option sharing=shared`,
      );
  }
}

/** Another service that keeps data at the path, on a host that `spec` does not follow. */
function distantKeeper(spec: ServiceSpec, mount: VolumeSpec, command: Command): ServiceSpec | undefined {
  const { placement, specs } = command;
  const path = nameOfMount(spec.name, mount);
  const own = dataMountsOf(spec).find((each) => isSameName(each, path));
  const host = placement.hostOf(spec, 1);
  const keepers = specs.filter(
    (other) => other.name !== spec.name && placement.mountsOf(other, 1).some((each) => overlaps(each, path)),
  );
  const isFollowed = (other: ServiceSpec): boolean =>
    own !== undefined &&
    ((host !== undefined && host === placement.hostOf(other, 1)) ||
      placement.mountsOf(other, 1).some((each) => overlaps(each, path) && each.owner === own.owner));
  if (keepers.some((other) => isFollowed(other) || areKeptApart([spec, other], placement.cluster)))
    return undefined;
  return keepers.find((other) => writesTo(other, path));
}

/** The first use of a path must not start on other files than those that another host has, or may have. */
export function assertFilesFound({ after, entries }: Comparison, { placement, paths }: Command): void {
  const { cluster } = placement;
  const isTied = entries.some(({ directory }) => directory?.hasData);
  for (const entry of entries) {
    const filled = paths?.filled.get(pathOf(entry));
    if (!paths || !filled || !isHostPath(entry) || !entry.isGained || entry.directory?.hasData) continue;
    const refusal = (problem: string): Error =>
      invalid(
        after,
        `volumes.${after.volumes.findIndex(({ target }) => target === entry.target)}`,
        `${after.name} could start without its files in ${entry.name}, because ${problem}, or pass --start-empty`,
      );
    const unchecked = uncheckedHosts(after, paths, cluster);
    if (unchecked.length > 0)
      throw refusal(`${unchecked.join(", ")} could not be searched; wait until all hosts are up`);
    const others = filled.filter((id) => id !== entry.machine && fits(after, id, cluster));
    if (!entry.machine || entry.slot > 1 || others.length === 0) continue;
    const own = hostName(entry.machine, cluster);
    const other = hostName(others[0]!, cluster);
    if (entry.outcome === "new") throw refusal(`it runs on ${own} and they are on ${other}; copy them first`);
    if (!isTied && !entries.some(({ slot }) => slot > 1))
      throw refusal(`both ${own} and ${other} have files there; add a placement constraint for one host`);
  }
}

/** The eligible hosts whose paths could not be searched. */
function uncheckedHosts(spec: ServiceSpec, { unchecked }: PathSearch, cluster: Cluster): string[] {
  const { table, catalog, now } = cluster;
  const known = [...table.machines.keys()].filter((id) => fits(spec, id, cluster));
  if (!known.some((id) => isReporting(id, cluster))) return [];
  const lost = new Map(table.lost(now).map(({ machine }) => [machine.id, machine]));
  const isPinned =
    constraintsOf(spec).machineId !== null || spec.constraints?.some((each) => each.startsWith("host="));
  return [...new Set([...unchecked.keys(), ...lost.keys()])]
    .filter((id) => !table.isRemoved(id))
    .filter((id) => {
      const machine = table.machines.get(id)?.report.machine ?? lost.get(id);
      return machine ? isEligible(spec, machine, catalog) : !isPinned;
    })
    .map((id) => unchecked.get(id) ?? hostName(id, cluster))
    .sort();
}
