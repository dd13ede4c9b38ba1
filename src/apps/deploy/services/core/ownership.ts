/** Which services and volumes of a project come from the files of a deploy. */

import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { storedProject } from "../../../rollout/controller/core/projects/project-record.ts";
import { hasSource, type Provenance } from "../../../rollout/controller/core/records.ts";
import { unrecordedHosts } from "../../../rollout/controller/core/slots/unrecorded.ts";
import type { Application } from "../../../spec/model/application.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { fullName, localName } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";

const earlierSourcesMax = 4;

/** A service, or the volumes of a removed one, that a service of the deploy would take over. */
export interface Overlap {
  readonly spec: ServiceSpec;
  readonly running: ServiceSpec | undefined;
  /** Absent in old records, and after a plain API call. */
  readonly provenance: Provenance | undefined;
  /** The services of its application, as far as they are known. */
  readonly siblings: readonly string[];
}

/** One line for each other place from which a service or volume that the deploy takes over was deployed. */
export function replacementNotes(
  specs: readonly ServiceSpec[],
  application: Application,
  project: string,
  catalog: Catalog,
): string[] {
  // A project that has a deployer is deployed from several places on purpose.
  const hasDeployer = (name: string): boolean =>
    catalog.keptVersions(name).some(({ confined, restrictions }) => confined || restrictions);
  if (application.explicit || catalog.inProject(project).some(hasDeployer)) return [];
  // Unlike the services' provenance, the record follows rollbacks.
  const { source } = storedProject(project, catalog);
  const placeOf = ({ provenance, spec }: Overlap): string | null => {
    if (provenance?.earlierSources?.includes(application.source)) return null;
    if (provenance?.path && application.path && source?.services.includes(spec.name))
      return source.path === application.path ? null : source.path;
    if (!provenance || provenance.source === application.source) return null;
    if (provenance.path && application.path)
      return provenance.path === application.path ? null : provenance.path;
    return provenance.directory === application.directory
      ? null
      : `a directory named ${provenance.directory}`;
  };
  const selected = specs.filter(({ name }) => application.only?.includes(name) ?? true);
  return [...Map.groupBy(overlapsOf(selected, project, catalog), placeOf)].flatMap(([place, overlaps]) => {
    if (place === null) return [];
    const names = overlaps.map(({ spec }) => fullName(spec.name, project)).join(", ");
    const pruned = application.prune ? orphansOf(application, project, catalog).join(", ") : "";
    return `this deploy replaces ${names}, deployed from ${place}, ${pruned && `removes ${pruned}, `}and uses the same volumes; for a separate copy, pass -p with another name`;
  });
}

export function overlapsOf(specs: readonly ServiceSpec[], project: string, catalog: Catalog): Overlap[] {
  return specs.flatMap((spec): Overlap | [] => {
    const name = fullName(spec.name, project);
    const [state, remains] = [catalog.state(name), catalog.remains(name)];
    const running = state && catalog.specsInUse(state)[0];
    const volumes = catalog.volumes(name)?.volumes;
    const hasData =
      volumes?.some((volume) => spec.volumes.some(({ source }) => source === volume.name)) ??
      (keepsData(spec) && unrecordedHosts(name, catalog).length > 0);
    if (!running && !hasData) return [];
    const provenance = (state ?? remains)?.provenance;
    return {
      spec,
      running,
      provenance,
      siblings: provenance?.services ?? state?.rollout.peers.map(localName) ?? [],
    };
  });
}

/** The services of the application that its files no longer define. In the default project, only those known to be its own count. */
export function orphansOf(application: Application, project: string, catalog: Catalog): string[] {
  const { services, compose, prune } = application;
  if (!compose && !(prune && project !== defaultProject)) return [];
  const isOrphan = (name: string): boolean =>
    !services.includes(localName(name)) && catalog.state(name)?.removing === false;
  const isSameFormat = (name: string): boolean => !catalog.state(name)?.provenance?.id === !compose;
  if (project !== defaultProject)
    return catalog.inProject(project).filter((name) => isOrphan(name) && isSameFormat(name));
  const ids = earlierIds(application, project, catalog);
  return catalog
    .inProject(project)
    .filter((name) => isOrphan(name) && ids.includes(catalog.state(name)?.provenance?.id ?? ""));
}

/** Taking over one service of another application must not make its other services orphans. */
function earlierIds({ services, replace, source }: Application, project: string, catalog: Catalog): string[] {
  const earlier = services.flatMap((name) => catalog.state(fullName(name, project))?.provenance ?? []);
  // The file's path still identifies it when all of its services are renamed.
  const ofFile = catalog
    .inProject(project)
    .flatMap((name) => catalog.state(name)?.provenance ?? [])
    .filter((each) => hasSource(each, source));
  return [...earlier, ...ofFile].flatMap((provenance) =>
    replace && provenance.source !== source ? [] : (provenance.id ?? []),
  );
}

export function provenanceOf(application: Application, project: string, catalog: Catalog): Provenance {
  const { project: name, source, directory, services, compose } = application;
  const earlier = earlierIds(application, project, catalog);
  const sources = catalog
    .inProject(project)
    .flatMap((service) => catalog.state(service)?.provenance ?? [])
    .flatMap((each) =>
      compose && each.id && each.id === earlier[0] ? [each.source, ...(each.earlierSources ?? [])] : [],
    );
  const hadFlag =
    (application.explicit && !application.keepsCount) ||
    catalog.inProject(project).some((service) => catalog.state(service)?.provenance?.isolates);
  const earlierSources = [...new Set(sources)].filter((each) => each !== source).slice(0, earlierSourcesMax);
  return {
    ...(compose && { id: earlier[0] ?? `${catalog.registry.revision}` }),
    ...(name && { name }),
    source,
    ...(earlierSources.length > 0 && { earlierSources }),
    directory,
    ...(application.path && { path: application.path }),
    services: compose ? services : [],
    ...(hadFlag && project !== defaultProject && { isolates: true }),
  };
}
