/** The recent events of all services: a ring of keys in the registry, ordered by the revision that first wrote each. */

import { parseRecord } from "../../../records/core/record.ts";
import type { Registry, StoredRecord } from "../../../units/core/registry.ts";
import { clipped, type TimelineEntry } from "../../timeline/core/entries.ts";
import { type EventRecord, eventSlots, recordKeys } from "./records.ts";
import type { EventPage, ServiceEvent } from "./views.ts";

function ringOf({ records }: Registry): (StoredRecord | undefined)[] {
  return Array.from({ length: eventSlots }, (_, slot) => records.get(recordKeys.events(slot)));
}

/** A record that was rewritten starts with its original revision. */
export function orderOf({ value, revision }: StoredRecord): number {
  return Number(/^\[\{"revision":(\d+)/.exec(value)?.[1] ?? revision);
}

export function eventsOf(record: StoredRecord): EventRecord {
  const events = ([parseRecord(record)].find(Array.isArray) as EventRecord | undefined) ?? [];
  return events
    .filter((event) => typeof event?.message === "string")
    .map(({ time, service, message }) => ({ time, service, message }));
}

/** The slot after the newest record. */
export function nextEventSlot(registry: Registry): number {
  const revisions = ringOf(registry).map((record) => (record ? orderOf(record) : 0));
  return (revisions.lastIndexOf(Math.max(...revisions)) + 1) % eventSlots;
}

export function eventsAfter(registry: Registry, cursor: number, service: string | undefined): EventPage {
  const records = ringOf(registry).flatMap((record) => (record && orderOf(record) > cursor ? record : []));
  records.sort((a, b) => orderOf(a) - orderOf(b));
  const events = records.flatMap(eventsOf);
  return {
    events: events.filter((event) => service === undefined || event.service === service),
    cursor: records.map(orderOf).at(-1) ?? cursor,
  };
}

/** Both lists keep their order, whatever a clock has done. An event that is in both appears once, and none of `sent` again. */
export function withTimeline(
  recent: readonly ServiceEvent[],
  entries: readonly TimelineEntry[],
  sent: readonly ServiceEvent[] = [],
): ServiceEvent[] {
  const idOf = ({ time, service, message }: ServiceEvent): string => `${time} ${service} ${clipped(message)}`;
  const sentIds = new Set(sent.map(idOf));
  const kept = entries
    .toSorted((a, b) => a.time - b.time)
    .map(eventOfEntry)
    .filter((each) => !sentIds.has(idOf(each)));
  const ids = new Set(kept.map(idOf));
  const merged: ServiceEvent[] = [];
  let next = 0;
  for (const event of recent.filter((each) => !ids.has(idOf(each)))) {
    while (next < kept.length && kept[next]!.time <= event.time) merged.push(kept[next++]!);
    merged.push(event);
  }
  return [...merged, ...kept.slice(next)];
}

/** The message has all that a reader needs. */
function eventOfEntry(entry: TimelineEntry): ServiceEvent {
  const { time, kind, message, service = "", project, user, outage } = entry;
  const text = kind === "problem" || kind === "resolved" ? `${kind}: ${message}` : message;
  return {
    time,
    service,
    message: user === undefined ? text : `${text} by ${user}`,
    kind,
    project,
    user,
    ...(outage && { outage }),
  };
}
