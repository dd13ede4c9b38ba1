/** Builders for the tests of the rows on disk. */

import fs from "node:fs";
import { Index, MemberId, Term } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import type { SnapshotMeta } from "../../../../../src/store/raft/entry.ts";
import { StoredKeyValue } from "../../../../../src/store/state/mvcc/record.ts";
import type { RowRun, StoreWrite } from "../../../../../src/store/state/storage.ts";
import { revisionKey } from "../../../../../src/store/state/tables.ts";
import { LevelStorage } from "../../../../../src/store/storage/level/level-storage.ts";

export function openLevel(path: string, pendingBytesMax?: number): Promise<LevelStorage> {
  return LevelStorage.open(pendingBytesMax === undefined ? { path } : { path, pendingBytesMax }, {
    logger: silent,
  });
}

export const key = (name: string): Buffer => Buffer.from(`\x10${name}`, "latin1");
export const put = (name: string, value: string): StoreWrite => ({
  type: "put",
  key: key(name),
  value: Buffer.from(value),
});
export const del = (name: string): StoreWrite => ({ type: "del", key: key(name) });

/** A run of the changes of one revision. */
export function run(main: number, values: readonly string[]): RowRun {
  const { length } = values;
  return {
    type: "run",
    length,
    bytes: length,
    main: () => main,
    sub: (at) => at,
    value: (at) => Buffer.from(values[at]!),
  };
}

/** The name of a row of a run. */
export const rowOf = (main: number, sub: number): string => revisionKey(main, sub).toString("latin1", 1);

export function read(storage: LevelStorage, name: string): string | undefined {
  const value = storage.get(key(name));
  return value && Buffer.from(value).toString();
}

/** All rows as `name=value`. */
export async function dump(storage: LevelStorage): Promise<string[]> {
  const rows: string[] = [];
  for await (const slice of storage.rows()) {
    for (const [name, value] of slice) rows.push(`${Buffer.from(name).subarray(1)}=${Buffer.from(value)}`);
  }
  return rows;
}

export function meta(index: number): SnapshotMeta {
  return {
    index: Index(index),
    term: Term(2),
    configuration: { voters: [MemberId(1n), MemberId(2n)], votersOutgoing: [], learners: [MemberId(3n)] },
  };
}

export async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) parts.push(chunk);
  return Buffer.concat(parts);
}

/** `bytes` in pieces of `size`. */
export async function* pieces(bytes: Buffer, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

/** A row of the revision table whose value is `bytes` times `fill`. */
export function change(bytes: number, fill = 1): Buffer {
  const fields = { key: Buffer.from("k"), mod_revision: 1, value: Buffer.alloc(bytes, fill), last: true };
  return Buffer.from(StoredKeyValue.encode(StoredKeyValue.create(fields)));
}

export function valueFiles(path: string): string[] {
  return fs
    .readdirSync(path)
    .filter((name) => name.endsWith(".values"))
    .sort();
}
