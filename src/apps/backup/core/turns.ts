/**
 * Only one backup can write to the repository at a time, and a deployer's backup command may never end. The backup of a deployer's
 * volume therefore has a turn, after which it gives way to one that waits:
 *
 * 1. The turn is 30 seconds, or four times what the volume's last backup took. A low priority gets no more than the 30 seconds.
 * 2. A run goes on without a volume whose turn is over, and leaves it to an operation of its own.
 * 3. That operation, like a deployer's own, starts again after each interruption. Against others of its kind, each attempt gets four
 *    times as long, so that two of them do not interrupt each other for ever.
 */
import type { Catalog } from "../../services/core/catalog.ts";
import type { Version } from "../../services/core/records.ts";
import { type Volume, volumeId } from "../../spec/volumes.ts";
import { usersOf } from "../../volumes/core/groups.ts";
import { stateIn } from "./records.ts";

export const turnLimits = { ms: 30_000, growth: 4, attempts: 5, attemptMs: 6 * 3_600_000 } as const;

function versionsOf(volume: Volume, catalog: Catalog): Version[] {
  return usersOf(volume, catalog).flatMap((state) => catalog.versionsInUse(state));
}

/** 0 for the volume of an operator, 1 for that of a deployer, and 2 with a low priority. A run takes them in this order. */
export function rankOf(volume: Volume, catalog: Catalog): number {
  const ranks = versionsOf(volume, catalog).map(({ confined, restrictions }) =>
    restrictions?.lowPriority ? 2 : Number(confined === true),
  );
  return Math.max(0, ...ranks);
}

/** Rule 1. */
export function turnMsOf(volume: Volume, catalog: Catalog): number {
  const { tookMs = 0 } = stateIn(catalog.registry).pauses[volumeId(volume)] ?? {};
  return Math.max(turnLimits.ms, rankOf(volume, catalog) === 2 ? 0 : turnLimits.growth * tookMs);
}

/** `yielding`: only backups that have turns themselves are waiting. */
export type Waiting = "none" | "yielding" | "others";

/** Rule 3. `attempt` counts from 0. */
export function limitMsOf(turnMs: number, attempt: number, waiting: Waiting): number {
  const longest = Math.max(turnMs, turnLimits.attemptMs);
  if (waiting === "none") return longest;
  return waiting === "others" ? turnMs : Math.min(longest, turnMs * turnLimits.growth ** attempt);
}
