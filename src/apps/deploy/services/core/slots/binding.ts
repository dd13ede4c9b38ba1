/**
 * Binds the mounts of a deploy to the volumes of its project. A file names a volume, and the stored spec also has its `owner` and its
 * sharing. In a file's specs, the services that mount one volume all name one of them as its owner; any other owner comes from `from=`.
 */

import { defaultProject } from "../../../../../cluster/trust/core/project-patterns.ts";
import type { Catalog } from "../../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../../rollout/controller/core/guards.ts";
import type { Cluster } from "../../../../rollout/controller/core/observe.ts";
import { hasSource } from "../../../../rollout/controller/core/records.ts";
import type { Files } from "../../../../rollout/controller/core/slots/comparison.ts";
import { commonDirectoryError } from "../../../../rollout/controller/core/slots/members.ts";
import { areKeptApart, fits, latestSpec } from "../../../../rollout/controller/core/slots/placement.ts";
import { hostPortsOf } from "../../../../rollout/controller/core/template.ts";
import { failsOver, isData, isReplicated, mayHoldData, sharingOf } from "../../../../spec/model/mounts.ts";
import { externalOwner, localName, projectOf } from "../../../../spec/model/names.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import {
  isHostPath,
  nameOfMount,
  overlaps,
  type Sharing,
  type Volume,
  volumeId,
} from "../../../../spec/model/volumes.ts";
import { assertOwnPaths, assertSharingStated } from "./sharing.ts";

interface Use {
  readonly spec: ServiceSpec;
  readonly mount: VolumeSpec;
}

/** The mounts of one volume, or of host paths that contain each other. */
interface Binding {
  readonly uses: Use[];
  readonly owner: string;
}

/** Throws ServiceError. */
export function bindMounts(specs: readonly ServiceSpec[], files: Files, cluster: Cluster): ServiceSpec[] {
  const { catalog } = cluster;
  const copies = specs
    .map((spec) => withAnonymousVolumes(spec, catalog))
    .map((spec) => ({ ...spec, volumes: spec.volumes.map(withoutPathOwner) }));
  const uses = copies.flatMap((spec) => spec.volumes.map((mount) => ({ spec, mount })));
  if (uses.length === 0) return copies;
  const lenderOf = ({ mount }: Use): Use | undefined =>
    uses.find((other) => other.spec.name === mount.owner && other.mount.source === mount.source);
  const isBorrowed = (use: Use): boolean => lenderOf(use)?.mount.owner !== use.mount.owner;
  const inherited = volumesOfProject(projectOf(specs[0]!.name), files, catalog);
  const bindings = [
    ...bindNames(
      uses.filter((use) => isNamedVolume(use.mount) && !isBorrowed(use)),
      inherited,
      files,
      catalog,
    ),
    ...bindPaths(uses.filter(mayBindPath), inherited, cluster),
  ];
  const bound = new Map<VolumeSpec | undefined, VolumeSpec>();
  for (const binding of bindings) {
    const sharing = isReadDatabase(binding, catalog) ? "per-replica" : sharingFor(binding, catalog);
    if (sharing === "shared") assertPathNotCommon(binding, catalog);
    for (const use of binding.uses) bound.set(use.mount, storedMount(use, binding.owner, sharing));
  }
  for (const use of uses.filter(isBorrowed)) {
    const { owner = "", source } = use.mount;
    const theirs = bound.get(lenderOf(use)?.mount) ?? presentMount(owner, source, catalog);
    bound.set(use.mount, { ...use.mount, owner: theirs?.owner ?? owner });
  }
  const stated = new Set(
    bindings
      .filter((binding) => binding.uses.some(({ mount }) => mount.sharing))
      .flatMap((binding) => binding.uses.map(({ mount }) => mount)),
  );
  return copies.map((given) => {
    const spec = { ...given, volumes: given.volumes.map((mount) => bound.get(mount) ?? mount) };
    const isStated = (mount: VolumeSpec): boolean => {
      const inFile = given.volumes[spec.volumes.indexOf(mount)]!;
      return stated.has(inFile) || inFile.sharing !== undefined || isBorrowed({ spec: given, mount: inFile });
    };
    if (!files.application) return spec;
    assertSharingStated(spec, isStated, catalog);
    assertOwnPaths(spec, isStated, files, cluster);
    return spec;
  });
}

