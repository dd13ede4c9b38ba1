/** Clears what slots have replaced: the `homes` of states, and the `rank` of volumes. Release 0.6.0 writes both while it leads. */
import { recordKeys, type ServiceState } from "../../apps/rollout/controller/core/records.ts";
import type { Volume } from "../../apps/spec/model/volumes.ts";
import type { Rewrite, StoredCluster } from "./migration.ts";

export function migrateToSlotsOnly({ catalog }: StoredCluster): Rewrite[] {
  const states = catalog.states().flatMap((state: ServiceState & { readonly homes?: unknown }) => {
    const hasHomes = Array.isArray(state.homes) && state.homes.length > 0;
    return hasHomes ? { key: recordKeys.state(state.name), value: { ...state, homes: [] } } : [];
  });
  const volumes = catalog.namesUnder(recordKeys.volumes("")).flatMap((owner) => {
    const record = catalog.volumes(owner);
    if (!record?.volumes.some((volume) => "rank" in volume)) return [];
    return { key: recordKeys.volumes(owner), value: { ...record, volumes: record.volumes.map(withoutRank) } };
  });
  return [...states, ...volumes];
}

function withoutRank({ rank: _rank, ...volume }: Volume & { readonly rank?: number }): Volume {
  return volume;
}
