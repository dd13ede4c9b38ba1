/** The log of events, and its keys (docs/internals/format-timeline.md). */

import { parseLimitedJson } from "../../../../base/json.ts";
import { printable } from "../../../../base/printable.ts";
import type { Init, RequestOp } from "../../../../store/state/kv.ts";
import { recordsPrefix } from "../../../../units/core/registry.ts";
import { put } from "../../../../units/core/registry-writes.ts";

export const timelinePrefix = "/_argosy/timeline/";
/** A record of the registry that is written with every entry. Agents follow the registry, but not the entries. */
export const timelineHeadKey = "timeline";

export const timelineLimits = {
  entries: 20_000,
  routine: 500,
  ageMs: 30 * 86_400_000,
  messageLength: 400,
} as const;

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
  /** Absent for a routine event of the service controller. */
  readonly kind?: EntryKind | undefined;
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

const routineSource = "routine";

export function entryId(writer: string, count: number): string {
  return `${writer}-${`${count}`.padStart(9, "0")}`;
}

export interface Pair {
  readonly key: string;
  readonly value: string;
}

/** The routine entries share one key, because a rollout can have hundreds in one transaction. */
export function pairsOf(entries: readonly TimelineEntry[], wallMs: number, nextId: () => string): Pair[] {
  const routine = entries.filter(({ kind }) => !kind);
  const shared = routine[0] && { key: keyOf(routine[0], wallMs, nextId()), value: JSON.stringify(routine) };
  const own = entries
    .filter(({ kind }) => kind)
    .map((entry) => ({
      key: keyOf(entry, wallMs, nextId()),
      value: JSON.stringify({ ...entry, time: Math.floor(entry.time), message: clipped(entry.message) }),
    }));
  return shared ? [shared, ...own] : own;
}

export function timelineWrites(pairs: readonly Pair[]): Init<RequestOp>[] {
  if (pairs.length === 0) return [];
  return [...pairs.map(({ key, value }) => put(key, value)), put(recordsPrefix + timelineHeadKey, "{}")];
}

/** `id` is unique, and rises among the entries of one writer. */
export function keyOf(
  { time, kind, user, project = "", problem }: TimelineEntry,
  wallMs: number,
  id: string,
): string {
  const own = user === undefined ? `${problem?.kind ?? kind}:${project}` : `user:${user}`;
  const source = kind ? own : routineSource;
  return `${firstKeyAt(Math.max(time, wallMs))}/${id}/${encodeURIComponent(source.toWellFormed())}`;
}

/** Leaves out what was edited by hand, or is of a later release. */
export function parseEntries(value: string): TimelineEntry[] {
  try {
    return [parseLimitedJson(value) as TimelineEntry | TimelineEntry[]].flat().filter(isEntry);
  } catch {
    return [];
  }
}

function isEntry({ time, kind, message, service = "", project = "", user = "" }: TimelineEntry): boolean {
  const hasTexts = [message, service, project, user].every((text) => typeof text === "string");
  return (
    hasTexts && typeof time === "number" && Math.abs(time) < 1e13 && (!kind || entryKinds.includes(kind))
  );
}

/**
 * The keys to delete, of all keys in ascending order. A source is a user, or one kind of problem in one project. Beyond the limit, the
 * sources with the most entries lose their oldest, so that a busy script or a flapping job displaces only itself. Routine
 * entries have a limit of their own.
 */
export function expiredKeys(keys: readonly string[], wallMs: number): string[] {
  const cutoff = firstKeyAt(wallMs - timelineLimits.ageMs);
  const isRoutine = (key: string): boolean => key.endsWith(`/${routineSource}`);
  const current = keys.filter((key) => key >= cutoff && !isRoutine(key));
  const bySource = Map.groupBy(current, (key) => key.slice(key.lastIndexOf("/")));
  // An entry's rank is the number of newer ones from its source.
  const ranked = [...bySource.values()].flatMap((own) =>
    own.map((key, index) => ({ key, rank: own.length - index })),
  );
  const surplus = current.length - timelineLimits.entries;
  if (surplus > 0) ranked.sort((a, b) => b.rank - a.rank || (a.key < b.key ? -1 : 1));
  return [
    ...keys.filter((key) => key < cutoff),
    ...keys.filter((key) => key >= cutoff && isRoutine(key)).slice(0, -timelineLimits.routine),
    ...ranked.slice(0, Math.max(0, surplus)).map(({ key }) => key),
  ];
}
