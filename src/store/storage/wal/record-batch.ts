/** Encodes the records of one write into one reused buffer, continuing the chain of checksums. */
import { Entries } from "../../raft/entries.ts";
import { ByteWriter } from "../codec/byte-writer.ts";
import { writeEntry } from "../codec/raft-values.ts";
import { beginRecord, endRecord, type RecordPlace, recordTypes } from "./record.ts";
import { recordTypeOf, type StateRecord, writeBody } from "./record-body.ts";

/** The log splits a batch into writes of this size. Only a single larger entry exceeds it. */
export const writeBytesMax: number = 2 * 1024 * 1024;
const smallBufferBytes = 64 * 1024;

export class RecordBatch {
  private writer = new ByteWriter(smallBufferBytes);
  private checksum: number;

  constructor(checksum: number) {
    this.checksum = checksum;
  }

  /** Makes room for a write of `bytes`, so that encoding copies nothing twice. A large buffer is kept while writes are large. */
  prepare(bytes: number, writesAreSmall: boolean): void {
    const usual = writesAreSmall && bytes <= smallBufferBytes ? smallBufferBytes : writeBytesMax;
    const capacity = Math.max(usual, bytes);
    if (this.writer.capacity !== capacity) this.writer = new ByteWriter(capacity);
  }

  /**
   * The bytes of `records` and then `entries` as one write at `place`. Valid until the next call. The chain goes on from here, so every
   * result has to be written, in order.
   */
  encode(records: readonly StateRecord[], place: RecordPlace, entries: Entries = Entries.none): Buffer {
    const writer = this.writer;
    writer.reset();
    const { sequence, offset } = place;
    const at = { sequence, offset };
    for (let i = 0; i < records.length; i++) {
      const start = beginRecord(writer, recordTypeOf(records[i]!), writer.length === 0, this.checksum);
      writeBody(writer, records[i]!);
      at.offset = offset + start;
      this.checksum = endRecord(writer, start, at);
    }
    for (const entry = entries.cursor(); entry.next(); ) {
      const start = beginRecord(writer, recordTypes.entry, writer.length === 0, this.checksum);
      writeEntry(writer, entry);
      at.offset = offset + start;
      this.checksum = endRecord(writer, start, at);
    }
    return writer.view();
  }
}
