/**
 * Whether the files of a leveldb database are what leveldb wrote. The `level` package offers no switch for leveldb's own
 * checks (verify_checksums, paranoid_checks): a damaged table is served as it is, a damaged write log loses rows without a
 * word. So a start reads all of it once, before level does: about a second for a gigabyte. It takes the rows along, so that nobody
 * has to read them again.
 *
 * Passed over as not damaged: a torn end of the newest write log. Rows were lost with it that had been synced or had not; either
 * way the applied index is the one of the rows that are left, and the member's own log has the rest.
 */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import { auditLog } from "./audit-log.ts";
import { type Manifest, readManifest } from "./audit-manifest.ts";
import { type AuditOptions, auditAllTables } from "./audit-thread.ts";
import { LevelError } from "./errors.ts";
import { batchHeadBytes, packBatches } from "./log-rows.ts";
import { type PackedRows, RowPacker } from "./packed-rows.ts";
import { fileNumber } from "./values/format.ts";

export interface AuditedDatabase {
  readonly bytes: number;
  /** What its tables and write logs hold (merged-rows.ts), if it was asked for and is all there; else level has to be read. */
  readonly rows: readonly PackedRows[] | null;
}

/** Reads the database in `path` without changing it; one that does not exist is whole. Throws LevelError `level.damaged`. */
export async function auditDatabase(path: string, options: AuditOptions = {}): Promise<AuditedDatabase> {
  const names = await namesIn(path);
  // leveldb makes its lock and its notes first, CURRENT last: without more than these nothing was ever stored.
  if (names.every((name) => name === "LOCK" || name.startsWith("LOG"))) return { bytes: 0, rows: null };
  if (!names.includes("CURRENT")) {
    if (!names.some((name) => (numberOf(name, "ldb") ?? fileNumber(name)) !== null))
      return { bytes: 0, rows: null };
    throw damaged(join(path, "CURRENT"), 0, "the file is missing");
  }
  const manifest = await readManifestOf(path);
  const tables = await checkTables(path, { names, sizes: manifest.tables }, options);
  const logs = names
    .map((name) => numberOf(name, "log"))
    .filter((number) => number !== null)
    .filter((number) => number >= manifest.logNumber)
    .sort((left, right) => left - right);
  if (manifest.logNumber > 0 && logs[0] !== manifest.logNumber) {
    throw damaged(join(path, `${padded(manifest.logNumber)}.log`), 0, "the file is missing");
  }
  const { bytes, batches } = await checkLogs(path, logs);
  const rows = [...tables.rows, options.withRows ? packBatches(batches, new RowPacker()) : null];
  return { bytes: tables.bytes + bytes, rows: rows.every((each) => each !== null) ? rows : null };
}

async function readManifestOf(path: string): Promise<Manifest> {
  const current = join(path, "CURRENT");
  const name = (await read(current)).toString("latin1");
  if (!/^MANIFEST-\d{1,15}\n$/.test(name)) throw damaged(current, 0, "invalid manifest name");
  const file = join(path, name.trimEnd());
  const bytes = await read(file);
  const { records, end, torn, hole } = auditLog(bytes);
  // leveldb syncs each edit before it builds on it, so no other end than a torn one comes from a crash.
  if (hole || !torn || records.length === 0) throw damaged(file, end, "corrupt record");
  const manifest = readManifest(records);
  if (typeof manifest === "string") throw damaged(file, 0, manifest);
  return manifest;
}

async function checkTables(
  path: string,
  { names, sizes }: { readonly names: readonly string[]; readonly sizes: ReadonlyMap<number, number> },
  options: AuditOptions,
): Promise<{ readonly bytes: number; readonly rows: readonly (PackedRows | null)[] }> {
  const old = new Set(names.filter((name) => name.endsWith(".sst")));
  const tables = Array.from(sizes, ([number, bytes]) => {
    const name = padded(number);
    return { path: join(path, old.has(`${name}.sst`) ? `${name}.sst` : `${name}.ldb`), bytes };
  });
  const { damage, rows } = await auditAllTables(tables, options);
  if (damage !== null) throw damaged(damage.path, damage.offset, damage.problem);
  return { bytes: tables.reduce((sum, { bytes }) => sum + bytes, 0), rows };
}

/** Batches follow one another without a gap, in one log and from one to the next. */
async function checkLogs(
  path: string,
  logs: readonly number[],
): Promise<{ readonly bytes: number; readonly batches: readonly Buffer[] }> {
  const batches: Buffer[] = [];
  let bytes = 0;
  let next: bigint | null = null;
  let torn: LevelError | null = null;
  for (const number of logs) {
    const file = join(path, `${padded(number)}.log`);
    const content = await read(file);
    // An open that fails for lack of space leaves an empty log behind the torn one.
    if (content.length === 0) continue;
    if (torn) throw torn;
    bytes += content.length;
    const { records, end, hole } = auditLog(content);
    if (hole) throw damaged(file, end, "corrupt record");
    if (end < content.length) torn = damaged(file, end, "corrupt record");
    for (const record of records) {
      // A batch begins with the number of its first row and how many rows it has.
      const first: bigint = record.length < batchHeadBytes ? -1n : record.readBigUInt64LE(0);
      if (first < 0n || (next !== null && first !== next)) throw damaged(file, 0, "rows are missing");
      next = first + BigInt(record.readUInt32LE(8));
      batches.push(record);
    }
  }
  return { bytes, batches };
}

async function namesIn(path: string): Promise<string[]> {
  try {
    return await readdir(path);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return [];
    throw damaged(path, 0, unreadable(error), error);
  }
}

async function read(file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (error) {
    throw damaged(file, 0, unreadable(error), error);
  }
}

function unreadable(error: unknown): string {
  return `the file cannot be read (${errnoOf(error)})`;
}

function numberOf(name: string, ending: string): number | null {
  const match = /^(\d{6,15})\.(\w+)$/.exec(name);
  return match?.[2] === ending ? Number(match[1]) : null;
}

function padded(number: number): string {
  return String(number).padStart(6, "0");
}

function damaged(path: string, offset: number, problem: string, cause?: unknown): LevelError {
  return new LevelError(
    `${path} is damaged at byte ${offset}: ${problem}`,
    { code: "level.damaged", path, offset },
    { cause },
  );
}
