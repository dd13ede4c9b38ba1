/** The recent events of all services: a ring of keys in the registry, ordered by the revision that wrote each. */
import type { Registry, StoredRecord } from "../../units/core/registry.ts";
import { parseRecord } from "./catalog.ts";
import { type EventRecord, eventSlots, recordKeys } from "./records.ts";
import type { EventPage } from "./views.ts";

function ringOf({ records }: Registry): (StoredRecord | undefined)[] {
  return Array.from({ length: eventSlots }, (_, slot) => records.get(recordKeys.events(slot)));
}

/** The slot after the newest record. */
export function nextEventSlot(registry: Registry): number {
  const revisions = ringOf(registry).map((record) => record?.revision ?? 0);
  return (revisions.lastIndexOf(Math.max(...revisions)) + 1) % eventSlots;
}

export function eventsAfter(registry: Registry, cursor: number, service: string | undefined): EventPage {
  const records = ringOf(registry).flatMap((record) => (record && record.revision > cursor ? record : []));
  records.sort((a, b) => a.revision - b.revision);
  const events = records.flatMap(
    (record) => ([parseRecord(record)].find(Array.isArray) as EventRecord | undefined) ?? [],
  );
  return {
    events: events.filter((event) => service === undefined || event.service === service),
    cursor: records.at(-1)?.revision ?? cursor,
  };
}
