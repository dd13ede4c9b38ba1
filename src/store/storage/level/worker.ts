/** The thread that helps with an audit (audit-thread.ts): looks at its share of the tables, says what it found, and ends. */
import { parentPort, workerData } from "node:worker_threads";
import { auditTables, type TablesToAudit } from "./audit-tables.ts";

void auditTables(workerData as TablesToAudit).then((found) => {
  const memory = found.rows.flatMap((rows) =>
    rows === null ? [] : [rows.bytes.buffer, rows.ends.buffer, rows.marks.buffer],
  );
  parentPort!.postMessage(found, memory);
});
