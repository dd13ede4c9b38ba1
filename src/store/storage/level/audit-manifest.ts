/**
 * Which files a leveldb database consists of, by its MANIFEST: edits, one a record, of which each adds and removes tables and
 * may move on the write log. What leveldb does not notice by itself is a write log that is gone.
 */
import { VarintReader } from "./varint-reader.ts";

export interface Manifest {
  /** Bytes of each table, by file number. */
  readonly tables: ReadonlyMap<number, number>;
  /** The write log that is needed first; 0 in a database that was never open. */
  readonly logNumber: number;
}

/** What the edits add up to, or what is wrong. */
export function readManifest(edits: readonly Buffer[]): Manifest | string {
  const tables = new Map<number, number>();
  let logNumber = -1;
  for (const edit of edits) {
    const reader = new VarintReader(edit);
    while (!reader.done) {
      const problem = takeField(reader, tables, (number) => {
        logNumber = number;
      });
      if (problem !== null) return problem;
    }
  }
  // leveldb, too, takes a manifest without that for damaged.
  return logNumber < 0 ? "missing log number" : { tables, logNumber };
}

function takeField(
  reader: VarintReader,
  tables: Map<number, number>,
  setLog: (number: number) => void,
): string | null {
  switch (reader.number()) {
    case 1: // comparator
      return reader.bytes() === null ? "truncated name" : null;
    case 2: {
      const number = reader.number();
      setLog(number);
      return Number.isNaN(number) ? "truncated number" : null;
    }
    case 3: // next file number
    case 4: // last sequence
    case 9: // previous log, not used any more
      return Number.isNaN(reader.number()) ? "truncated number" : null;
    case 5: // where the next compaction of a level begins
      return Number.isNaN(reader.number()) || reader.bytes() === null ? "truncated key" : null;
    case 6: {
      const level = reader.number();
      const number = reader.number();
      tables.delete(number);
      return Number.isNaN(level + number) ? "truncated deleted-file entry" : null;
    }
    case 7: {
      const level = reader.number();
      const number = reader.number();
      const bytes = reader.number();
      tables.set(number, bytes);
      const keys = [reader.bytes(), reader.bytes()];
      return Number.isNaN(level + number + bytes) || keys.includes(null) ? "truncated new-file entry" : null;
    }
    default:
      return "unknown field";
  }
}