/** The reader makes scratch space of an anonymous volume with several replicas. One that exists stays a volume. */
function withAnonymousVolumes(spec: ServiceSpec, catalog: Catalog): ServiceSpec {
  if (!spec.container?.scratchPaths) return spec;
  const { scratchPaths, ...container } = spec.container;
  const mountAt = (path: string): VolumeSpec | undefined =>
    presentMount(spec.name, localName(spec.name) + path.replaceAll("/", "."), catalog);
  const rest = scratchPaths.filter((path) => !mountAt(path));
  return {
    ...spec,
    container: { ...container, ...(rest.length > 0 && { scratchPaths: rest }) },
    volumes: [...spec.volumes, ...scratchPaths.flatMap((path) => mountAt(path) ?? [])],
  };
}

function withoutPathOwner(mount: VolumeSpec): VolumeSpec {
  const { owner: _owner, ...plain } = mount;
  return isNamedVolume(mount) ? { ...mount } : plain;
}

/** Those that any service of the files may take over. The default project holds several applications, each with its own volumes. */
function volumesOfProject(project: string, { application, orphans = [] }: Files, catalog: Catalog): Volume[] {
  const isOwn = (service: string): boolean => {
    if (orphans.includes(service) || !application?.compose) return orphans.includes(service);
    const { provenance } = catalog.state(service) ?? catalog.remains(service) ?? {};
    const id = provenance?.id;
    const isSibling = (name: string): boolean =>
      id !== undefined && catalog.state(name)?.provenance?.id === id;
    return (
      project !== defaultProject ||
      hasSource(provenance, application.source) ||
      [...application.services, ...orphans].some(isSibling)
    );
  };
  return catalog
    .volumesIn(project)
    .filter(({ owner }) => owner !== externalOwner)
    .filter(
      (volume) =>
        isOwn(volume.owner) || (!isLent(volume.owner, volume.name, catalog) && volume.services.some(isOwn)),
    );
}

function bindNames(
  uses: readonly Use[],
  inherited: readonly Volume[],
  files: Files,
  catalog: Catalog,
): Binding[] {
  const { application } = files;
  const ownersOf = (group: readonly Use[]): string[] => [
    ...new Set(group.flatMap((use) => earlierOwner(use, catalog) ?? [])),
  ];
  const groups = [
    ...Map.groupBy(uses, ({ spec, mount }) => volumeId(nameOfMount(spec.name, mount))).values(),
  ].flatMap((group) => {
    const owners = ownersOf(group);
    // In old deploys, each Quadlet file has its own volume.
    const wereSeparate =
      owners.length > 1 || owners.some((each) => catalog.state(each) && !catalog.state(each)!.provenance);
    if (application && !application.compose && wereSeparate)
      return [...Map.groupBy(group, ({ spec }) => spec).values()];
    if (owners.length <= 1) return [group];
    const ids = owners.map((owner) => volumeId({ owner, name: group[0]!.mount.source })).join(" and ");
    throw invalid(
      group[0]!.spec,
      "volumes",
      `${ids} both exist and cannot become one volume; give the shared volume another name`,
    );
  });
  const taken = new Set(
    groups.flatMap((group) =>
      ownersOf(group).map((owner) => volumeId({ owner, name: group[0]!.mount.source })),
    ),
  );
  return groups.map((group) => {
    const { spec, mount } = group[0]!;
    const isMember = (service: string | undefined): boolean => group.some((use) => use.spec.name === service);
    const isKeptByOwner = (owner: string): boolean =>
      !isMember(owner) && uses.some((use) => use.spec.name === owner && use.mount.source === mount.source);
    const free = inherited.filter(
      ({ owner, name }) => name === mount.source && !taken.has(volumeId({ owner, name })),
    );
    const claimants = groups.filter(
      (each) => each[0]!.mount.source === mount.source && ownersOf(each).length === 0,
    );
    const namedBy = claimants.length === 1 ? orphansWithoutDirectory(mount.source, files, catalog) : [];
    const owner =
      ownersOf(group).find((each) => !isKeptByOwner(each)) ??
      onlyOwnerOf(free, claimants.length, spec, catalog) ??
      namedBy.find((owner) => !taken.has(volumeId({ owner, name: mount.source }))) ??
      (isMember(mount.owner) ? mount.owner! : spec.name);
    assertNotTakenOver({ uses: group, owner }, files, catalog);
    return { uses: group, owner };
  });
}

