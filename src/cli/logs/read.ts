import { LineSplitter, type LogQuery, type LogRecord } from "../../apps/monitoring/logs/core/records.ts";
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
    for await (const chunk of response.setEncoding("utf8")) {
      clearTimeout(timer);
      yield splitter.push(chunk).map((line): LogRecord => JSON.parse(line));
      timer = watchSilence();
    }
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
