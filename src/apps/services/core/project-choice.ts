/** Chooses the project of a deploy, and keeps it from replacing the services of another application. */

import type { Application } from "../../spec/application.ts";
import { conflict } from "../../spec/errors.ts";
import { keepsData } from "../../spec/mounts.ts";
import { defaultProject, fullName, localName, projectOf } from "../../spec/names.ts";
import { isNamedVolume, type ServiceSpec } from "../../spec/spec.ts";
import type { Catalog } from "./catalog.ts";
import type { Cluster } from "./observe.ts";
import { type Overlap, overlapsOf } from "./ownership.ts";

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