/** A service that has never had a replica names its volume before it exists. A successor must create that one, or the project has two. */
function orphansWithoutDirectory(
  source: string,
  { application, orphans = [] }: Files,
  catalog: Catalog,
): string[] {
  return (application?.compose ? orphans : []).filter((orphan) => {
    const mount = presentMount(orphan, source, catalog);
    const exists = catalog.volumes(orphan)?.volumes.some(({ name }) => name === source);
    return mount && nameOfMount(orphan, mount).owner === orphan && !exists;
  });
}

/** A volume in use comes before an old one with the same name. */
function onlyOwnerOf(
  volumes: readonly Volume[],
  claimants: number,
  spec: ServiceSpec,
  catalog: Catalog,
): string | undefined {
  const inUse = volumes.filter((volume) => usersOf(volume, catalog).length > 0);
  const best =
    [inUse, volumes.filter(({ hasData }) => hasData), volumes.slice(0, 1)].find((each) => each.length > 0) ??
    [];
  const ids = new Set(best.map(({ owner, name }) => volumeId({ owner, name })));
  if (ids.size === 0 || (ids.size === 1 && claimants <= 1)) return best[0]?.owner;
  throw invalid(
    spec,
    "volumes",
    `cannot tell whether ${spec.name} should get ${[...ids].join(" or ")}; rename one service per deploy, and remove the volumes that you no longer need`,
  );
}

/** A volume keeps its ID when its service is renamed, so a new service under the old name cannot have one of that ID. */
function assertNotTakenOver(
  { uses, owner }: Binding,
  { application, orphans = [] }: Files,
  catalog: Catalog,
): void {
  const { spec, mount } = uses[0]!;
  const volume = catalog.volumes(owner)?.volumes.find(({ name }) => name === mount.source);
  const users = volume ? usersOf(volume, catalog) : [];
  if (!volume || uses.some((use) => users.includes(use.spec.name))) return;
  const isOfFile = (service: string): boolean =>
    orphans.includes(service) ||
    (application?.compose === true && application.services.includes(localName(service)));
  const hasTakenIt = (service: string): boolean =>
    presentMount(service, mount.source, catalog)?.sharing !== undefined ||
    (volume.sharing === "shared" && catalog.state(service)?.provenance?.id !== undefined);
  const other = users.find((service) => hasTakenIt(service) && !isOfFile(service));
  if (other)
    throw invalid(
      spec,
      "volumes",
      `${volumeId(volume)} now belongs to ${other}, and ${spec.name} would be a second writer; give the volume of ${spec.name} another name`,
    );
}

function usersOf({ owner, name, services }: Volume, catalog: Catalog): string[] {
  return services.filter((service) => {
    const mount = presentMount(service, name, catalog);
    return mount && nameOfMount(service, mount).owner === owner;
  });
}

function mayBindPath({ spec, mount }: Use): boolean {
  if (isNamedVolume(mount) || mount.sharing) return !isNamedVolume(mount);
  return mount.source !== "/" && mayHoldData(spec, mount) && spec.replicas !== "all" && !failsOver(spec);
}

