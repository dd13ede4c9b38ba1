/** Chooses the project of a deploy, and keeps it from replacing the services of another application. */

import { formats } from "../../../../base/format.ts";
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject, isProjectName } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { storedProject } from "../../../rollout/controller/core/projects/project-record.ts";
import { hasSource } from "../../../rollout/controller/core/records.ts";
import type { Application } from "../../../spec/model/application.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { composeNameOf, fullName, localName, projectOf } from "../../../spec/model/names.ts";
import { isNamedVolume, type ServiceSpec } from "../../../spec/model/spec.ts";
import { lacking } from "./inputs.ts";
import { type Overlap, overlapsOf } from "./ownership.ts";

export interface ChoiceFacts {
  readonly catalog: Catalog;
  /** A named project is isolated, which needs the overlay. */
  readonly hasOverlay: boolean;
}

/** `specs` have their names from the file. Throws `services.conflict`. */
export function chooseProject(
  specs: readonly ServiceSpec[],
  application: Application,
  facts: ChoiceFacts,
): string {
  const { catalog } = facts;
  if (application.explicit) return application.project ?? defaultProject;
  assertOneName(specs, application, catalog);
  const project = proposedProject(specs, application, facts);
  const overlaps = overlapsOf(specs, project, catalog);
  if (overlaps.length === 0) assertNoSecondCopy(specs, application, project, catalog);
  if (application.replace) return project;
  if (overlaps.length === 0) assertNotOccupied(application, project, catalog);
  const named = application.project ?? project;
  for (const overlap of overlaps) {
    const { provenance } = overlap;
    // The file may have been given a name, or copied to run a second instance.
    const isSameFile = provenance?.source === application.source && !application.inputs?.namesProject;
    const isRenamed = project !== named && provenance && !provenance.name && !isSameFile;
    const doubt = isRenamed
      ? `it was deployed without the name ${named}`
      : doubtAbout(overlap, overlaps, application, isNamedByDirectory(application, project));
    if (doubt === null) continue;
    throw conflict(
      `${overlap.running ? "the service" : "the volume of"} ${fullName(overlap.spec.name, project)} may belong to another application: ${doubt}; pass -p NAME to deploy a separate project, or --replace to take it over with its data`,
    );
  }
  return project;
}

function assertOneName(specs: readonly ServiceSpec[], { otherNames }: Application, catalog: Catalog): void {
  const names = otherNames?.filter((name) => name !== defaultProject) ?? [];
  const own = names.find((name) => overlapsOf(specs, name, catalog).length > 0);
  if (own) throw conflict(`${own} is a project of its own; deploy its file alone`);
  if (names.length > 0 && overlapsOf(specs, defaultProject, catalog).length === 0)
    throw conflict(
      `only some of the files are named ${names[0]}; deploy each file alone, or pass -p NAME to make one project of them`,
    );
}

function proposedProject(
  specs: readonly ServiceSpec[],
  application: Application,
  facts: ChoiceFacts,
): string {
  const { project, compose, otherNames, directory } = application;
  if (project !== undefined)
    return staysInDefault(specs, application, facts.catalog) ? defaultProject : project;
  return compose && !otherNames && directory ? projectOfDirectory(specs, application, facts) : defaultProject;
}

function isNamedByDirectory(application: Application, project: string): boolean {
  return application.project === undefined && project !== defaultProject;
}

/**
 * As in Compose, a file without a name gets that of its directory. It stays in the default project if its services are there, and goes
 * there if the cluster cannot isolate a project. An agent that does not know this rule would start a second copy in the default project,
 * so a new project also waits for the format.
 */
function projectOfDirectory(
  specs: readonly ServiceSpec[],
  application: Application,
  { catalog, hasOverlay }: ChoiceFacts,
): string {
  const name = composeNameOf(application.directory);
  const inDefault = evidenceFor(defaultProject, specs, application, catalog);
  const inOwn = isProjectName(name) ? evidenceFor(name, specs, application, catalog) : evidence.none;
  if (inOwn > inDefault) return name;
  const { format } = catalog.registry;
  const isUpgrading = format > 0 && format < formats.checkedReleases;
  if (inDefault > evidence.none || !hasOverlay || isUpgrading) return defaultProject;
  if (isProjectName(name)) return name;
  throw conflict(
    `the directory's name ${JSON.stringify(application.directory)} cannot be the name of a project; pass -p NAME, or write name: NAME at the top of the Compose file`,
  );
}

/** How sure it is that a project holds the application already. `doubtAbout` still checks the project that wins. */
const evidence = { none: 0, sameServices: 1, sameDirectoryName: 2, samePath: 3 } as const;

function evidenceFor(
  project: string,
  specs: readonly ServiceSpec[],
  application: Application,
  catalog: Catalog,
): number {
  const overlaps = overlapsOf(specs, project, catalog);
  const provenances = [
    ...overlaps.map(({ provenance }) => provenance),
    ...catalog.inProject(project).map((name) => catalog.state(name)?.provenance),
  ];
  if (provenances.some((each) => hasSource(each, application.source))) return evidence.samePath;
  if (overlaps.some(({ provenance }) => provenance?.directory === application.directory))
    return evidence.sameDirectoryName;
  const mayBeOwn = (each: Overlap): boolean =>
    holdsData(each) || doubtAbout(each, overlaps, application) === null;
  return overlaps.some(mayBeOwn) ? evidence.sameServices : evidence.none;
}

