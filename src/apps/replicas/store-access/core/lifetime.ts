/** When a service has access to the store, and how long its keys are kept. */
import type { ServiceRecord } from "../../../../cluster/trust/core/records.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { volumeId } from "../../../spec/model/volumes.ts";

/** The present state of a service. `created` is 0 if there is none of this name. */
export interface ServiceFacts extends Omit<ServiceRecord, "id"> {
  readonly needsAccess: boolean;
}

/** Replicas may release their locks as they stop. The limit is for a host that never confirms the stop. */
const stopWaitMs = 120_000;

export function delaysRevocation(
  { name, needsAccess }: ServiceFacts,
  waitedMs: number,
  catalog: Pick<Catalog, "hasStopping">,
): boolean {
  return !needsAccess && waitedMs < stopWaitMs && catalog.hasStopping(name);
}

export type AccessStep =
  | { readonly type: "grant" | "revoke" | "update"; readonly record: ServiceRecord }
  /** With the keys. */
  | { readonly type: "delete"; readonly record: ServiceRecord };

export function factsOf(name: string, created: number, catalog: Catalog): ServiceFacts {
  const state = catalog.state(name);
  const specs = [
    ...(state ? catalog.specsInUse(state) : []),
    ...catalog
      .unitsOf(name)
      .map(({ requirements }) => catalog.version(name, requirements.replica!.version)?.spec),
  ];
  const volumes = catalog.allVolumes().filter(({ services }) => services.includes(name));
  return {
    name,
    created,
    volumes: volumes.map((volume) => `${volumeId(volume)} ${volume.createdAt}`).sort(),
    needsAccess: created > 0 && specs.some((each) => each?.storeAccess),
  };
}

/** Null if the record is up to date. The result is the same if the leader never saw the time between a removal and a new deploy. */
export function nextStep(
  record: ServiceRecord | undefined,
  { needsAccess, ...service }: ServiceFacts,
  newId: string,
): AccessStep | null {
  const grant = needsAccess ? ({ type: "grant", record: { ...service, id: newId } } as const) : null;
  if (!record) return grant;
  const wasRemoved = record.created !== service.created;
  if (record.id !== null && (wasRemoved || !needsAccess))
    return { type: "revoke", record: { ...record, id: null } };
  const kept = record.volumes.filter((volume) => service.volumes.includes(volume));
  if (wasRemoved && kept.length === 0) return { type: "delete", record };
  if (grant && record.id === null) return grant;
  const isOutdated = service.created > 0 && (wasRemoved || kept.length < service.volumes.length);
  return isOutdated ? { type: "update", record: { ...service, id: record.id } } : null;
}
