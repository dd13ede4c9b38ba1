/** The events that are kept for 30 days, and their keys (docs/internals/format-timeline.md). */
import { parseLimitedJson } from "../../../base/json.ts";
import { printable } from "../../../base/printable.ts";

export const timelinePrefix = "/_argosy/timeline/";
/** A record of the registry that is written with every entry. Agents follow the registry, but not the entries. */
export const timelineHeadKey = "timeline";

export const timelineLimits = { entries: 20_000, ageMs: 30 * 86_400_000, messageLength: 400 } as const;

export const entryKinds = ["change", "problem", "resolved", "failover", "outage"] as const;
export type EntryKind = (typeof entryKinds)[number];

/** A time in which requests to a route failed. */
export interface Outage {
  readonly route: string;
  readonly startedAt: number;
  readonly durationMs: number;
  readonly failedRequests: number;
  /** The part of `failedRequests` that no proxy has counted: what a lost host would have served at its usual rate. */
  readonly estimatedRequests: number;
  readonly cause: string;
}

export interface TimelineEntry {
  readonly time: number;
  readonly kind: EntryKind;
  readonly message: string;
  readonly service?: string | undefined;
  /** Absent for an entry about the cluster. */
  readonly project?: string | undefined;
  /** The caller that made a change. */
  readonly user?: string | undefined;
  readonly adminsOnly?: true | undefined;
  readonly problem?: Readonly<Record<"id" | "kind" | "subject" | "severity", string>> | undefined;
  readonly outage?: Outage | undefined;
}

export function clipped(message: string): string {
  const line = printable(message);
  const max = timelineLimits.messageLength;
  return line.length > max ? `${line.slice(0, max - 3).toWellFormed()}...` : line;
}

/** Entries that were written at `time` or later have keys from this one on. */
export function firstKeyAt(time: number): string {
  return timelinePrefix + `${Math.max(0, Math.floor(time))}`.padStart(13, "0");
}

/** `id` is unique, and rises among the entries of one writer. */
export function keyOf(
  { time, kind, user, project = "", problem }: TimelineEntry,
  wallMs: number,
  id: string,
): string {
  const source = user === undefined ? `${problem?.kind ?? kind}:${project}` : `user:${user}`;
  return `${firstKeyAt(Math.max(time, wallMs))}/${id}/${encodeURIComponent(source.toWellFormed())}`;
}

/** Null for a value that was edited by hand, or is of a later release. */
export function parseEntry(value: string): TimelineEntry | null {
  try {
    const entry: TimelineEntry = parseLimitedJson(value);
    const texts = [entry.message, entry.service ?? "", entry.project ?? "", entry.user ?? ""];
    const isValid = texts.every((text) => typeof text === "string") && Math.abs(entry.time) < 1e13;
    return isValid && typeof entry.time === "number" && entryKinds.includes(entry.kind) ? entry : null;
  } catch {
    return null;
  }
}

/**
 * The keys to delete, of all keys in ascending order. A source is a user, or one kind of problem in one project. Beyond the limit, the
 * sources with the most entries lose their oldest, so that a busy script or a flapping job displaces only itself.
 */
export function expiredKeys(keys: readonly string[], wallMs: number): string[] {
  const cutoff = firstKeyAt(wallMs - timelineLimits.ageMs);
  const current = keys.filter((key) => key >= cutoff);
  const bySource = Map.groupBy(current, (key) => key.slice(key.lastIndexOf("/")));
  // An entry's rank is the number of newer ones from its source.
  const ranked = [...bySource.values()].flatMap((own) =>
    own.map((key, index) => ({ key, rank: own.length - index })),
  );
  const surplus = current.length - timelineLimits.entries;
  if (surplus > 0) ranked.sort((a, b) => b.rank - a.rank || (a.key < b.key ? -1 : 1));
  return [
    ...keys.filter((key) => key < cutoff),
    ...ranked.slice(0, Math.max(0, surplus)).map(({ key }) => key),
  ];
}
