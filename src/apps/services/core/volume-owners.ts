/**
 * Decides whose directory each named volume of a deploy is. There are three kinds of mount:
 *
 * - Services of a Compose file share a volume. Each names the same owner, including that owner itself. If one of them has the volume
 *   already, that stays the volume, whichever the file lists first.
 * - `from=SERVICE` names an owner that does not name itself, and gets the volume which that service has.
 * - A mount without an owner is the service's own, unless it is what remains of a shared volume.
 */
import { externalOwner, projectOf } from "../../spec/names.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../spec/spec.ts";
import { volumeId } from "../../spec/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { invalid } from "./guards.ts";

export function withOwners(specs: readonly ServiceSpec[], catalog: Catalog): ServiceSpec[] {
  return specs.map((spec) => ({
    ...spec,
    volumes: spec.volumes.map((mount) => {
      const owner = isNamedVolume(mount) ? ownerOf(spec, mount, specs, catalog) : spec.name;
      return owner === spec.name && !mount.owner ? mount : { ...mount, owner };
    }),
  }));
}

function ownerOf(
  spec: ServiceSpec,
  { source, owner }: VolumeSpec,
  specs: readonly ServiceSpec[],
  catalog: Catalog,
): string {
  const sharing = specs
    .filter((other) => owner && mountOf(other, source)?.owner === owner)
    .map(({ name }) => name);
  if (owner && !sharing.includes(owner)) {
    const other = specs.find(({ name }) => name === owner);
    const theirs = other && mountOf(other, source);
    return theirs && !theirs.owner
      ? ownerOf(other, theirs, specs, catalog)
      : (presentMount(owner, source, catalog)?.owner ?? owner);
  }
  const users = owner ? sharing : [spec.name];
  const keepsItself = (name: string): boolean =>
    !users.includes(name) && specs.some((other) => other.name === name && mountOf(other, source));
  const owners = [...new Set(users.flatMap((user) => earlierOwner(user, source, catalog) ?? []))].filter(
    (each) => !keepsItself(each),
  );
  if (owners.length <= 1) return owners[0] ?? owner ?? spec.name;
  const ids = owners.map((each) => volumeId({ owner: each, name: source })).join(" and ");
  throw invalid(
    spec,
    "volumes",
    `${ids} both exist and cannot become one volume; give the shared volume another name`,
  );
}

function mountOf({ volumes }: ServiceSpec, source: string): VolumeSpec | undefined {
  return volumes.find((mount) => mount.source === source);
}

function presentMount(service: string, source: string, catalog: Catalog): VolumeSpec | undefined {
  const state = catalog.state(service);
  return (
    state &&
    catalog
      .specsInUse(state)
      .flatMap((spec) => mountOf(spec, source) ?? [])
      .at(-1)
  );
}

/** The owner of the volume that a service has or last had under this name. A volume that it only borrowed from a running service does not count. */
function earlierOwner(service: string, source: string, catalog: Catalog): string | undefined {
  const present = presentMount(service, source, catalog);
  if (present?.owner && present.owner !== service) {
    const theirs = presentMount(present.owner, source, catalog);
    if (
      (!theirs || theirs.owner) &&
      present.owner !== externalOwner &&
      projectOf(present.owner) === projectOf(service)
    )
      return present.owner;
  } else if (present) return service;
  const recorded = catalog
    .allVolumes()
    .filter(
      ({ name, owner }) =>
        name === source &&
        (owner !== externalOwner || owner === service) &&
        projectOf(owner) === projectOf(service),
    );
  if (recorded.some(({ owner }) => owner === service)) return service;
  return recorded.find(({ owner, services }) => services.includes(service) && !catalog.state(owner))?.owner;
}
