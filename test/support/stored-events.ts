/** The events in a store, read without waiting. */
import { parseEntries, timelinePrefix } from "../../src/apps/rollout/timeline/core/entries.ts";
import { utf8 } from "../../src/base/bytes.ts";
import * as wire from "../../src/store/state/wire/messages.ts";

export function storedEvents(store, service?: string) {
  const range = { key: utf8.encode(timelinePrefix), range_end: utf8.encode(`${timelinePrefix}~`) };
  return store
    .range(wire.RangeRequest.create(range))
    .kvs.toSorted((a, b) => a.mod_revision - b.mod_revision)
    .flatMap(({ value }) => parseEntries(utf8.decode(value)))
    .filter((entry) => entry.service && (service ?? entry.service) === entry.service);
}
