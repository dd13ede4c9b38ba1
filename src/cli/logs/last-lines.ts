/** The end of a unit's log, for error reports. */
import { journalBehindWarning, journalWaitMs } from "../../apps/monitoring/logs/core/records.ts";
import type { ApiClient } from "../client.ts";
import { printableLogText, readLogs } from "./read.ts";

const timeoutMs = journalWaitMs + 10_000;

/** The last lines that can be printed as they are, oldest first. Empty if the log cannot be read. Never rejects. */
export async function lastLogLines(client: ApiClient, unit: string, count = 20): Promise<string[]> {
  const lines: string[] = [];
  let isBehind = false;
  try {
    const query = { lines: count, since: 0, follow: false };
    for await (const records of readLogs(client, unit, query, AbortSignal.timeout(timeoutMs)))
      for (const record of records) {
        if ("text" in record) lines.push(printableLogText(record.text));
        else isBehind ||= record.warning.endsWith(journalBehindWarning);
      }
  } catch {
    // The caller is already reporting a more important error.
  }
  return isBehind ? [...lines, `[${journalBehindWarning}; see agent logs ${unit}]`] : lines;
}
