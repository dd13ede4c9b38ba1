/** Only a file with Standby: off removes a standby, because the snapshots go with it. Every other command that would is refused. */
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { latestSpec } from "../../../rollout/controller/core/slots/placement.ts";
import { belongsInPool, settingOf } from "../../../rollout/controller/core/standby/standby.ts";
import type { VolumeRecords } from "../../../rollout/controller/core/volume-records.ts";
import { dataMountsOf, keepsData } from "../../../spec/model/mounts.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { isSameName, type Volume } from "../../../spec/model/volumes.ts";

/** The volumes whose data the standby and its snapshots hold. */
function protectedVolumes(project: string, catalog: Catalog): Volume[] {
  return catalog
    .volumesIn(project)
    .filter((each) => each.subvolume && each.hasData && belongsInPool(each, catalog));
}

/** For a Compose file without the line. Throws ServiceError. */
export function assertNoStandby(project: string, catalog: Catalog): void {
  const deployed = catalog.inProject(project).filter((name) => catalog.state(name)?.stable);
  const setting = settingOf(deployed.flatMap((name) => latestSpec(name, catalog) ?? []));
  if (!setting && protectedVolumes(project, catalog).length === 0) return;
  const mebibytes = (setting ?? catalog.standby(project)!).sizeBytes / 2 ** 20;
  const size = mebibytes % 1024 === 0 ? `${mebibytes / 1024}G` : `${mebibytes}M`;
  throw conflict(
    `${project} has a standby, and the file has no Standby line, or its variable is not set; keep it with x-argosy: { Standby: ${size} }, or remove it and its snapshots with Standby: off`,
  );
}

/** `specs` are what a command without Standby: off wants. Throws ServiceError. */
export function assertStandbyKept(
  specs: readonly ServiceSpec[],
  isRollback: boolean,
  catalog: Catalog,
): void {
  for (const spec of specs.filter((each) => !each.standby && keepsData(each))) {
    const project = projectOf(spec.name);
    const volumes = protectedVolumes(project, catalog);
    const mountsOne = dataMountsOf(spec).some((mount) => volumes.some((each) => isSameName(each, mount)));
    const hadStandby = volumes.length > 0 && latestSpec(spec.name, catalog)?.standby !== undefined;
    // A database that begins to replicate itself on new volumes leaves its old ones in the pool.
    if (!mountsOne && !(isRollback && hadStandby)) continue;
    throw conflict(
      isRollback
        ? `the rollback would remove the standby of ${project} and its snapshots, because ${spec.name} had none then; deploy the earlier file with its Standby line, or with Standby: off`
        : `${spec.name} would take its volumes out of the standby of ${project}, and lose their snapshots; to allow that, deploy with Standby: off`,
    );
  }
}

/** Checks a command's specs, and records Standby: off for the volumes that no spec mounts. Throws ServiceError. */
export function decideStandbyRemoval(
  specs: readonly ServiceSpec[],
  { isOff, isRollback }: { readonly isOff: boolean; readonly isRollback: boolean },
  records: VolumeRecords,
  catalog: Catalog,
): void {
  if (!isOff) assertStandbyKept(specs, isRollback, catalog);
  const project = projectOf(specs[0]?.name ?? "");
  const record = catalog.standby(project) && records.standby(project);
  if (record && isOff && !record.isOff) records.putStandby(project, { ...record, isOff: true });
  if (record?.isOff && !isOff && settingOf(specs))
    records.putStandby(project, { ...record, isOff: undefined });
}
