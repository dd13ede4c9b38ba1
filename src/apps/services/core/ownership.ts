/** Chooses the project of a deploy, and keeps it from replacing the services of another application. */

import type { Application } from "../../spec/application.ts";
import { conflict } from "../../spec/errors.ts";
import { keepsData } from "../../spec/mounts.ts";
import { defaultProject, fullName, localName, projectOf } from "../../spec/names.ts";
import { isNamedVolume, type ServiceSpec } from "../../spec/spec.ts";
import type { Catalog } from "./catalog.ts";
import type { Cluster } from "./observe.ts";
import { storedProject } from "./project-record.ts";
import { hasSource, type Provenance } from "./records.ts";
import { unrecordedHosts } from "./slots/unrecorded.ts";

const earlierSourcesMax = 4;

/** A service, or the volumes of a removed one, that a service of the deploy would take over. */
interface Overlap {
  readonly spec: ServiceSpec;
  readonly running: ServiceSpec | undefined;
  /** Absent in old records, and after a plain API call. */
  readonly provenance: Provenance | undefined;
  /** The services of its application, as far as they are known. */
  readonly siblings: readonly string[];
}

/** `specs` have their names from the file. Throws `services.conflict`. */
export function chooseProject(
  specs: readonly ServiceSpec[],
  application: Application,
  cluster: Cluster,
): string {
  const { project: named = defaultProject, explicit, replace } = application;
  if (explicit) return named;
  const own = application.otherNames?.find(
    (name) => name !== defaultProject && overlapsOf(specs, name, cluster.catalog).length > 0,
  );
  if (own) throw conflict(`${own} is a project of its own; deploy its file alone`);
  const unused = application.otherNames?.find((name) => name !== defaultProject);
  if (unused && overlapsOf(specs, defaultProject, cluster.catalog).length === 0)
    throw conflict(
      `only some of the files are named ${unused}; deploy each file alone, or pass -p NAME to make one project of them`,
    );
  const project =
    named === defaultProject || staysInDefault(specs, application, cluster) ? defaultProject : named;
  const overlaps = overlapsOf(specs, project, cluster.catalog);
  const [twin] =
    overlaps.length === 0 && !replace ? otherProjectsOf(application, project, cluster.catalog) : [];
  if (twin)
    throw conflict(
      `this file is deployed as the project ${twin}; pass -p ${twin} to update that, or -p ${project} for a separate copy`,
    );
  for (const overlap of replace ? [] : overlaps) {
    const { provenance } = overlap;
    // The file may have been given a name, or copied to run a second instance.
    const isRenamed =
      project !== named && provenance && !provenance.name && provenance.source !== application.source;
    const doubt = isRenamed
      ? `it was deployed without the name ${named}`
      : doubtAbout(overlap, overlaps, application);
    if (doubt === null) continue;
    throw conflict(
      `${overlap.running ? "the service" : "the volume of"} ${fullName(overlap.spec.name, project)} may belong to another application: ${doubt}; pass -p NAME to deploy a separate project, or --replace to take it over with its data`,
    );
  }
  return project;
}

