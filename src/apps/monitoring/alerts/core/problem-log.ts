/**
 * Decides when a problem enters the timeline, and when its end does. Unlike an alert, it waits only for the shortest blips to pass, and
 * also lists consequences. A new leader learns the open problems from the timeline itself.
 */
import type { TimelineEntry } from "../../../rollout/timeline/core/entries.ts";
import { hasRecordedStart, type Observation } from "./findings.ts";
import type { ClusterProblem } from "./views.ts";

const holdMsMax = 10_000;
const clearMs = 20_000;

export class ProblemLog {
  /** By problem ID. */
  readonly #open = new Map<string, TimelineEntry>();
  #foundAt = new Map<string, number>();
  #goneAt = new Map<string, { readonly now: number; readonly wallMs: number }>();

  /** `entries` are oldest first. */
  constructor(entries: readonly TimelineEntry[]) {
    for (const entry of entries) this.#apply(entry);
  }

  /** True if an entry may become due without any change in the cluster. */
  get isWaiting(): boolean {
    return this.#foundAt.size + this.#goneAt.size > 0;
  }

  /** Returns the new entries. `problems` are the tracker's, which has dated them. */
  update(
    { findings, undecided, lacksEvidence }: Observation,
    problems: readonly ClusterProblem[],
    { now, wallMs }: { readonly now: number; readonly wallMs: number },
  ): TimelineEntry[] {
    const holds = new Map(findings.map(({ id, holdMs }) => [id, Math.min(holdMs, holdMsMax)]));
    const [foundAt, goneAt] = [this.#foundAt, this.#goneAt];
    [this.#foundAt, this.#goneAt] = [new Map(), new Map()];
    const entries: TimelineEntry[] = [];
    for (const problem of problems) {
      const { id, since } = problem;
      if (!holds.has(id) || !this.#isNews(problem)) continue;
      const at = foundAt.get(id) ?? now;
      // A failed rollout is dated by its start.
      const isDatedEarlier = this.#open.has(id) || problem.kind === "rollout-failed";
      if (now - at < holds.get(id)!) this.#foundAt.set(id, at);
      else entries.push(entryOf(problem, isDatedEarlier ? Math.max(since, wallMs) : since));
    }
    for (const [id, entry] of this.#open) {
      if (holds.has(id) || undecided.has(id)) continue;
      if (!goneAt.has(id) && lacksEvidence({ ...entry.problem, message: entry.message } as ClusterProblem))
        continue;
      const gone = goneAt.get(id) ?? { now, wallMs };
      if (now - gone.now < clearMs) this.#goneAt.set(id, gone);
      else entries.push({ ...entry, kind: "resolved", time: gone.wallMs });
    }
    for (const entry of entries) this.#apply(entry);
    return entries;
  }

  #isNews({ id, kind, severity, since }: ClusterProblem): boolean {
    const open = this.#open.get(id);
    // The failover itself has an entry.
    if (kind === "standby-failover") return false;
    if (!open) return true;
    return hasRecordedStart({ kind })
      ? since > open.time
      : severity === "critical" && open.problem!.severity !== severity;
  }

  #apply(entry: TimelineEntry): void {
    if (!entry.problem) return;
    if (entry.kind === "problem") this.#open.set(entry.problem.id, entry);
    else this.#open.delete(entry.problem.id);
  }
}

function entryOf(
  { id, kind, subject, severity, project, message }: ClusterProblem,
  time: number,
): TimelineEntry {
  return {
    time,
    kind: "problem",
    message,
    service: /^(service|rollout|job)-/.test(kind) ? subject : undefined,
    project: project ?? undefined,
    problem: { id, kind, subject, severity },
  };
}
