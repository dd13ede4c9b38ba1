/** A second processor for the audit of a large database: nothing else runs at a start, and summing up a gigabyte takes a second. */
import { startThread } from "../../../host/thread/start-thread.ts";
import { type AuditedTables, auditTables, type TableFile, type TablesToAudit } from "./audit-tables.ts";

/** Tables of fewer bytes are summed up before a thread has started. */
const threadBytesMin = 64 * 1024 * 1024;
/** Megabytes of heap; the tables are outside of it. */
const heapMegabytesMax = 32;

export interface AuditOptions {
  /** Whether somebody wants the rows, too. */
  readonly withRows?: boolean;
  /** Called if another thread has begun: what this one has to do before it helps. Must not reject. */
  readonly meanwhile?: () => Promise<void>;
}

/** The first damage that is found, or the rows of all tables, in no order. */
export async function auditAllTables(
  tables: readonly TableFile[],
  { withRows, meanwhile }: AuditOptions,
): Promise<AuditedTables> {
  const toAudit = (): TablesToAudit => ({
    ...{ tables, withRows: withRows === true },
    taken: new Int32Array(new SharedArrayBuffer(4)),
  });
  const shared = toAudit();
  const bytes = tables.reduce((sum, table) => sum + table.bytes, 0);
  if (bytes < threadBytesMin) return auditTables(shared);
  const helped = auditInThread(shared);
  await meanwhile?.();
  const own = await auditTables(shared);
  const other = await helped;
  if (own.damage !== null) return own;
  // What a thread had taken that did not end well, nobody has looked at.
  if (other === "lost") return auditTables(toAudit());
  return { damage: other.damage, rows: [...own.rows, ...other.rows] };
}

/** `auditTables` in a thread of its own. "lost" if that ended without a word, or if the system gives no thread. */
export function auditInThread(workerData: TablesToAudit): Promise<AuditedTables | "lost"> {
  const file = new URL("./worker.ts", import.meta.url);
  return new Promise<AuditedTables | "lost">((resolve) => {
    const worker = startThread({ name: "audit", file, folder: "level", heapMegabytesMax, workerData });
    worker.on("message", resolve);
    worker.on("error", () => resolve("lost"));
    worker.on("exit", () => resolve("lost"));
  }).catch(() => "lost");
}
