/** Turns the services of a file into those of a project: their names, networks, volumes and ports. */
import { utf8 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";
import { settingFeature } from "../../../units/core/replica.ts";
import type { Application } from "../../spec/application.ts";
import {
  defaultProject,
  exactName,
  externalOwner,
  fullName,
  localName,
  projectOf,
} from "../../spec/names.ts";
import { isNamedVolume, type PublishedPort, type ServiceSpec, type VolumeSpec } from "../../spec/spec.ts";
import { nameOfMount, volumeId } from "../../spec/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { invalid } from "./guards.ts";
import type { Cluster } from "./observe.ts";
import { chooseProject, orphansOf, provenanceOf } from "./ownership.ts";
import type { Provenance } from "./records.ts";
import { withOwners } from "./volume-owners.ts";

export interface ProjectDeploy {
  readonly project: string;
  readonly specs: readonly ServiceSpec[];
  readonly provenance: Provenance;
  readonly orphans: readonly string[];
  readonly notes: readonly string[];
}

interface Context {
  readonly application: Application;
  readonly project: string;
  readonly catalog: Catalog;
  readonly notes: Set<string>;
}

/** Swarm's range, which lies below the kernel's ephemeral ports. */
const assignedPorts = { first: 30_000, count: 2768 } as const;

/** Throws ServiceError. */
export function planProject(
  given: readonly ServiceSpec[],
  application: Application,
  cluster: Cluster,
): ProjectDeploy {
  const { catalog } = cluster;
  const project = chooseProject(given, application, cluster);
  const context = { application, project, catalog, notes: new Set<string>() };
  if (project !== (application.project ?? project))
    context.notes.add(
      `${application.project} stays in the default project, because its services are there or a host is not upgraded; -p NAME would deploy a separate copy`,
    );
  if (
    catalog.inProject(project).length === 0 &&
    given.some(({ name }) => catalog.state(name)?.provenance?.source === application.source)
  )
    context.notes.add(
      `this file also runs in the default project; ${project} is a separate copy, without its data`,
    );
  // Leaving out -p once must not open a project up.
  const isolates =
    project !== defaultProject &&
    (application.explicit ||
      catalog.inProject(project).some((name) => catalog.state(name)?.provenance?.isolates));
  const named = given.map((spec) => inProject(spec, isolates, context));
  const specs = withPorts(
    named.map((spec) => ({
      ...spec,
      volumes: spec.volumes.map((mount) => existingMount(spec, mount, named, context)),
    })),
    context,
  );
  for (const spec of withOwners(specs, catalog)) assertHasData(spec, context);
  for (const { report } of specs.some(({ networks }) => networks) ? cluster.table.machines.values() : []) {
    const { name, offer } = report.machine;
    const filters =
      offer?.features.includes(settingFeature("networks.name")) &&
      !offer.missing?.some(({ feature }) => feature === "networks");
    if (offer && !filters)
      context.notes.add(
        `${name} does not filter its containers' packets or DNS queries, which weakens the isolation; upgrade it, and install nftables`,
      );
  }
  const provenance = { ...provenanceOf(application, project, catalog), ...(isolates && { isolates }) };
  return {
    project,
    specs,
    provenance,
    orphans: orphansOf(application, project, catalog),
    notes: [...context.notes],
  };
}

function inProject(spec: ServiceSpec, isolates: boolean, { application, project }: Context): ServiceSpec {
  const full = (name: string): string =>
    name.includes(".") ? fullName(localName(name), projectOf(name)) : fullName(name, project);
  const networks = spec.networks ?? (isolates && spec.network !== "host" ? [{ name: "default" }] : undefined);
  return {
    ...spec,
    name: fullName(spec.name, project),
    dependsOn: spec.dependsOn.map(full),
    volumes: spec.volumes.map((mount) => (mount.owner ? { ...mount, owner: full(mount.owner) } : mount)),
    ...(project !== defaultProject && { project }),
    ...(spec.pod && { pod: full(spec.pod) }),
    ...(networks && {
      networks: networks.map((each) =>
        application.sharedNetworks.includes(each.name) ? each : { ...each, name: `${project}_${each.name}` },
      ),
    }),
  };
}

/** A volume belongs to its first service here, but to the project in Compose, so it must outlast that service's name. */
function existingMount(
  spec: ServiceSpec,
  mount: VolumeSpec,
  specs: readonly ServiceSpec[],
  { application, project, catalog, notes }: Context,
): VolumeSpec {
  if (!isNamedVolume(mount)) return mount;
  const has = (owner: string): boolean =>
    catalog.volumes(owner)?.volumes.some(({ name }) => name === mount.source) === true;
  const users = specs
    .filter(({ volumes }) =>
      volumes.some(({ source, owner }) => source === mount.source && owner === mount.owner),
    )
    .map(({ name }) => name);
  if (mount.owner && !users.includes(mount.owner)) return mount;
  // Earlier releases gave each Quadlet file its own volume.
  const isFromEarlierRelease = (name: string): boolean =>
    has(name) && catalog.names.has(name) && !catalog.state(name)?.provenance;
  if (
    !application.compose &&
    mount.owner &&
    (users.filter(has).length > 1 || users.some(isFromEarlierRelease))
  ) {
    notes.add(
      `${users.join(" and ")} each keep their own volume ${mount.source}; to share one, add from=SERVICE to Volume=`,
    );
    const { owner: _owner, ...own } = mount;
    return own;
  }
  if (!application.compose || users.some(has)) return mount;
  const isOwn = (owner: string): boolean =>
    project !== defaultProject || catalog.state(owner)?.provenance?.source === application.source;
  const earlier = catalog
    .allVolumes()
    .find(
      ({ owner, name, hasData }) =>
        name === mount.source && projectOf(owner) === project && hasData && isOwn(owner),
    );
  if (
    !earlier ||
    specs.some(
      ({ name, volumes }) => name === earlier.owner && volumes.some(({ source }) => source === mount.source),
    )
  )
    return mount;
  if (project === defaultProject) {
    const problem = `${spec.name} starts with an empty volume ${mount.source}; to use the data of ${volumeId(earlier)}, export it and import it as ${exactName(mount.owner ?? spec.name)}/${mount.source}`;
    if (earlier.services.includes(spec.name)) return mount;
    if (application.prune && !application.startEmpty)
      throw invalid(spec, "volumes", `${problem}, or pass --start-empty`);
    notes.add(problem);
    return mount;
  }
  if (!earlier.services.includes(spec.name))
    notes.add(`${spec.name} uses the existing volume ${volumeId(earlier)}`);
  const orphan = earlier.services.find((name) => catalog.hasStopping(name) || catalog.state(name));
  if (orphan && !application.services.includes(localName(orphan)) && !earlier.services.includes(spec.name))
    throw invalid(
      spec,
      "volumes",
      `${orphan} still uses the volume ${mount.source}; run agent service remove ${orphan}, and ${spec.name} will take over its data`,
    );
  return { ...mount, owner: earlier.owner };
}

function assertHasData(spec: ServiceSpec, { application, catalog }: Context): void {
  const state = catalog.state(spec.name);
  // A .volume file with a device was a plain named volume in earlier releases.
  const devices = application.compose
    ? []
    : [
        ...(spec.container?.remoteVolumes ?? []).map(({ target }) => target),
        ...(spec.container?.tmpfs ?? []).map((mount) => mount.split(":")[0]),
        ...(state?.provenance ? [] : spec.volumes.map(({ target }) => target)),
      ];
  const covered = [...(spec.files ?? []).map(({ target }) => target), ...devices].filter(
    (target) => !spec.volumes.some((mount) => isNamedVolume(mount) && mount.target === target),
  );
  const hidden = (state && catalog.goalVersion(state))?.spec.volumes.find(
    (mount) => isNamedVolume(mount) && covered.includes(mount.target),
  );
  if (hidden && !application.replace)
    throw invalid(
      spec,
      "files",
      `${spec.name} has the volume ${volumeId(nameOfMount(spec.name, hidden))} at ${hidden.target}, which this deploy would hide with local files or a device; to keep using it, mount it by its name, or else copy it with agent volume export and pass --replace`,
    );
  for (const { service, target, path } of application.startEmpty ? [] : application.expectedData) {
    const mount = service === localName(spec.name) && spec.volumes.find((each) => each.target === target);
    if (!mount) continue;
    const name = nameOfMount(spec.name, mount);
    const isThere = catalog
      .volumes(name.owner)
      ?.volumes.some((volume) => volume.name === name.name && (volume.hasData || volume.services.length > 0));
    if (isThere) continue;
    const cause =
      name.owner === externalOwner
        ? `the external volume ${name.name} does not exist`
        : `${path} holds data, and its volume would start empty`;
    const source = /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
    throw invalid(
      spec,
      `volumes.${spec.volumes.indexOf(mount)}`,
      `${cause}; stop its writers and run agent volume import ${volumeId({ ...name, owner: exactName(name.owner) })} ${source}, or pass --start-empty`,
    );
  }
}

/** A port that the file leaves open keeps the number that it got first. */
function withPorts(specs: readonly ServiceSpec[], { catalog, notes }: Context): readonly ServiceSpec[] {
  if (!specs.some(({ publish }) => publish.some(({ assigned }) => assigned))) return specs;
  const deployed = catalog.states().flatMap((state) => catalog.specsInUse(state));
  const taken = new Set(
    [...deployed, ...specs].flatMap(({ publish }) => publish.map(({ hostPort }) => hostPort)),
  );
  const assign = (spec: ServiceSpec, { port, protocol }: PublishedPort): number => {
    const earlier = deployed
      .filter(({ name }) => name === spec.name)
      .flatMap(({ publish }) => publish)
      .find((each) => each.assigned && each.port === port && each.protocol === protocol);
    if (earlier) return earlier.hostPort;
    const start = crc32c(0, utf8.encode(spec.name));
    for (let offset = 0; offset < assignedPorts.count; offset++) {
      const hostPort = assignedPorts.first + ((start + offset) % assignedPorts.count);
      if (taken.has(hostPort)) continue;
      taken.add(hostPort);
      notes.add(`port ${port}/${protocol} of ${spec.name} is published as ${hostPort}`);
      return hostPort;
    }
    throw invalid(spec, "publish", `no free port is left for ${spec.name}; write HOSTPORT:PORT`);
  };
  return specs.map((spec) => ({
    ...spec,
    publish: spec.publish.map((each) => (each.assigned ? { ...each, hostPort: assign(spec, each) } : each)),
  }));
}

/** The kept versions of a service, newest first. */
export function keptSpecs(service: string, catalog: Catalog): ServiceSpec[] {
  return (catalog.state(service)?.versions ?? [])
    .flatMap((each) => catalog.version(service, each)?.spec ?? [])
    .reverse();
}
