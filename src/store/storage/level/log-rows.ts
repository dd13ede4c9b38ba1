/**
 * What the batches in leveldb's write logs did to rows.
 *
 *     batch: u64 sequence of its first row | u32 rows | row ...      row: u8 1 = put, 0 = deletion | key | value, of a put
 */
import type { PackedRows, RowPacker } from "./packed-rows.ts";
import { VarintReader } from "./varint-reader.ts";

export const batchHeadBytes = 12;

interface LoggedRow {
  readonly key: Buffer;
  readonly sequence: number;
  readonly row: Buffer | null;
}

/** By key, each key once, as the last batch left it; null if a batch is of another kind than leveldb writes today. */
export function packBatches(batches: readonly Buffer[], packer: RowPacker): PackedRows | null {
  const rows: LoggedRow[] = [];
  for (const batch of batches) {
    let sequence = Number(batch.readBigUInt64LE(0));
    const reader = new VarintReader(batch, batchHeadBytes);
    while (!reader.done) {
      const kind = batch[reader.at++]!;
      const key = reader.bytes();
      const row = kind === 1 ? reader.bytes() : null;
      if (kind > 1 || key === null || (kind === 1 && row === null)) return null;
      rows.push({ key, sequence, row });
      sequence += 1;
    }
  }
  rows.sort((left, right) => Buffer.compare(left.key, right.key) || right.sequence - left.sequence);
  for (const [i, { key, sequence, row }] of rows.entries()) {
    if (i === 0 || !key.equals(rows[i - 1]!.key)) packer.add(key, sequence, row);
  }
  return packer.take();
}
