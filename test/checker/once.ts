/** Counts what became of the writes of a workload with unique values, from the events that its watchers received. */
import type { History } from "./history.ts";
import { isKeyCall, mayWrite, stepsOf } from "./operation.ts";

export interface WriteCounts {
  timedOut: number;
  /** Timed-out writes that took effect. Only these can reveal a repeated request, so a run without any has not tested that. */
  timedOutApplied: number;
  /** Writes that took effect at more than one revision. */
  appliedTwice: number;
}

export function countWrites({ operations, watches }: History): WriteCounts {
  const puts = watches
    .flatMap(({ notes }) => notes)
    .flatMap((note) => (note.type === "events" ? note.events : []))
    .filter(({ type }) => type === "put");
  const eventsByPut = Map.groupBy(puts, ({ pair }) => identify(pair));
  const counts = { timedOut: 0, timedOutApplied: 0, appliedTwice: 0 };
  for (const { call, end } of operations) {
    if (!isKeyCall(call) || !mayWrite(call)) continue;
    const events = stepsOf(call).flatMap(
      (step) => (step.type === "put" && eventsByPut.get(identify(step))) || [],
    );
    const revisions = new Set(events.map(({ pair }) => pair.mod));
    if (revisions.size > 1) counts.appliedTwice++;
    // The Go client's errors are recorded as text.
    if (end.result !== "unknown" || !/timeout|timed out|deadline exceeded/.test(end.code)) continue;
    counts.timedOut++;
    if (revisions.size > 0) counts.timedOutApplied++;
  }
  return counts;
}

function identify({ key, value }: { key: string; value: string }): string {
  return `${key}\n${value}`;
}
