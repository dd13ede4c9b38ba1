/**
 * Only one backup can write to the repository at a time, and a deployer's backup command may never end. The backup of a deployer's
 * volume therefore has a time slice, after which a waiting backup preempts it:
 *
 * 1. The slice is 30 seconds, or four times what the volume's last backup took. A low priority gets only the 30 seconds.
 * 2. At the first slice that ends, a run leaves that volume and the remaining ones of deployers to a separate operation.
 * 3. That operation, like a deployer's own, starts a preempted backup again. Among backups of its kind, the slice grows with the time
 *    that was spent, so that two of them do not preempt each other for ever. It fails when it has spent `totalMs` on one volume.
 */
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import type { Directory } from "../../../rollout/controller/core/directories.ts";
import type { Version } from "../../../rollout/controller/core/records.ts";
import type { Volume } from "../../../spec/model/volumes.ts";
import { usersOf } from "../../volumes/core/groups.ts";
import { idOf } from "./directories.ts";
import { stateIn } from "./records.ts";

export const sliceLimits = { ms: 30_000, growth: 4, totalMs: 21_600_000 } as const;

function versionsOf(data: Volume | Directory, catalog: Catalog): Version[] {
  const states =
    "written" in data ? [catalog.state(data.written.service) ?? []].flat() : usersOf(data, catalog);
  return states.flatMap((state) => catalog.versionsInUse(state));
}

/** 0 for the volume of an operator, 1 for that of a deployer, and 2 with a low priority. A run takes them in this order. */
export function rankOf(data: Volume | Directory, catalog: Catalog): number {
  const ranks = versionsOf(data, catalog).map(({ confined, restrictions }) =>
    restrictions?.lowPriority ? 2 : Number(confined === true),
  );
  return Math.max(0, ...ranks);
}

/** Rule 1. */
export function sliceMsOf(data: Volume | Directory, catalog: Catalog): number {
  const { tookMs = 0 } = stateIn(catalog.registry).pauses[idOf(data)] ?? {};
  const earnedMs = rankOf(data, catalog) === 2 ? 0 : sliceLimits.growth * tookMs;
  return Math.min(Math.max(sliceLimits.ms, earnedMs), sliceLimits.totalMs);
}

/** `yielding`: only backups that can be preempted themselves are waiting. */
export type Waiting = "none" | "yielding" | "others";

/** Rule 3. */
export function limitMsOf(sliceMs: number, spentMs: number, waiting: Waiting): number {
  const limits = { none: sliceLimits.totalMs, yielding: Math.max(sliceMs, 3 * spentMs), others: sliceMs };
  return Math.min(limits[waiting], sliceLimits.totalMs - spentMs);
}
