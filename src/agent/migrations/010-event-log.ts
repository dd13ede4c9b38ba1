/** Moves the routine events from the ring in the registry to the timeline. */

import { entryId, pairsOf, timelineWrites } from "../../apps/rollout/timeline/core/entries.ts";
import { projectOf } from "../../apps/spec/model/names.ts";
import { eventsOf, orderOf, ringPrefix } from "./event-ring.ts";
import type { Rewrite, StoredCluster } from "./migration.ts";

export function migrateEventLog({ catalog }: StoredCluster): Rewrite[] {
  return [...catalog.registry.records]
    .filter(([key]) => key.startsWith(ringPrefix))
    .sort(([, a], [, b]) => orderOf(a) - orderOf(b))
    .map(([key, record]) => {
      const entries = eventsOf(record)
        .filter(({ time, service }) => Number.isFinite(time) && typeof service === "string")
        .map((event) => ({ ...event, project: projectOf(event.service) }));
      const pairs = pairsOf(entries, 0, () => entryId("ring", orderOf(record)));
      return { key, value: null, operations: timelineWrites(pairs) };
    });
}
