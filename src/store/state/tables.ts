/**
 * The row keys of the store: one table byte, then the key inside the table, so that one ordered set of rows holds all of
 * it and loads in a useful order (what the store is at, who is in it, leases, then history). Described byte by byte in
 * store/state/DESIGN.md. Bytes 0x00 and 0xff belong to the storage layer; rows of tables not listed here are refused at load.
 */
import { countBE, setCountBE } from "../../base/bytes.ts";

/** The tables. A number, once used in a released version, is never given to something else. */
export const Table = {
  meta: 0x01,
  member: 0x02,
  lease: 0x03,
  alarm: 0x04,
  auth: 0x05,
  authUser: 0x06,
  authRole: 0x07,
  removedMember: 0x08,
  v2: 0x09,
  v2Directory: 0x0a,
  revision: 0x10,
} as const;

/** Length of a row key of the revision table: table byte, main, sub. */
export const revisionKeyBytes = 17;

/** Where one change is: main revision, and its place among the changes of that revision. */
export interface Position {
  readonly main: number;
  readonly sub: number;
}

/** Big-endian, so that rows are in the order of history. Counters stay below 2^53 (base/ids.ts). Overwrites `key` if given. */
export function revisionKey(
  main: number,
  sub: number,
  key: Buffer = Buffer.allocUnsafe(revisionKeyBytes),
): Buffer {
  key[0] = Table.revision;
  setCountBE(key, 1, main);
  setCountBE(key, 9, sub);
  return key;
}

/** The inverse of `revisionKey`. */
export function revisionOf(key: Uint8Array): Position {
  if (key.length !== revisionKeyBytes) throw new RangeError("invalid revision key");
  return { main: countBE(key, 1), sub: countBE(key, 9) };
}

/** Row key of a table whose keys are 64-bit ids (members, leases). */
export function idKey(table: number, id: bigint): Buffer {
  const key = Buffer.allocUnsafe(9);
  key[0] = table;
  key.writeBigUInt64BE(BigInt.asUintN(64, id), 1);
  return key;
}

export function rowKey(table: number, key: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([table]), key]);
}

/** Row key of the meta table. */
export function metaKey(name: string): Buffer {
  return rowKey(Table.meta, Buffer.from(name, "latin1"));
}
