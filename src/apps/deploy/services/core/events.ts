/** The entries of the timeline as the API shows them. */

import type { ServiceEvent } from "../../../rollout/controller/core/views/views.ts";
import type { TimelineEntry } from "../../../rollout/timeline/core/entries.ts";

/** A problem or an outage is written after it began. An outage comes before what was noticed with it. */
export function eventsOf(entries: readonly TimelineEntry[]): ServiceEvent[] {
  const rank = ({ kind }: TimelineEntry): number => Number(kind !== "outage");
  return entries.toSorted((a, b) => a.time - b.time || rank(a) - rank(b)).map(eventOf);
}

/** The message has all that a reader needs. */
function eventOf({ time, kind, message, service = "", project, user, outage }: TimelineEntry): ServiceEvent {
  if (!kind) return { time, service, message };
  const text = kind === "change" || kind === "failover" ? message : `${kind}: ${message}`;
  const signed = user === undefined ? text : `${text} by ${user}`;
  return { time, service, message: signed, kind, project, user, ...(outage && { outage }) };
}
