import type { LogLine, LogQuery } from "../core/records.ts";
import type { LogTarget } from "../core/target.ts";

export interface LogBatch {
  /** Oldest first. */
  readonly lines: readonly LogLine[];
  /** Older lines were left out because of `bytes` or the line limit. */
  readonly isCut: boolean;
  /** Newer lines may still be queued, although the reader has waited for them. */
  readonly isBehind?: true;
}

export interface ReadLimits {
  readonly lines: number;
  readonly bytes: number;
  /** Waits a while for lines that a program has written and the log does not have yet. */
  readonly waits?: boolean;
  /** More reads follow until the signal aborts. `units` are the target's units that this host has loaded. */
  readonly follows?: { readonly units: readonly string[]; readonly signal: AbortSignal };
}

/** A position in the logs of one host. */
export interface LogReader {
  /** The newest lines written since the previous call, from at most about `bytes` of log. Rejects with AgentError. */
  read(limits: ReadLimits): Promise<LogBatch>;
  /** All lines from `since` on, oldest first. It may leave out those that the query does not match. Rejects with AgentError. */
  search(query: LogQuery, signal: AbortSignal): AsyncIterable<readonly LogLine[]>;
}

export type OpenLogReader = (target: LogTarget, since: number, system: boolean) => LogReader;

/** Resolves when the receiver is ready for more. */
export type Emit<Record> = (record: Record) => Promise<void>;
