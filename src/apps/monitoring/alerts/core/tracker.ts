/**
 * Follows problems over time, and decides when a message is due. What has been announced is in the store. The times here are only in the
 * leader's memory, so a new leader waits again before it announces or resolves anything.
 *
 *     absent --found--> pending --lasts for its hold--> announced --absent for a minute--> resolved
 *        ^-----gone-------'
 */
import { hasRecordedStart, type Observation } from "./findings.ts";
import type { ClusterProblem } from "./views.ts";

export interface Change {
  readonly firing: readonly ClusterProblem[];
  readonly resolved: readonly ClusterProblem[];
}

interface Active {
  readonly problem: ClusterProblem;
  /** Infinite while the problem is undecided. */
  readonly dueAt: number;
  /** Since when it has been confirmed without a break. */
  readonly foundAt: number | null;
}

/** The time for which a problem must be gone. It doubles whenever the problem returns within `flappingMs`. */
const clearMs = { min: 60_000, max: 30 * 60_000 } as const;
const flappingMs = 60 * 60_000;
/** A change waits this long for others that are about to be due, and this is the least time between two messages. */
const groupMs = 30_000;
/** Of announced problems. Beyond the first limit, only critical ones are added. */
const announcedMax = { warning: 400, critical: 500 } as const;
const never = Number.POSITIVE_INFINITY;

export class Tracker {
  #active = new Map<string, Active>();
  /** Of announced problems. */
  #goneAt = new Map<string, number>();
  #undecided: ReadonlySet<string> = new Set();
  readonly #resolutions = new Map<string, { readonly at: number; readonly clearMs: number }>();
  #announcedAt = -never;

  /** The most severe first, and then the oldest. */
  get problems(): ClusterProblem[] {
    return [...this.#active.values()].map(({ problem }) => problem).sort(bySeverity);
  }

  observe(
    { findings, undecided, unproven }: Observation,
    announced: readonly ClusterProblem[],
    { now, wallMs }: { readonly now: number; readonly wallMs: number },
  ): void {
    const stored = new Map(announced.map((problem) => [problem.id, problem]));
    const found = new Set(findings.map(({ id }) => id));
    const active = new Map<string, Active>();
    const earlier = (id: string): ClusterProblem | undefined =>
      this.#active.get(id)?.problem ?? stored.get(id);
    for (const { holdMs, occurredAt: _occurredAt, ...finding } of findings) {
      const before = earlier(finding.id);
      const recorded = hasRecordedStart(finding) ? finding.since : undefined;
      const since = Math.floor(recorded ?? before?.since ?? finding.since ?? wallMs);
      const causedBy = causeOf(finding, before, (id) => found.has(id) || stored.has(id));
      // When its cause ends, a problem gets time to end too.
      const hasLostCause = Boolean(before?.causedBy) && causedBy === null;
      const foundAt = (hasLostCause ? null : this.#active.get(finding.id)?.foundAt) ?? now;
      active.set(finding.id, { problem: { ...finding, since, causedBy }, foundAt, dueAt: foundAt + holdMs });
    }
    for (const id of [...undecided, ...unproven]) {
      const problem = this.#goneAt.has(id) || found.has(id) ? undefined : earlier(id);
      if (problem) active.set(id, { problem, foundAt: null, dueAt: never });
    }
    this.#active = active;
    this.#undecided = undecided;
    const gone = announced.filter(({ id }) => !active.has(id));
    this.#goneAt = new Map(gone.map(({ id }) => [id, this.#goneAt.get(id) ?? now]));
    for (const [id, { at }] of this.#resolutions)
      if (now - at > flappingMs && !stored.has(id)) this.#resolutions.delete(id);
  }

  /** Null if no message is due. */
  change(announced: readonly ClusterProblem[], now: number): Change | null {
    const stored = new Map(announced.map((problem) => [problem.id, problem]));
    const news = [...this.#active.values()].filter(({ problem: { id, kind, severity, since }, foundAt }) => {
      const isWorse = severity === "critical" && stored.get(id)?.severity === "warning";
      const isAnother = hasRecordedStart({ kind }) && since !== stored.get(id)?.since;
      return foundAt !== null && (!stored.has(id) || isWorse || isAnother);
    });
    // A consequence goes with the message about its cause. After that one, only an outage is worth a message of its own.
    const standsAlone = ({ causedBy, severity }: ClusterProblem): boolean =>
      causedBy === null || (severity === "critical" && stored.has(causedBy));
    const causes = news.filter(({ problem }) => standsAlone(problem) && hasSpace(problem, stored));
    const ends = announced.flatMap((problem) => {
      const goneAt = this.#goneAt.get(problem.id);
      const waitMs = this.#resolutions.get(problem.id)?.clearMs ?? clearMs.min;
      return goneAt === undefined || this.#undecided.has(problem.id)
        ? []
        : { problem, dueAt: goneAt + waitMs };
    });
    const times = [...causes, ...ends].map(({ dueAt }) => dueAt);
    const firstAt = Math.max(
      times.reduce((a, b) => Math.min(a, b), never),
      this.#announcedAt + groupMs,
    );
    // An outage waits for no resolution, and the pause after the last message counts toward its wait.
    const outageAt = causes.reduce(
      (at, { problem, dueAt }) => (problem.severity === "critical" ? Math.min(at, dueAt) : at),
      never,
    );
    const awaited = outageAt <= now ? causes.map(({ dueAt }) => dueAt) : times;
    const lastAt = Math.min(firstAt, outageAt) + groupMs;
    if (now < firstAt || awaited.some((at) => at > now && at <= lastAt)) return null;
    const due = (list: readonly Omit<Active, "foundAt">[]) =>
      list.flatMap(({ problem, dueAt }) => (dueAt <= now ? problem : [])).sort(bySeverity);
    const told = new Set([...stored.keys(), ...due(causes).map(({ id }) => id)]);
    const consequences = news
      .map(({ problem }) => problem)
      .filter((problem) => !standsAlone(problem) && told.has(problem.causedBy!));
    const firing = [...due(causes), ...consequences.sort(bySeverity)].filter(
      (problem) => hasSpace(problem, stored) && stored.set(problem.id, problem),
    );
    return { firing, resolved: due(ends) };
  }

  /** Call it when the change has been stored. */
  announced({ resolved }: Change, now: number): void {
    this.#announcedAt = now;
    for (const { id } of resolved) {
      const lastMs = this.#resolutions.get(id)?.clearMs ?? clearMs.min;
      this.#resolutions.set(id, { at: now, clearMs: Math.min(clearMs.max, 2 * lastMs) });
    }
  }
}

/** A replacement that is still starting elsewhere no longer points at the lost host, but is still its consequence. */
function causeOf(
  { causedBy, kind }: Pick<ClusterProblem, "causedBy" | "kind">,
  before: ClusterProblem | undefined,
  isOpen: (id: string) => boolean,
): string | null {
  if (causedBy !== null || kind === "service-crashing" || !before?.causedBy) return causedBy;
  return isOpen(before.causedBy) ? before.causedBy : null;
}

function hasSpace({ id, severity }: ClusterProblem, stored: ReadonlyMap<string, ClusterProblem>): boolean {
  return stored.has(id) || stored.size < announcedMax[severity];
}

function bySeverity(a: ClusterProblem, b: ClusterProblem): number {
  const isConsequence = ({ causedBy }: ClusterProblem): number => Number(causedBy !== null);
  return (
    Number(b.severity === "critical") - Number(a.severity === "critical") ||
    isConsequence(a) - isConsequence(b) ||
    a.since - b.since ||
    (a.id < b.id ? -1 : 1)
  );
}