/** Services whose constraints keep them apart have a directory each, like the members of a replicated database. */
function bindPaths(uses: readonly Use[], inherited: readonly Volume[], cluster: Cluster): Binding[] {
  const { catalog } = cluster;
  const bindings: Binding[] = [];
  const precedence = (use: Use): number => {
    if (earlierOwner(use, catalog)) return 4;
    if (isData(use.spec, use.mount)) return pinsPath(use) ? 3 : 2;
    return Number(isOutputOfJob(use));
  };
  for (const use of uses.toSorted((a, b) => precedence(b) - precedence(a))) {
    const { spec, mount } = use;
    const path = nameOfMount(spec.name, mount);
    const beside = bindings.filter((each) =>
      each.uses.some((other) => overlaps(nameOfMount("", other.mount), path)),
    );
    const mayJoin = (binding: Binding): boolean => {
      const specs = [spec, ...binding.uses.map((other) => other.spec)];
      const canFollow = specs.every(fitsOnOneHost) && !displacesMembers(use, binding);
      return canFollow && !areKeptApart(specs, cluster);
    };
    const isFree = (volume: Volume): boolean =>
      isHostPath(volume) &&
      overlaps(volume, path) &&
      fits(spec, volume.machine, cluster) !== false &&
      !beside.some(({ owner }) => owner === volume.owner);
    const owner =
      earlierOwner(use, catalog) ??
      beside.find(mayJoin)?.owner ??
      (inherited.find((each) => isFree(each) && usersOf(each, catalog).length > 0) ?? inherited.find(isFree))
        ?.owner ??
      (isData(spec, mount) || isOutputOfJob(use) ? spec.name : undefined);
    const binding = beside.find((each) => each.owner === owner);
    if (binding) binding.uses.push(use);
    else if (owner) bindings.push({ uses: [use], owner });
  }
  return bindings;
}

/** All runs of a job write to one directory. */
function isOutputOfJob({ spec, mount }: Use): boolean {
  return spec.mode === "job" && !mount.readOnly;
}

/** True if the mount would be data even if its service were not a database with several members. */
function pinsPath({ spec, mount }: Use): boolean {
  return isData(spec, mount) && (mount.sharing !== undefined || Number(spec.replicas) <= 1);
}

/** The members of a database have a directory each. Another writer cannot follow all of them, and a reader needs a member in each slot. */
function displacesMembers(use: Use, { uses }: Binding): boolean {
  const members = uses.find(({ spec, mount }) => isData(spec, mount));
  if (!members || [use, ...uses].some(pinsPath)) return false;
  return !use.mount.readOnly || Number(use.spec.replicas) > Number(members.spec.replicas);
}

function fitsOnOneHost(spec: ServiceSpec): boolean {
  const { replicas, replicasPerHost = Number.POSITIVE_INFINITY, network, volumes } = spec;
  const hasOwnVolume = volumes.some((mount) => isNamedVolume(mount) && sharingOf(mount) === "per-replica");
  const most = hasOwnVolume || hostPortsOf({ spec, network }).length > 0 ? 1 : replicasPerHost;
  return Number(replicas) <= most;
}

/** True if one replicated database writes to the volume, and its members must not share it merely because other services read it. */
function isReadDatabase({ uses, owner }: Binding, catalog: Catalog): boolean {
  const writer = uses.find(({ spec, mount }) => isReplicated(spec) && !mount.readOnly);
  if (!writer || uses.some(({ mount }) => mount.sharing)) return false;
  const { spec, mount } = writer;
  const readers = uses.filter((use) => use.spec !== spec);
  if (readers.length === 0 || readers.some((use) => !use.mount.readOnly)) return false;
  const present = presentMount(spec.name, mount.source, catalog);
  const isShared = present !== undefined && sharingOf(present) === "shared";
  const isRecorded = catalog
    .volumes(owner)
    ?.volumes.some(({ name, sharing }) => name === mount.source && sharing);
  // One member has the same directory either way. Its existing volume stays as it is, and several readers all see a shared one.
  if (Number(spec.replicas) <= 1)
    return readers.every((use) => Number(use.spec.replicas) <= 1) && !isShared && !isRecorded;
  // Replicas that already run on one directory would lose their files.
  const count = latestSpec(spec.name, catalog)?.replicas || catalog.state(spec.name)?.stoppedFrom;
  return !(Number(count) > 1 && isShared);
}

