/** Searches a period of the logs. Each host filters its own, and reads on only as fast as the client does. */
import { AgentError } from "../../../../base/errors.ts";
import type { AgentHost } from "../../../../host/agent-client.ts";
import { type HostRecord, type LogLine, type LogQuery, type LogRecord, matcherOf } from "../core/records.ts";
import { Tail } from "../core/tail.ts";
import { covers } from "../core/target.ts";
import { mergeByTime } from "./by-time.ts";
import { backlogCutWarning } from "./host-logs.ts";
import type { MergeModules, MergeRequest } from "./merge.ts";
import type { OpenLogReader } from "./ports.ts";

export interface SearchModules extends Pick<MergeModules, "hosts"> {
  /** Rejects with AgentError. */
  readonly recordsOf: (host: AgentHost) => AsyncIterable<readonly HostRecord[]>;
}

/** Of one host. The lines that it did send may still be of use. */
const warningsMax = 10;

/** Errors become warnings. */
export async function* searchHost(
  { target, query, signal }: MergeRequest,
  openReader: OpenLogReader | null,
): AsyncGenerator<readonly HostRecord[]> {
  const reader = openReader?.(target, query.since, query.system === true);
  try {
    if (reader) yield* selected(reader.search(query, signal), query);
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof AgentError)) throw error;
    yield [{ warning: error.message }];
  }
  yield [{ caughtUp: true }];
}

export async function* searchCluster(
  { target, query }: MergeRequest,
  { hosts, recordsOf }: SearchModules,
): AsyncGenerator<readonly LogRecord[]> {
  const known = await hosts();
  const warnings = known.problem === null ? [] : [{ warning: known.problem }];
  async function* linesOf(host: AgentHost): AsyncGenerator<(LogLine & { host: string })[]> {
    let [warned, isComplete] = [0, false];
    try {
      for await (const records of recordsOf(host)) {
        const lines = [];
        for (const record of records)
          if ("caughtUp" in record) isComplete = true;
          else if ("text" in record) lines.push({ ...record, host: host.name });
          else if (warned++ < warningsMax) warnings.push({ warning: `${host.name}: ${record.warning}` });
        yield lines.filter(({ unit }) => covers(target, unit));
      }
      if (!isComplete) warnings.push({ warning: `no logs from ${host.name}: it closed the connection` });
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      warnings.push({ warning: `no logs from ${host.name}: ${error.message}` });
    }
  }
  for await (const records of selected(mergeByTime(known.hosts.map(linesOf)), query))
    yield [...warnings.splice(0), ...records];
  yield warnings;
}

/** All lines that match, or at the end the last `lines` of them. */
async function* selected<Line extends LogLine>(
  log: AsyncIterable<readonly Line[]>,
  query: LogQuery,
): AsyncGenerator<readonly (Line | { warning: string })[]> {
  const matches = matcherOf(query);
  const tail = new Tail<Line>(query.lines);
  for await (const batch of log) {
    const lines = batch.filter(matches);
    if (query.all) yield lines;
    else for (const line of lines) tail.add(line);
  }
  const last = tail.lines();
  yield tail.isCut ? [{ warning: backlogCutWarning }, ...last] : last;
}
