/** What a project's services ask of its standby, and the checks of a command that changes that. */
import { formats } from "../../../../../base/format.ts";
import { binarySizeText } from "../../../../../base/size-text.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../../cluster/trust/core/project-patterns.ts";
import { isReporting } from "../../../../../units/core/host-state.ts";
import { dataMountsOf, keepsData } from "../../../../spec/model/mounts.ts";
import { externalOwner, projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import {
  isLeased,
  type StandbySetting,
  standbyProblem,
  withStandby,
} from "../../../../spec/model/standby.ts";
import {
  isHostPath,
  isSameName,
  type StandbyRecord,
  taskSizeProblem,
  type Volume,
  volumeId,
} from "../../../../spec/model/volumes.ts";
import type { Catalog } from "../catalog.ts";
import { invalid } from "../guards.ts";
import type { Cluster } from "../observe.ts";
import { latestSpec } from "../slots/placement.ts";

export function latestSpecsOf(project: string, catalog: Catalog): ServiceSpec[] {
  return catalog.inProject(project).flatMap((name) => latestSpec(name, catalog) ?? []);
}

/** The largest size, manual if any service says so, and the weakest replication. */
export function settingOf(specs: readonly ServiceSpec[]): StandbySetting | undefined {
  const all = specs.flatMap(({ standby }) => standby ?? []);
  if (all.length === 0) return undefined;
  return {
    sizeBytes: Math.max(...all.map(({ sizeBytes }) => sizeBytes)),
    failover: all.some(({ failover }) => failover === "manual") ? "manual" : "automatic",
    ...(all.every(({ replication }) => replication) && {
      replication: all.every(({ replication }) => replication === "sync") ? "sync" : "async",
    }),
  };
}

/** An operator's setting as it is stored. `format` is 0 in a store without services. Throws ServiceError. */
export function withReplication(setting: StandbySetting, format: number): StandbySetting {
  const { replication, ...rest } = setting;
  if (format === 0 || format >= formats.pairs) return { ...rest, replication: replication ?? "sync" };
  if (replication === "sync")
    throw conflict(
      "Replication: sync needs this release on every host; finish agent upgrade, or try again in a minute",
    );
  return rest;
}

/** A volume that no service mounts keeps its data in the pool, and so its snapshots, until a deploy says Standby: off. */
export function belongsInPool(volume: Volume, catalog: Catalog): boolean {
  if (isHostPath(volume) || volume.slot !== 1) return false;
  const specs = latestSpecsOf(projectOf(volume.owner), catalog);
  const users = specs.filter((spec) => dataMountsOf(spec).some((mount) => isSameName(mount, volume)));
  if (users.length > 0) return settingOf(users) !== undefined;
  if (volume.subvolume === undefined) return false;
  if (settingOf(specs)) return true;
  if (catalog.standby(projectOf(volume.owner))?.isOff) return false;
  // Without data, it is left from a failed deploy that would have added the standby.
  return volume.hasData || !specs.some(keepsData);
}

/** Volumes on live hosts that belong in the pool and are not, or the reverse. */
export function misplacedVolumes(project: string, cluster: Cluster): Volume[] {
  const { catalog } = cluster;
  return catalog
    .volumesIn(project)
    .filter(({ machine }) => isReporting(machine, cluster))
    .filter(
      (each) =>
        belongsInPool(each, catalog) !== Boolean(each.subvolume) && !cluster.table.isRemoved(each.machine),
    );
}

/** For a caller that cannot change the standby: gives the specs the one that they, or the services that they replace, have now. */
export function withPresentStandby(
  specs: readonly ServiceSpec[],
  orphans: readonly string[],
  catalog: Catalog,
): ServiceSpec[] {
  const names = [...specs.map(({ name }) => name), ...orphans];
  const project = projectOf(names[0] ?? "");
  const [record, all] = [catalog.standby(project), latestSpecsOf(project, catalog)];
  // The pool outlasts the services.
  const left = record?.standby && !record.isOff && !all.some(keepsData) ? settingIn(record) : undefined;
  const present = settingOf(all.filter(({ name }) => names.includes(name))) ?? left;
  // After a deploy of only some services, their settings can differ.
  return withStandby(specs, present).map((spec) => {
    const replication = latestSpec(spec.name, catalog)?.standby?.replication;
    return spec.standby && replication ? { ...spec, standby: { ...spec.standby, replication } } : spec;
  });
}

function settingIn({ sizeBytes, mode, replication }: StandbyRecord): StandbySetting {
  return { sizeBytes, failover: mode, ...(replication && { replication }) };
}

/** Whether giving the service this spec would add, change or remove a standby. */
export function changesStandby(spec: ServiceSpec, catalog: Catalog): boolean {
  const before = latestSpec(spec.name, catalog)?.standby;
  if (!spec.standby) return before !== undefined && withStandby([spec], before)[0]!.standby !== undefined;
  const record = catalog.standby(projectOf(spec.name));
  const present =
    settingOf(latestSpecsOf(projectOf(spec.name), catalog)) ??
    (record?.standby ? settingIn(record) : undefined);
  const { failover, replication } = spec.standby;
  return failover !== present?.failover || replication !== (before ?? present).replication;
}

/** Whether the service's volumes enter or leave the pool after this change. That replaces its replicas, so the rollout need not. */
export function changesPool(before: ServiceSpec, after: ServiceSpec, catalog: Catalog): boolean {
  const mounts = dataMountsOf(before);
  const volumes = catalog.allVolumes().filter((volume) => mounts.some((mount) => isSameName(mount, volume)));
  const isPooled = Boolean(before.standby);
  return (
    isPooled !== Boolean(after.standby) &&
    volumes.length > 0 &&
    volumes.every(({ subvolume, slot }) => slot === 1 && Boolean(subvolume) === isPooled)
  );
}

/** `specs` are what a command wants, and `leaving` the services that it removes. Throws ServiceError. */
export function assertStandbyPossible(
  specs: readonly ServiceSpec[],
  leaving: readonly string[],
  catalog: Catalog,
): void {
  const stays = ({ name }: ServiceSpec): boolean =>
    !leaving.includes(name) && !specs.some((spec) => spec.name === name);
  const mounts = specs.flatMap(dataMountsOf);
  const projects = new Set(
    [...specs.map(({ name }) => name), ...mounts.map(({ owner }) => owner)].map(projectOf),
  );
  const all = [
    ...specs,
    ...[...projects].flatMap((project) => latestSpecsOf(project, catalog)).filter(stays),
  ];
  assertFitsOneTask(specs, all, catalog);
  for (const spec of all.filter(({ standby }) => standby)) {
    const [field, problem] = (specs.includes(spec) && standbyProblem(spec, specs)) || [];
    if (field) throw invalid(spec, field, `${spec.name}: ${problem}`);
    if (projectOf(spec.name) === defaultProject)
      throw invalid(spec, "standby", "Standby needs a project; give the file a name, or pass -p NAME");
    for (const mount of dataMountsOf(spec)) {
      const id = volumeId(mount);
      if (
        isHostPath(mount) ||
        mount.owner === externalOwner ||
        projectOf(mount.owner) !== projectOf(spec.name)
      )
        throw invalid(
          spec,
          "volumes",
          `Standby copies only the project's own named volumes, and ${spec.name} mounts ${id}; export its data, and import it into a named volume`,
        );
      const isNew = specs.includes(spec) && !latestSpec(spec.name, catalog)?.standby;
      const twin = catalog
        .volumes(mount.owner)
        ?.volumes.find((each) => isSameName(each, mount) && each.slot > 1);
      // A host has one directory of a volume, so the pool could neither go to that host nor fail over to it.
      if (isNew && twin)
        throw invalid(
          spec,
          "standby",
          `${spec.name} cannot get a standby while ${twin.host} has ${volumeId(twin)}; run one replica, export that volume if you need it, and delete it with agent volume remove ${volumeId(twin)}`,
        );
      const other = all.find(
        (each) =>
          !each.standby &&
          each.replicas !== 0 &&
          (specs.includes(each) || specs.includes(spec)) &&
          dataMountsOf(each).some((theirs) => isSameName(theirs, mount)),
      );
      if (other && spec.replicas !== 0)
        throw invalid(
          specs.includes(spec) ? spec : other,
          "volumes",
          `${spec.name} has a standby and ${other.name} has none, so they cannot share ${id}; deploy both from one file, or remove one of them`,
        );
    }
  }
}

/** A failover changes all volumes of the pool in one task. `all` are the specs of the project after the command. */
function assertFitsOneTask(
  specs: readonly ServiceSpec[],
  all: readonly ServiceSpec[],
  catalog: Catalog,
): void {
  const first = specs.find(({ standby }) => standby);
  if (!first) return;
  const project = projectOf(first.name);
  const pooled = catalog.volumesIn(project).filter(({ subvolume }) => subvolume);
  const wanted = all
    .filter(({ name, standby }) => standby && projectOf(name) === project)
    .flatMap(dataMountsOf);
  const volumes = [...new Map([...pooled, ...wanted].map((each) => [volumeId(each), each])).values()];
  const problem = volumes.length > pooled.length ? taskSizeProblem(volumes) : null;
  if (problem !== null)
    throw invalid(
      first,
      "standby",
      `a failover of ${project} would be impossible: ${problem}; split the project, or delete unused volumes with agent volume remove ID`,
    );
}

/** What a deploy tells the user about the standby that it adds, changes or removes. */
export function standbyNotes(
  specs: readonly ServiceSpec[],
  { servers, isOff }: { readonly servers: number; readonly isOff: boolean },
  catalog: Catalog,
): string[] {
  const project = projectOf(specs[0]?.name ?? "");
  const [before, after] = [
    settingOf(specs.flatMap(({ name }) => latestSpec(name, catalog) ?? [])),
    settingOf(specs),
  ];
  if (!after)
    return before && isOff
      ? [
          "Standby: off removes the standby and its snapshots; the services stop briefly while their volumes leave the pool",
        ]
      : [];
  const notes = [`Standby: ${promiseText(after)}`];
  if (!before)
    notes.push(
      `the copy is made in the background; if the volumes exist already, their services stop briefly, to move into the pool; see agent project status ${project}`,
    );
  if (servers > 0 && servers < 3)
    notes.push(
      `with fewer than three servers, the loss of a server stops all failovers${after.failover === "automatic" && !isLeased(after) ? ", and these services too" : ""}; add servers with agent machine add HOST`,
    );
  const { sizeBytes = 0 } = catalog.standby(project) ?? {};
  if (sizeBytes > after.sizeBytes)
    notes.push(`a standby cannot shrink, so it stays at ${binarySizeText(sizeBytes)}`);
  return notes;
}

function promiseText({ failover, replication }: StandbySetting): string {
  const loss =
    replication === "sync"
      ? "the response to a POST, PUT, PATCH or DELETE on a route waits until the standby has the writes; a failover can lose the last seconds of writes that no such response covers"
      : "a failover can lose the last seconds of writes";
  if (failover === "manual") return `${loss}, and waits for agent volume promote`;
  return replication
    ? `${loss}, and these services pause while their host is cut off from both its standby and the cluster`
    : `${loss}, and these services stop if their host is cut off from the cluster`;
}
