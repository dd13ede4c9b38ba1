/** The routine events before format 10: a ring of keys in the registry, ordered by the revision that first wrote each. */
import { parseRecord } from "../../cluster/records/core/record.ts";
import type { StoredRecord } from "../../units/core/registry.ts";

export const ringPrefix = "events/";

interface RingEvent {
  readonly time: number;
  readonly service: string;
  readonly message: string;
}

/** A record that was rewritten starts with its original revision. */
export function orderOf({ value, revision }: StoredRecord): number {
  return Number(/^\[\{"revision":(\d+)/.exec(value)?.[1] ?? revision);
}

export function eventsOf(record: StoredRecord): RingEvent[] {
  const events = ([parseRecord(record)].find(Array.isArray) as RingEvent[] | undefined) ?? [];
  return events
    .filter((event) => typeof event?.message === "string")
    .map(({ time, service, message }) => ({ time, service, message }));
}
