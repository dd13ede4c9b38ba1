/** What a host reports of a backup. The leader passes it to restic and stores it, so it is validated like any input. */
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Method, Pause } from "./records.ts";

export interface Captured extends Pause {
  readonly time: number;
  /** Pending, in the order of the sources. */
  readonly snapshots: readonly string[];
}

const methods: readonly Method[] = ["idle", "reflink", "freeze", "dump", "snapshot", "live"];

/** The time is limited to the request's, by the leader's clock: a host whose clock is ahead would otherwise put off its next backups. */
export function checkedCapture(
  result: unknown,
  {
    count,
    startedAt,
    endedAt,
  }: { readonly count: number; readonly startedAt: number; readonly endedAt: number },
): Captured {
  const { time = Number.NaN, snapshots, method, pauseMs = Number.NaN } = (result ?? {}) as Partial<Captured>;
  const isId = (id: unknown): boolean => typeof id === "string" && /^[0-9a-f]{8,64}$/.test(id);
  const hasIds = Array.isArray(snapshots) && snapshots.length === count && snapshots.every(isId);
  if (!hasIds || !method || !methods.includes(method) || !Number.isFinite(time) || !Number.isFinite(pauseMs))
    throw unavailable("its host sent a malformed result; upgrade all hosts to the same release");
  return { time: Math.min(Math.max(Math.floor(time), startedAt), endedAt), snapshots, method, pauseMs };
}