/** One line for each other place from which a service or volume that the deploy takes over was deployed. */
export function replacementNotes(
  specs: readonly ServiceSpec[],
  application: Application,
  project: string,
  catalog: Catalog,
): string[] {
  // Unlike the services' provenance, the record follows rollbacks.
  const { source } = storedProject(project, catalog);
  const placeOf = ({ provenance, spec }: Overlap): string | null => {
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

/** The other projects that -p has made of the same file. */
function otherProjectsOf({ source, services }: Application, own: string, catalog: Catalog): string[] {
  return [...catalog.names].flatMap((name) => {
    const provenance =
      services.includes(localName(name)) && projectOf(name) !== own
        ? catalog.state(name)?.provenance
        : undefined;
    return source && provenance?.source === source && provenance.isolates ? projectOf(name) : [];
  });
}

/** `name:` was once ignored, so such a file may already have its services and volumes in the default project. */
function staysInDefault(
  specs: readonly ServiceSpec[],
  application: Application,
  { catalog }: Cluster,
): boolean {
  const { project = defaultProject, source, services } = application;
  if (overlapsOf(specs, project, catalog).length > 0) return false;
  const overlaps = overlapsOf(specs, defaultProject, catalog);
  const exists = catalog.inProject(project).length > 0;
  const mayBeOwn = (overlap: Overlap): boolean => {
    const { provenance, spec } = overlap;
    const isAlike = doubtAbout(overlap, overlaps, application) === null;
    if (!provenance) return isAlike || !exists;
    if (provenance.name) return provenance.name === project;
    return (
      provenance.source === source ||
      (isAlike && keepsData(spec) && services.every((name) => provenance.services.includes(name)))
    );
  };
  return overlaps.some(mayBeOwn);
}

function overlapsOf(specs: readonly ServiceSpec[], project: string, catalog: Catalog): Overlap[] {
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

/** Null if the change looks like an edit of the same application. */
function doubtAbout(
  { spec, running, provenance, siblings }: Overlap,
  all: readonly Overlap[],
  application: Application,
): string | null {
  if (provenance?.name && application.project && provenance.name !== application.project)
    return `it was deployed under the name ${provenance.name}`;
  if (provenance?.source === application.source) return null;
  const missing = siblings.find((name) => !application.services.includes(name));
  const isNew = (name: string): boolean =>
    !siblings.includes(name) && !all.some((each) => each.spec.name === name);
  if (application.compose && missing && application.services.some(isNew))
    return `it was deployed together with ${missing}, which this file does not have`;
  const isNamedAlike = provenance?.name !== undefined && provenance.name === application.project;
  const isForeign =
    provenance !== undefined && !isNamedAlike && provenance.directory !== application.directory;
  if (!running) return isForeign ? `it was deployed from a directory named ${provenance.directory}` : null;
  const [port] = running.publish.filter(({ assigned }) => !assigned);
  const keepsPort = running.publish.some(({ hostPort }) =>
    spec.publish.some((each) => each.hostPort === hostPort),
  );
  if (isForeign && port && !keepsPort) return `it publishes port ${port.hostPort}`;
  const [was, is] = [running.container, spec.container];
  if (!was || !is) return provenance && was !== is ? `it is a ${was ? "container" : "program"}` : null;
  const isLikelySame = provenance ? provenance.directory === application.directory : !application.compose;
  const hasData = all.some((each) => each.running && keepsData(each.running));
  if (programOf(was.image, spec.name) !== programOf(is.image, spec.name) && (hasData || !isLikelySame))
    return `it runs the image ${was.image}`;
  if (!keepsData(running)) return null;
  const changed = was.environment.filter(({ name, value }) =>
    is.environment.some((each) => each.name === name && each.value !== value),
  );
  const account = changed.find(({ name }) => /(^|_)(DB|DATABASE|DB_NAME|USER|USERNAME|PASSWORD)$/.test(name));
  if (account) return `it has another value of ${account.name}`;
  const volumes = running.volumes.filter(isNamedVolume);
  if (
    volumes.length > 0 &&
    !volumes.some(({ source }) => spec.volumes.some((each) => each.source === source))
  )
    return `it has the volume ${volumes[0]!.source}`;
  return !isLikelySame &&
    !isNamedAlike &&
    `${was.entrypoint} ${was.command}` !== `${is.entrypoint} ${is.command}`
    ? "it runs another command"
    : null;
}

/** Without the registry and the version. The name of a built image depends on the directory. */
function programOf(image: string, service: string): string {
  const name = image.replace(/@.*/, "").split("/").at(-1)!.split(":")[0]!;
  return image.startsWith("localhost/") && name.endsWith(`-${service.replace(/[_-]+/g, "-")}`)
    ? service
    : name;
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
