/** The names that all projects share, each with its owners. It is computed from the stored versions, and claims.ts has the rules. */

import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { prunedVersions } from "../../../rollout/controller/core/projects/project-record.ts";
import { type Version, versionsInUse } from "../../../rollout/controller/core/records.ts";
import { hostPortsOf, publishedPortsOf } from "../../../rollout/controller/core/template.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { isProxyImage } from "../../../spec/model/proxy-labels.ts";
import type { Route } from "../../../spec/model/route.ts";

/** A version of a service, or the remains of a removed one. */
export interface Owner {
  readonly service: string;
  readonly project: string;
  /** False if it is only kept, for a rollback or after a removal. */
  readonly isInUse: boolean;
  /** A deployer has deployed it. */
  readonly isConfined: boolean;
}

export interface ClaimTable {
  /** A port that is not published is one on which a replica with Network=host listens. */
  readonly ports: { readonly port: string; readonly isPublished: boolean; readonly owner: Owner }[];
  readonly routes: { readonly route: Route; readonly owner: Owner }[];
  readonly networks: { readonly network: string; readonly owner: Owner }[];
  /** The versions that run a proxy, which may act on the labels of any service. */
  readonly proxies: Owner[];
}

export function claimTableOf(catalog: Catalog): ClaimTable {
  const table: ClaimTable = { ports: [], routes: [], networks: [], proxies: [] };
  for (const state of catalog.states()) {
    const inUse = versionsInUse(state);
    for (const number of new Set([...inUse, ...state.versions])) {
      const version = catalog.version(state.name, number);
      if (version) addVersion(table, version, inUse.includes(number), state.failed.includes(number));
    }
  }
  for (const version of prunedVersions(catalog)) addVersion(table, version, false, false);
  for (const service of catalog.removedNames()) {
    const { ports = [], hosts = [] } = catalog.remains(service)?.claims ?? {};
    const owner = { service, project: projectOf(service), isInUse: false, isConfined: false };
    for (const port of ports) table.ports.push({ port, isPublished: true, owner });
    for (const host of hosts) table.routes.push({ route: { host, path: "/" }, owner });
  }
  return table;
}

function addVersion(table: ClaimTable, version: Version, isInUse: boolean, hasFailed: boolean): void {
  const { spec, confined } = version;
  const owner = { service: spec.name, project: projectOf(spec.name), isInUse, isConfined: confined === true };
  // A one-off replica can start a failed version on its networks, but a mistake in a deploy holds no other name.
  for (const { name } of spec.networks ?? []) table.networks.push({ network: name, owner });
  if (hasFailed && !isInUse) return;
  const published = publishedPortsOf(spec);
  for (const port of new Set([...published, ...(isInUse ? hostPortsOf(version) : [])]))
    table.ports.push({ port, isPublished: published.includes(port), owner });
  for (const route of spec.routes ?? []) table.routes.push({ route, owner });
  if (isInUse && isProxyImage(spec.container?.image)) table.proxies.push(owner);
}
