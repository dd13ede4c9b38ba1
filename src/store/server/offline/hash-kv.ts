/** HashKV (etcd.md 4.7) of a store that nobody runs: of a member's data directory, or of a snapshot file. */
import { Index } from "../../../base/ids.ts";
import { restoredRows } from "../../state/etcd-file/restored-rows.ts";
import type { KvDigest } from "../../state/hash-kv.ts";
import { Store } from "../../state/store.ts";
import { hashKvOf } from "../maintenance/hash-kv.ts";
import { meant, type SnapshotFile } from "../restore/snapshot-file.ts";

type Row = readonly [key: Uint8Array, value: Uint8Array];

/** All rows in key order, in slices; read twice. */
export interface StoredRows {
  rows(): AsyncIterable<readonly Row[]>;
}

/** Revision 0 is the newest. Only the index of the keys is kept in memory. Throws KvError for a revision that is not there. */
export async function hashStored(storage: StoredRows, revision: number): Promise<KvDigest> {
  const store = new Store({}, { records: { get: () => undefined } });
  for await (const rows of storage.rows()) store.load(rows);
  store.loaded(Index(0));
  return hashKvOf(store, () => storage)(revision);
}

const sliceRows = 512;

/** What of a snapshot file counts for the hash: what was compacted, and history as it is there. */
export function historyOf(file: SnapshotFile): StoredRows {
  const of = (bucket: string): Iterable<Row> =>
    restoredRows((name) => (name === bucket ? file.entries(name) : []), { revisions: 0 });
  async function* rows(): AsyncGenerator<Row[]> {
    let slice: Row[] = [];
    try {
      // History apart from `meta`: so its rows keep their numbers, which the hash covers.
      for (const bucket of ["meta", "key"]) {
        for (const row of of(bucket)) {
          slice.push(row);
          if (slice.length < sliceRows) continue;
          yield slice;
          slice = [];
        }
      }
    } catch (error) {
      throw meant(file.path, error);
    }
    if (slice.length > 0) yield slice;
  }
  return { rows };
}
