/** Turns the services of a file into those of a project: their names, networks and ports. */
import { utf8 } from "../../../../base/bytes.ts";
import { crc32c } from "../../../../base/crc32c.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../rollout/controller/core/guards.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { bareNameNotes, isolated } from "../../../rollout/controller/core/projects/isolation.ts";
import type { Lifetime } from "../../../rollout/controller/core/projects/project-record.ts";
import type { Provenance } from "../../../rollout/controller/core/records.ts";
import type { Application } from "../../../spec/model/application.ts";
import { withDependencies } from "../../../spec/model/application.ts";
import { fullName, localName, projectOf } from "../../../spec/model/names.ts";
import type { PublishedPort, ServiceSpec } from "../../../spec/model/spec.ts";
import { claimTableOf } from "./claim-table.ts";
import { orphansOf, provenanceOf, replacementNotes } from "./ownership.ts";
import { chooseProject } from "./project-choice.ts";

export interface ProjectDeploy {
  readonly project: string;
  readonly application: Application;
  /** All of the files. Those outside `selection` only say which services may share a volume. */
  readonly specs: readonly ServiceSpec[];
  /** The services to deploy, each with its number of replicas. Undefined selects all. */
  readonly selection: ReadonlyMap<string, ServiceSpec["replicas"]> | undefined;
  /** The project's from now on. */
  readonly lifetime?: Lifetime;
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
  hasOverlay: boolean,
): ProjectDeploy {
  const { catalog } = cluster;
  const project = chooseProject(given, application, { catalog, hasOverlay });
  const context = {
    application,
    project,
    catalog,
    notes: new Set(replacementNotes(given, application, project, catalog)),
  };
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
  for (const note of bareNameNotes(project, catalog)) context.notes.add(note);
  const named = given.map((spec) => isolated(inProject(spec, context), { name: application.project }));
  const specs = withPorts(named, context);
  for (const { report } of specs.some(({ networks }) => networks) ? cluster.table.machines.values() : []) {
    const { name, offer } = report.machine;
    if (offer?.missing?.some(({ feature }) => feature === "networks"))
      context.notes.add(
        `${name} does not filter its containers' packets or DNS queries, which weakens the isolation; install nftables`,
      );
  }
  for (const spec of specs.filter((each) => catalog.isInternal(each)))
    for (const { name, internal } of spec.networks!) {
      const declarer = catalog.internalBy(spec.name, name);
      if (!internal && !specs.some((each) => each.name === declarer))
        context.notes.add(
          `${spec.name} cannot connect to the outside or publish ports, because ${declarer} declared the network ${name} internal; add another network if it should`,
        );
    }
  const stated = specs.flatMap(({ volumes }) =>
    volumes.flatMap(({ source, sharing }) => (sharing ? source : [])),
  );
  const provenance = {
    ...provenanceOf(application, project, catalog),
    ...(stated.length > 0 && { statedSharing: [...new Set(stated)] }),
  };
  return {
    project,
    application,
    specs,
    selection: selectionOf(specs, context),
    provenance,
    orphans: orphansOf(application, project, catalog),
    notes: [...context.notes],
  };
}

function inProject(spec: ServiceSpec, { application, project }: Context): ServiceSpec {
  const full = (name: string): string =>
    name.includes(".") ? fullName(localName(name), projectOf(name)) : fullName(name, project);
  const { networks } = spec;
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

/** A port that the file leaves open keeps the number that it got first. */
function withPorts(
  specs: readonly ServiceSpec[],
  { project, catalog, notes }: Context,
): readonly ServiceSpec[] {
  if (!specs.some(({ publish }) => publish.some(({ assigned }) => assigned))) return specs;
  const deployed = catalog.states().flatMap((state) => catalog.specsInUse(state));
  const foreign = claimTableOf(catalog).ports.filter(
    ({ owner, isPublished }) => isPublished && owner.project !== project,
  );
  const taken = new Set([
    ...[...deployed, ...specs].flatMap(({ publish }) => publish.map(({ hostPort }) => hostPort)),
    ...foreign.map(({ port }) => Number.parseInt(port, 10)),
  ]);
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
  return catalog
    .keptVersions(service)
    .map(({ spec }) => spec)
    .reverse();
}

export function selectedSpecs({
  specs,
  selection,
}: Pick<ProjectDeploy, "specs" | "selection">): ServiceSpec[] {
  return specs.filter(({ name }) => selection?.has(name) ?? true);
}

function selectionOf(
  specs: readonly ServiceSpec[],
  { application: { only, keepsCount }, project, catalog }: Context,
): ProjectDeploy["selection"] {
  if (!only) return undefined;
  const named = only.map((name) => fullName(name, project));
  const countOf = (name: string): ServiceSpec["replicas"] => catalog.state(name)?.stable?.replicas ?? 0;
  const selected = withDependencies(named, specs, (name) => countOf(name) !== 0);
  return new Map(
    selected.map(({ name, replicas }) => [
      name,
      keepsCount && named.includes(name) ? countOf(name) : replicas,
    ]),
  );
}
