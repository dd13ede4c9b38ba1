/** Decides when a volume starts as a copy of a host path (ImportPaths), and on which host. replicas/driver/host/mounts.ts makes the copy. */
import { formats } from "../../../../../base/format.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { type Cluster, hostName, replicasOf } from "../../../../rollout/controller/core/observe.ts";
import type { Command } from "../../../../rollout/controller/core/slots/comparison.ts";
import { writesTo } from "../../../../rollout/controller/core/slots/handover.ts";
import { fits, type Placement } from "../../../../rollout/controller/core/slots/placement.ts";
import { latestSpecsOf } from "../../../../rollout/controller/core/standby/standby.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { firstStandbyRecord, poolFeature, standbyOwner } from "../../../../spec/model/standby.ts";
import {
  isRunning,
  nameOfMount,
  relocated,
  type Volume,
  type VolumeName,
  volumeId,
} from "../../../../spec/model/volumes.ts";

/** For a service that the command changes. Throws ServiceError. */
export function recordImports(spec: ServiceSpec, { placement, specs, paths, application }: Command): void {
  const { cluster, records } = placement;
  const present = latestSpecsOf(projectOf(spec.name), cluster.catalog);
  if (!application?.replace) assertNotOutdated(spec, present, cluster);
  for (const mount of spec.volumes) {
    if (!mount.importFrom) continue;
    const name = nameOfMount(spec.name, mount);
    const path = { ...name, name: mount.importFrom };
    const writers = present.filter((each) => writesTo(each, path));
    const refusal = (problem: string): Error => conflict(`cannot import ${path.name}: ${problem}`);
    const rival = writers.find((writer) => !specs.some((each) => each.name === writer.name));
    if (rival) throw refusal(`${rival.name} still writes to it; deploy that service too, or remove it first`);
    const old = records.inSlot(1, name);
    // An earlier copy is replaced only if the path may have been written to since.
    if (old && (isRunning(old.task) || (writers.length === 0 && !isOfFailedDeploy(old, cluster.catalog))))
      continue;
    // Another service of this command has recorded it.
    if (old && !cluster.catalog.volumes(name.owner)?.volumes.includes(old)) continue;
    const inUse = hostsWritingTo(path, placement);
    const found = [...new Set(inUse.length > 0 ? inUse : paths?.filled.get(path.name))];
    const [machine, second] = found.filter((id) => fits(spec, id, cluster) !== false);
    const hosts = found.map((id) => hostName(id, cluster)).join(" and ");
    if (second || (hosts && !machine && !application?.startEmpty))
      throw refusal(`its files are on ${hosts}; give ${spec.name} a placement constraint for one such host`);
    if (!machine && paths?.unchecked.size && !application?.startEmpty)
      throw refusal("not all hosts could be searched for it; wait until they are up, or pass --start-empty");
    if (!machine) continue;
    const generation = records.newGeneration([name.owner], cluster.wallMs);
    const subvolume = subvolumeOn(machine, spec, placement);
    const host = hostName(machine, cluster);
    const place = { machine, host, generation, createdAt: cluster.wallMs, ...(subvolume && { subvolume }) };
    const volume = old ? relocated(old, place, "import", cluster.wallMs) : records.add(name, place);
    records.put({ ...volume, imported: { path: path.name, machine }, hasData: false, task: null });
  }
}

/** The hosts on which the project of `path.owner` uses that host path now. */
export function hostsWritingTo(path: VolumeName, placement: Placement): string[] {
  const { cluster } = placement;
  return latestSpecsOf(projectOf(path.owner), cluster.catalog)
    .filter((each) => writesTo(each, path))
    .flatMap((each) => [
      placement.hostOf(each, 1),
      ...replicasOf(each.name, cluster).map((one) => one.machine),
    ])
    .flatMap((id) => id ?? []);
}

/**
 * The subvolume for a copy that can go straight into the project's pool, which saves a second stop and a second copy. A new pool is made
 * on the host of the files. If the pool is elsewhere, or that host has no btrfs, the volume moves there afterwards.
 */
function subvolumeOn(
  machine: string,
  spec: ServiceSpec,
  { cluster, records }: Placement,
): number | undefined {
  if (!spec.standby || !importsIntoPool(machine, cluster)) return undefined;
  const project = projectOf(spec.name);
  const record =
    records.standby(project) ??
    firstStandbyRecord(spec.standby, machine, records.newGeneration([standbyOwner(project)], cluster.wallMs));
  if (record.primary !== machine) return undefined;
  // A failover that was decided without this volume then fails its comparison.
  records.putStandby(project, record);
  return record.subvolume;
}

/** Only hosts of this format can measure a path before it is copied. */
export function importsIntoPool(machine: string, { table, catalog }: Cluster): boolean {
  const features = table.machines.get(machine)?.report.machine.offer?.features ?? [];
  return catalog.registry.format >= formats.keptData && features.includes(poolFeature);
}

function assertNotOutdated(spec: ServiceSpec, present: readonly ServiceSpec[], cluster: Cluster): void {
  for (const { owner, name, imported, hasData } of cluster.catalog.allVolumes()) {
    if (!imported || !hasData || projectOf(owner) !== projectOf(spec.name)) continue;
    const usesOriginal = ({ volumes, ...rest }: ServiceSpec): boolean => {
      const others = volumes.filter(({ source }) => source !== name);
      const originals = others.map((mount) => ({ ...mount, source: mount.importFrom ?? mount.source }));
      return writesTo({ ...rest, volumes: originals }, { owner, name: imported.path });
    };
    if (usesOriginal(spec) && !present.some(usesOriginal))
      throw conflict(
        `${spec.name} would start on the outdated files in ${imported.path}, which the volume ${volumeId({ owner, name })} has replaced; keep ImportPaths and the mount of that path, or on ${hostName(imported.machine, cluster)} move ${imported.path} aside, run agent volume export ${volumeId({ owner, name })} ${imported.path} --stop there, and deploy with --replace`,
      );
  }
}

/** True if only a first deploy that failed has used the volume. */
function isOfFailedDeploy({ services, task, createdAt }: Volume, catalog: Catalog): boolean {
  const hasFailed = (service: string): boolean => {
    const { rollout, stable, target } = catalog.state(service) ?? {};
    const version = catalog.version(service, target?.version);
    return (
      rollout?.phase === "rolled-back" && !stable && version !== undefined && version.createdAt <= createdAt
    );
  };
  return task === null && services.length > 0 && services.every(hasFailed);
}