function holdsData({ running }: Overlap): boolean {
  return running === undefined || keepsData(running);
}

/**
 * `project` has none of the services. A forgotten -p, a renamed directory or an added name must not start them without their data. Another
 * env file that names its project is meant to make another copy.
 */
function assertNoSecondCopy(
  specs: readonly ServiceSpec[],
  application: Application,
  project: string,
  catalog: Catalog,
): void {
  const advice = (other: string): string =>
    `pass -p ${other} to update that, or -p ${project} for a separate copy`;
  const isOtherTarget = (other: string): boolean => {
    const { files = [], namesProject = false } = application.inputs ?? {};
    return namesProject && lacking(files, storedProject(other, catalog).source?.inputs ?? []).length > 0;
  };
  const twin = otherProjectsOf(application, project, catalog).find((other) => !isOtherTarget(other));
  if (twin) throw conflict(`this file is deployed as the project ${twin}; ${advice(twin)}`);
  const owners = [...catalog.names, ...catalog.allVolumes().map(({ owner }) => owner)];
  for (const other of new Set(owners.map(projectOf))) {
    if (other === project || other === defaultProject || isOtherTarget(other)) continue;
    const overlaps = overlapsOf(specs, other, catalog);
    const isOwn = (each: Overlap): boolean =>
      application.project === undefined
        ? application.compose === true && (!each.running || mayBeEditOf(each, overlaps, application))
        : isUnnamedHere(each, application);
    const own = overlaps.filter(holdsData).find(isOwn);
    if (own)
      throw conflict(
        `${fullName(own.spec.name, project)} would start without the data of ${fullName(own.spec.name, other)}, which seems to come from the same file; ${advice(other)}`,
      );
  }
}

/** Whether the service was deployed without a name, from this file or from another checkout of it. */
function isUnnamedHere(
  { provenance }: Overlap,
  { source, directory, services, inputs }: Application,
): boolean {
  if (!provenance || provenance.name !== undefined) return false;
  const isCheckout =
    !provenance.isolates &&
    !inputs?.namesProject &&
    provenance.directory === directory &&
    hasMostOf(services, provenance.services);
  return isCheckout || hasSource(provenance, source);
}

/** Stricter than `doubtAbout`, because a mistake starts an empty database: a new command or a renamed sibling raises no doubt. */
function mayBeEditOf(overlap: Overlap, all: readonly Overlap[], application: Application): boolean {
  const { running, spec, siblings } = overlap;
  const [was, is] = [running?.container, spec.container];
  const container = was && is ? { ...is, command: was.command, entrypoint: was.entrypoint } : is;
  const edited = {
    ...overlap,
    spec: { ...spec, container },
    siblings: hasMostOf(application.services, siblings) ? [] : siblings,
  };
  return doubtAbout(edited, all, application) === null;
}

function hasMostOf(services: readonly string[], earlier: readonly string[]): boolean {
  return earlier.filter((name) => services.includes(name)).length > earlier.length / 2;
}

/** Two applications in directories of the same name must not become one project, in which each would prune the other. */
function assertNotOccupied(application: Application, project: string, catalog: Catalog): void {
  if (!isNamedByDirectory(application, project)) return;
  const present = catalog.inProject(project);
  const isOwn = (name: string): boolean =>
    application.services.includes(localName(name)) ||
    hasSource(catalog.state(name)?.provenance, application.source);
  if (present.length > 0 && !present.some(isOwn))
    throw conflict(
      `the project ${project} may belong to another application: it has ${localName(present[0]!)}, and none of this file's services; pass -p NAME to deploy a separate project, or -p ${project} to deploy to that one`,
    );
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
function staysInDefault(specs: readonly ServiceSpec[], application: Application, catalog: Catalog): boolean {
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

/** Null if the change looks like an edit of the same application. With `needsSamePath`, the name of the directory does not speak for that. */
function doubtAbout(
  { spec, running, provenance, siblings }: Overlap,
  all: readonly Overlap[],
  application: Application,
  needsSamePath = false,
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
  const isSamePlace = needsSamePath
    ? provenance?.path === application.path || hasSource(provenance, application.source)
    : provenance?.directory === application.directory;
  const isForeign = provenance !== undefined && !isNamedAlike && !isSamePlace;
  if (!running)
    return isForeign
      ? `it was deployed from ${provenance.path ?? `a directory named ${provenance.directory}`}`
      : null;
  const [route] = running.routes ?? [];
  const keepsHost = running.routes?.some(({ host }) => spec.routes?.some((each) => each.host === host));
  if (isForeign && route && spec.routes && !keepsHost) return `it has the route ${route.host}`;
  const [port] = running.publish.filter(({ assigned }) => !assigned);
  const keepsPort = running.publish.some(({ hostPort }) =>
    spec.publish.some((each) => each.hostPort === hostPort),
  );
  if (isForeign && port && !keepsPort) return `it publishes port ${port.hostPort}`;
  const [was, is] = [running.container, spec.container];
  if (!was || !is) return provenance && was !== is ? `it is a ${was ? "container" : "program"}` : null;
  const isLikelySame = provenance ? isSamePlace : !application.compose;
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
