/**
 * Which services are isolated.
 *
 * 1. A deploy puts each service of a named project on the project's own network, unless it has networks or uses the host's.
 * 2. A version that was stored without one stays open until the next deploy. Its replicas count as clients on that
 *    network, so that they keep their connections while the other services become isolated.
 * 3. A rollback to such a version does not open a service again.
 */

import { defaultProject } from "../../../../../cluster/trust/core/project-patterns.ts";
import { serviceDomain } from "../../../../spec/model/endpoints.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import type { Cluster } from "../observe.ts";
import type { ServiceState, Version } from "../records.ts";
import { copyOfVersion } from "../version-copy.ts";

/** The file that a service comes from. */
type Origin = { readonly name?: string | undefined } | undefined;

/** Undefined for a service without a named project. A file with a name also has one if its services are in the default project. */
function ownNetworkOf(service: string, origin: Origin): string | undefined {
  const project = projectOf(service);
  if (project !== defaultProject) return `${project}_default`;
  return origin?.name && origin.name !== defaultProject ? `${defaultProject}_${origin.name}` : undefined;
}

/** The network that rule 1 has yet to give the service. */
export function missingNetworkOf(spec: ServiceSpec, origin: Origin): string | undefined {
  return spec.networks || spec.network === "host" ? undefined : ownNetworkOf(spec.name, origin);
}

/** Rule 1. */
export function isolated(spec: ServiceSpec, origin?: Origin): ServiceSpec {
  const name = missingNetworkOf(spec, origin);
  return name ? { ...spec, networks: [{ name }] } : spec;
}

/** The services that wait for rule 1, by the name of their project. */
export function openServices(catalog: Catalog): Map<string, ServiceState[]> {
  const open = catalog.states().filter(({ name, removing, provenance }) => {
    const spec = catalog.stableVersion(name)?.spec;
    return !removing && spec && missingNetworkOf(spec, provenance);
  });
  return Map.groupBy(open, ({ name, provenance }) =>
    projectOf(name) === defaultProject ? provenance!.name! : projectOf(name),
  );
}

/** A service from before these rules may use the bare name of another project's service, so only a deploy takes that away. */
export function withOwnNames(state: ServiceState): ServiceState {
  return state.hasOwnNames || projectOf(state.name) === defaultProject
    ? state
    : { ...state, hasOwnNames: true };
}

/** For the first deploy of a project that has been able to use the bare names of other projects' services. */
export function bareNameNotes(project: string, catalog: Catalog): string[] {
  const isFirst = catalog.inProject(project).some((name) => !catalog.state(name)?.hasOwnNames);
  const other = [...catalog.names].find((name) => projectOf(name) === defaultProject);
  if (project === defaultProject || !isFirst || !other) return [];
  return [
    `in ${project}, a bare name no longer leads to a service of the default project; write ${other}.${defaultProject}.${serviceDomain} for ${other}`,
  ];
}

/** Rule 3: `earlier` itself, or a copy of it with the networks that the service has now. */
export function keepingIsolation(earlier: Version, cluster: Cluster): Version {
  const networks = presentNetworks(earlier.spec, cluster.catalog);
  if (!networks) return earlier;
  return {
    ...copyOfVersion(earlier, `version ${earlier.version} with the present networks`, cluster),
    spec: { ...earlier.spec, networks },
    network: "overlay",
  };
}

function presentNetworks(earlier: ServiceSpec, catalog: Catalog): ServiceSpec["networks"] {
  const { name } = earlier;
  const own = missingNetworkOf(earlier, catalog.state(name)?.provenance);
  if (!own) return undefined;
  const present = catalog.stableVersion(name)?.spec;
  if (present && present.network !== "host") return present.networks;
  // The service returns from a prune, or from the host's network.
  const isProjectIsolated = catalog
    .inProject(projectOf(name))
    .some((each) => catalog.stableVersion(each)?.spec.networks);
  return isProjectIsolated ? [{ name: own }] : undefined;
}
