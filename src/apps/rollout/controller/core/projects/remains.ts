/**
 * What a removed service leaves in the store, and when that expires. Nothing expires while a volume needs it, or while the project is
 * in use again.
 */
import type { RecordKey } from "../../../../../cluster/records/core/record.ts";
import { defaultProject } from "../../../../../cluster/trust/core/project-patterns.ts";
import { heldPrefix } from "../../../../../units/core/held-reservations.ts";
import { projectOfRepository } from "../../../../spec/model/grant.ts";
import { parseImage, pushedName, pushedRepository } from "../../../../spec/model/image.ts";
import { localName, projectOf } from "../../../../spec/model/names.ts";
import { projectOfStandbyOwner } from "../../../../spec/model/standby.ts";
import type { Catalog } from "../catalog.ts";
import { type Claims, keptMs, type Remains, recordKeys, type ServiceState } from "../records.ts";
import { publishedPortsOf } from "../template.ts";
import { prunedVersions } from "./project-record.ts";
import { pushedTags, tagKey } from "./pushed-tags.ts";

/** A record to delete at that time. */
export interface Expiry {
  readonly key: RecordKey<unknown>;
  readonly at: number;
  /** Replaces the record instead. */
  readonly rest?: Remains;
}

/** The projects that have a service or a volume. */
export function projectsIn(catalog: Catalog): Set<string> {
  return new Set([...catalog.names, ...catalog.allVolumes().map(({ owner }) => owner)].map(projectOf));
}

/** A version that failed has no claim, so a mistake in a deploy holds no name. */
function claimsOf(state: ServiceState, catalog: Catalog): Claims {
  const versions = catalog.keptVersions(state.name).filter(({ version }) => !state.failed.includes(version));
  return {
    hosts: [...new Set(versions.flatMap(({ spec }) => spec.routes?.map(({ host }) => host) ?? []))],
    ports: [...new Set(versions.flatMap(({ spec }) => publishedPortsOf(spec)))],
  };
}

export function remainsAt(removedAt: number, state: ServiceState, catalog: Catalog): Remains {
  const builtName = `${projectOf(state.name)}-${localName(state.name)}`.replace(/[_-]+/g, "-");
  const builtTags = catalog.keptVersions(state.name).flatMap(({ spec, image }) => {
    const name = image?.source === "pushed" && parseImage(spec.container!.image);
    return name && pushedRepository(name) === builtName ? pushedName(name) : [];
  });
  return {
    nextSerial: state.nextSerial,
    homes: catalog.remains(state.name)?.homes ?? [],
    provenance: state.provenance,
    pathHosts: state.pathHosts,
    removedAt,
    claims: claimsOf(state, catalog),
    builtTags: [...new Set(builtTags)],
  };
}

function expiryOf({ removedAt = Number.POSITIVE_INFINITY, deletedAt }: Remains): number {
  return deletedAt === undefined ? removedAt + keptMs.removed : deletedAt + keptMs.deleted;
}

/** Tags come before the remains that name them. `toolImages` are those that the agents themselves run. */
export function expiriesIn(catalog: Catalog, toolImages: readonly string[]): Expiry[] {
  const removed = catalog.removedNames().flatMap((name) => {
    const remains = catalog.remains(name);
    return remains ? { name, remains } : [];
  });
  const needed = new Set([
    ...catalog.names,
    ...catalog.allVolumes().flatMap(({ owner, services }) => [owner, ...services]),
    ...[...catalog.names].flatMap((name) =>
      catalog.membership(name)?.networks.map(({ internalBy }) => internalBy),
    ),
  ]);
  const unneeded = removed.filter(({ name, remains }) => !needed.has(name) && remains.homes.length === 0);
  return [
    ...tagExpiries(removed, catalog, toolImages),
    ...unneeded.flatMap(({ name, remains }): Expiry[] => {
      // In the default project, they keep a repeated removal from going on to another project's service of that name.
      if (projectOf(name) === defaultProject) {
        const { claims, ...rest } = remains;
        return claims ? [{ key: recordKeys.removed(name), at: expiryOf(remains), rest }] : [];
      }
      const keys = [
        recordKeys.removed(name),
        ...(isEmptyOwner(name, catalog) ? [recordKeys.volumes(name)] : []),
      ];
      return keys.map((key) => ({ key, at: expiryOf(remains) }));
    }),
    ...standbyExpiries(removed, catalog),
    // An old store may have these for a service that is gone.
    ...catalog
      .namesUnder(heldPrefix)
      .flatMap((name) => (catalog.names.has(name) ? [] : { key: heldPrefix + name, at: 0 })),
  ];
}

type Removed = readonly { readonly name: string; readonly remains: Remains }[];

function isEmptyOwner(owner: string, catalog: Catalog): boolean {
  const record = catalog.volumes(owner);
  return record?.volumes.length === 0 && !record.standby;
}

/** The record of a project's standby outlasts its pools, and goes after the project's last remains. */
function standbyExpiries(removed: Removed, catalog: Catalog): Expiry[] {
  return catalog.namesUnder(recordKeys.volumes("")).flatMap((owner) => {
    const project = projectOfStandbyOwner(owner);
    if (!project || !isEmptyOwner(owner, catalog) || catalog.inProject(project).length > 0) return [];
    if (removed.some(({ name }) => projectOf(name) === project)) return [];
    return { key: recordKeys.volumes(owner), at: catalog.volumes(owner)!.lastGeneration + keptMs.deleted };
  });
}

function tagExpiries(removed: Removed, catalog: Catalog, toolImages: readonly string[]): Expiry[] {
  const inUse = projectsIn(catalog);
  const byProject = Map.groupBy(removed, ({ name }) => projectOf(name));
  const expiries = [...pushedTags(catalog.registry)].flatMap(([tag, { pushedAt, keptUntil }]) => {
    const builder = removed.find(({ remains }) => remains.builtTags?.includes(tag));
    const project = builder ? projectOf(builder.name) : projectOfRepository(tag);
    if (inUse.has(project)) return [];
    const own = (byProject.get(project) ?? []).map(({ remains }) => remains);
    const deleted = own.find(({ deletedAt }) => deletedAt !== undefined && deletedAt >= pushedAt);
    const at = deleted ? expiryOf(deleted) : own.length === 0 ? keptUntil : undefined;
    return at === undefined ? [] : { tag, at };
  });
  if (expiries.length === 0) return [];
  const kept = catalog.states().flatMap(({ name }) => catalog.keptVersions(name));
  const versions = [...kept, ...prunedVersions(catalog)];
  const images = new Set([...toolImages, ...versions.flatMap(({ spec }) => spec.container?.image ?? [])]);
  const used = new Set([...images].flatMap((image) => parseImage(image) ?? []).map(pushedName));
  return expiries.filter(({ tag }) => !used.has(tag)).map(({ tag, at }) => ({ key: tagKey(tag), at }));
}
