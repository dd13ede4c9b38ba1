import {
  isSearch,
  LineSplitter,
  type LogQuery,
  type LogRecord,
  logLimits,
  matcherOf,
  searchHeader,
} from "../../apps/logs/core/records.ts";
import { AgentError } from "../../base/errors.ts";
import { printable, withoutColors } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import { failure } from "../errors.ts";

/** The agent sends a heartbeat every 2 s. */
const silenceMs = 15_000;

/** Yields the records of each chunk. Throws AgentError. */
export async function* readLogs(
  client: ApiClient,
  name: string,
  query: LogQuery,
  signal?: AbortSignal,
): AsyncGenerator<LogRecord[]> {
  const response = await client.stream("GET /argosy/v1/logs/:name", { params: { name }, query }, signal);
  const watchSilence = (): NodeJS.Timeout =>
    setTimeout(() => response.destroy(new Error("timeout")), silenceMs);
  let timer = watchSilence();
  try {
    const splitter = new LineSplitter();
    const isFiltered = searchHeader in response.headers;
    const matches = matcherOf(query);
    let count = 0;
    for await (const chunk of response.setEncoding("utf8")) {
      clearTimeout(timer);
      const records: LogRecord[] = splitter.push(chunk).map((line) => JSON.parse(line));
      count += records.length;
      yield isFiltered ? records : records.filter((each) => "warning" in each || matches(each));
      timer = watchSilence();
    }
    if (!isFiltered && isSearch(query) && count >= query.lines)
      yield [{ warning: `the server reads only the last lines, at most ${logLimits.lines}; upgrade it` }];
  } catch (error) {
    throw error instanceof AgentError
      ? error
      : failure(`lost the connection to ${client.endpoint}; run the command again`);
  } finally {
    clearTimeout(timer);
    response.destroy();
  }
}

/** Keeps tabs, which indent stack traces. */
export function printableLogText(text: string): string {
  return withoutColors(text).replace(/\r$/, "").split("\t").map(printable).join("\t");
}
