/** Chooses the project of a deploy, and keeps it from replacing the services of another application. */
import { settingFeature } from "../../../units/core/replica.ts";
import type { Application } from "../../spec/application.ts";
import { ServiceError } from "../../spec/errors.ts";
import { keepsData } from "../../spec/mounts.ts";
import { defaultProject, fullName, localName } from "../../spec/names.ts";
import { isNamedVolume, type ServiceSpec } from "../../spec/spec.ts";
import type { Catalog } from "./catalog.ts";
import type { Cluster } from "./observe.ts";
import type { Provenance } from "./records.ts";

/** A service, or the volumes of a removed one, that a service of the deploy would take over. */
interface Overlap {
  readonly spec: ServiceSpec;
  readonly running: ServiceSpec | undefined;
  /** Absent if an earlier release or a plain API call deployed it. */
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
  const project =
    named === defaultProject || staysInDefault(specs, application, cluster) ? defaultProject : named;
  const overlaps = overlapsOf(specs, project, cluster.catalog);
  for (const overlap of replace ? [] : overlaps) {
    const doubt = doubtAbout(overlap, overlaps, application);
    if (doubt === null) continue;
    throw new ServiceError(
      "services.conflict",
      `${overlap.running ? "the service" : "the volume of"} ${fullName(overlap.spec.name, project)} may belong to another application: ${doubt}; pass -p NAME to deploy a separate project, or --replace to take it over with its data`,
    );
  }
  return project;
}

/** Earlier releases ignored `name:`, so such a file may already have its services and volumes in the default project. */
function staysInDefault(
  specs: readonly ServiceSpec[],
  { project, source }: Application,
  { catalog, table }: Cluster,
): boolean {
  if (catalog.inProject(project!).length > 0 || overlapsOf(specs, project!, catalog).length > 0) return false;
  const hasOldHost = [...table.machines.values()].some(
    ({ report }) => report.machine.offer?.features.includes(settingFeature("project")) === false,
  );
  return (
    hasOldHost ||
    overlapsOf(specs, defaultProject, catalog).some(
      ({ provenance }) =>
        !provenance || provenance.name === project || (!provenance.name && provenance.source === source),
    )
  );
}

function overlapsOf(specs: readonly ServiceSpec[], project: string, catalog: Catalog): Overlap[] {
  return specs.flatMap((spec): Overlap | [] => {
    const name = fullName(spec.name, project);
    const [state, remains] = [catalog.state(name), catalog.remains(name)];
    const running = state && catalog.specsInUse(state)[0];
    const volumes = catalog.volumes(name)?.volumes;
    const hasData =
      volumes?.some((volume) => spec.volumes.some(({ source }) => source === volume.name)) ??
      (keepsData(spec) && Boolean(remains?.homes.length));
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
  if (!running) return null;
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
  const isNamedAlike = provenance?.name !== undefined && provenance.name === application.project;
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
  if (project !== defaultProject) return catalog.inProject(project).filter(isOrphan);
  const ids = services.flatMap((name) => catalog.state(name)?.provenance?.id ?? []);
  return catalog
    .inProject(project)
    .filter((name) => isOrphan(name) && ids.includes(catalog.state(name)?.provenance?.id ?? ""));
}

export function provenanceOf(
  { project: name, source, directory, services, compose }: Application,
  project: string,
  catalog: Catalog,
): Provenance {
  const earlier = services.flatMap((each) => catalog.state(fullName(each, project))?.provenance?.id ?? []);
  return {
    ...(compose && { id: earlier[0] ?? `${catalog.registry.revision}` }),
    ...(name && { name }),
    source,
    directory,
    services: compose ? services : [],
  };
}
