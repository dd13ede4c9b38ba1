/** The log stream of this host. */
import { AgentError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import {
  type HostRecord,
  journalBehindWarning,
  type LogQuery,
  logLimits,
  matcherOf,
} from "../core/records.ts";
import { covers, type LogTarget } from "../core/target.ts";
import type { Emit, OpenLogReader, ReadLimits } from "./ports.ts";

export interface HostLogsModules {
  /** Null on a host that runs no units. */
  readonly openReader: OpenLogReader | null;
  readonly loadedUnits: () => readonly string[];
  readonly clock: Clock;
}

const batchMs = 500;
const batchLimits = { lines: 2000, bytes: 1024 * 1024 } as const;

export const backlogCutWarning: string = `older lines were left out, because a request returns at most ${logLimits.backlogBytes >> 20} MiB`;

/** Reads the next batch only after the previous one was sent, so a slow client costs no memory. Errors become warnings. */
export async function streamHostLogs(
  {
    target,
    query,
    signal,
  }: { readonly target: LogTarget; readonly query: LogQuery; readonly signal: AbortSignal },
  emit: Emit<HostRecord>,
  { openReader, loadedUnits, clock }: HostLogsModules,
): Promise<void> {
  const reader = openReader?.(target, query.since, query.system === true);
  let lastProblem = "";
  const sendBatch = async (limits: ReadLimits, isBacklog: boolean): Promise<void> => {
    try {
      const { lines = [], isCut = false, isBehind } = (await reader?.read(limits)) ?? {};
      if (isCut && !isBacklog)
        await emit({ warning: "lines were skipped, because they are written faster than they can be sent" });
      else if (isCut && lines.length < limits.lines) await emit({ warning: backlogCutWarning });
      for (const line of query.grep ? lines.filter(matcherOf(query)) : lines) await emit(line);
      if (isBehind) await emit({ warning: journalBehindWarning });
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      if (error.message !== lastProblem) await emit({ warning: error.message });
      lastProblem = error.message;
    }
  };
  await sendBatch({ lines: query.lines, bytes: logLimits.backlogBytes, waits: !query.follow }, true);
  await emit({ caughtUp: true });
  while (query.follow) {
    await sleep(clock, batchMs);
    if (signal.aborted) return;
    const units = "unit" in target ? [target.unit] : loadedUnits().filter((unit) => covers(target, unit));
    await sendBatch({ ...batchLimits, follows: { units, signal } }, false);
  }
}
