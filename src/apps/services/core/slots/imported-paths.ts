/** Decides when a volume starts as a copy of a host path (ImportPaths), and on which host. replicas/host/mounts.ts makes the copy. */
import { conflict } from "../../../spec/errors.ts";
import { projectOf } from "../../../spec/names.ts";
import type { ServiceSpec } from "../../../spec/spec.ts";
import { isRunning, nameOfMount, relocated, type Volume, volumeId } from "../../../spec/volumes.ts";
import type { Catalog } from "../catalog.ts";
import { hostName, replicasOf } from "../observe.ts";
import { latestSpecsOf } from "../standby.ts";
import type { Command } from "./comparison.ts";
import { writesTo } from "./handover.ts";
import { fits } from "./placement.ts";

/** For a service that the command changes. Throws ServiceError. */
export function recordImports(spec: ServiceSpec, { placement, specs, paths, application }: Command): void {
  const { cluster, records } = placement;
  const present = latestSpecsOf(projectOf(spec.name), cluster.catalog);
  if (!application?.replace) assertNotOutdated(spec, present, cluster.catalog);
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
    const inUse = writers
      .flatMap((each) => [
        placement.hostOf(each, 1),
        ...replicasOf(each.name, cluster).map((one) => one.machine),
      ])
      .flatMap((id) => id ?? []);
    const found = [...new Set(inUse.length > 0 ? inUse : paths?.filled.get(path.name))];
    const [machine, second] = found.filter((id) => fits(spec, id, cluster) !== false);
    const hosts = found.map((id) => hostName(id, cluster)).join(" and ");
    if (second || (hosts && !machine && !application?.startEmpty))
      throw refusal(`its files are on ${hosts}; give ${spec.name} a placement constraint for one such host`);
    if (!machine && paths?.unchecked.size && !application?.startEmpty)
      throw refusal("not all hosts could be searched for it; wait until they are up, or pass --start-empty");
    if (!machine) continue;
    const generation = records.newGeneration([name.owner], cluster.wallMs);
    const place = { machine, host: hostName(machine, cluster), generation, createdAt: cluster.wallMs };
    const volume = old ? relocated(old, place, "import", cluster.wallMs) : records.add(name, place);
    records.put({ ...volume, imported: { path: path.name, machine }, hasData: false, task: null });
  }
}

function assertNotOutdated(spec: ServiceSpec, present: readonly ServiceSpec[], catalog: Catalog): void {
  for (const { owner, name, imported, hasData } of catalog.allVolumes()) {
    if (!imported || !hasData || projectOf(owner) !== projectOf(spec.name)) continue;
    const usesOriginal = ({ volumes, ...rest }: ServiceSpec): boolean => {
      const others = volumes.filter(({ source }) => source !== name);
      const originals = others.map((mount) => ({ ...mount, source: mount.importFrom ?? mount.source }));
      return writesTo({ ...rest, volumes: originals }, { owner, name: imported.path });
    };
    if (usesOriginal(spec) && !present.some(usesOriginal))
      throw conflict(
        `${spec.name} would start on the outdated files in ${imported.path}, which the volume ${volumeId({ owner, name })} has replaced; keep ImportPaths and the mount of that path, or copy the data back with agent volume export ${volumeId({ owner, name })} and deploy with --replace`,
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