/** members.ts checks named volumes. For a host path, only the file shows whether its sharing is intended. */
function assertPathNotCommon({ uses }: Binding, catalog: Catalog): void {
  if (uses.some(({ mount }) => isNamedVolume(mount) || mount.sharing)) return;
  for (const { spec, mount } of uses) {
    if (!isReplicated(spec) || Number(spec.replicas) <= 1 || mount.readOnly) continue;
    const running = latestSpec(spec.name, catalog);
    const present = presentMount(spec.name, mount.source, catalog);
    const count = Number(running?.replicas || catalog.state(spec.name)?.stoppedFrom);
    const sharesAlready =
      count > 1 && isReplicated(running!) && present?.sharing === "shared" && !present.readOnly;
    if (!sharesAlready) throw commonDirectoryError(spec, mount);
  }
}

/** What the file says, else what the volume has, else the default. Undefined for a host path that only one service writes to. */
function sharingFor({ uses, owner }: Binding, catalog: Catalog): Sharing | undefined {
  const { spec, mount } = uses[0]!;
  const directories = catalog.volumes(owner)?.volumes.filter(({ name }) => name === mount.source) ?? [];
  const known = uses.find((use) => use.mount.sharing)?.mount.sharing ?? directories[0]?.sharing;
  const hasSeveral = uses.some((use) => use.spec !== spec);
  if (known) return known;
  // Slots keep their own directories at a host path that gets a reader, or becomes read-only.
  const hasOwn = !isNamedVolume(mount) && directories.length > 1 && Number(spec.replicas) > 1;
  const othersRead = uses.every((use) => use.spec === spec || use.mount.readOnly);
  if (hasOwn && othersRead && (hasSeveral || mount.readOnly)) return "per-replica";
  if (!isNamedVolume(mount))
    return hasSeveral || spec.mode === "job" || uses.every((use) => use.mount.readOnly)
      ? "shared"
      : undefined;
  const present = [owner, ...uses.map((use) => use.spec.name)]
    .map((service) => ({ service, mount: presentMount(service, mount.source, catalog) }))
    .find((each) => each.mount && nameOfMount(each.service, each.mount).owner === owner)?.mount;
  if (present) return sharingOf(present);
  return directories.length <= 1 && (hasSeveral || mount.owner === spec.name) ? "shared" : "per-replica";
}

/** As old specs have it wherever that means the same, so that deploying an unchanged file restarts nothing. */
function storedMount({ spec, mount }: Use, owner: string, sharing: Sharing | undefined): VolumeSpec {
  const { owner: _owner, ...plain } = mount;
  const namesOwner = owner !== spec.name || (isNamedVolume(mount) && sharing === "shared");
  const stored = namesOwner ? { ...plain, owner } : plain;
  const isImplied = isNamedVolume(mount) ? sharingOf(stored) === sharing : sharing === undefined;
  return isImplied ? stored : { ...stored, sharing: sharing! };
}

function presentMount(service: string, source: string, catalog: Catalog): VolumeSpec | undefined {
  return latestSpec(service, catalog)?.volumes.find((mount) => mount.source === source);
}

/** The owner mounts it as its own, so others may have it only through `from=`. */
function isLent(owner: string, source: string, catalog: Catalog): boolean {
  const mount = presentMount(owner, source, catalog);
  return mount !== undefined && !mount.owner;
}

/** The owner of the volume that the service has, or last had, under this name. */
function earlierOwner({ spec: { name: service }, mount }: Use, catalog: Catalog): string | undefined {
  const { source } = mount;
  const present = presentMount(service, source, catalog);
  const { id } = (catalog.state(service) ?? catalog.remains(service))?.provenance ?? {};
  const isOfSameFile = (owner: string): boolean =>
    id !== undefined && catalog.state(owner)?.provenance?.id === id;
  const isOfProject = (owner: string): boolean =>
    owner !== externalOwner &&
    projectOf(owner) === projectOf(service) &&
    (isOfSameFile(owner) || !isLent(owner, source, catalog));
  if (present?.sharing || (present && isNamedVolume(present) && !present.owner))
    return present.owner ?? service;
  if (present?.owner && isOfProject(present.owner)) return present.owner;
  if (catalog.volumes(service)?.volumes.some(({ name }) => name === source)) return service;
  return catalog
    .allVolumes()
    .find(({ owner, name, services }) => name === source && services.includes(service) && isOfProject(owner))
    ?.owner;
}
