/**
 * How raft's values look in bytes, in the write-ahead log and between members alike: entry types, the configuration and
 * snapshot metadata. docs/internals/format-wal.md describes them byte by byte.
 */
import { Index, MemberId, Term } from "../../../base/ids.ts";
import { type EntryCursor, entryTypes } from "../../raft/entries.ts";
import type { Configuration, Entry, SnapshotMeta } from "../../raft/entry.ts";
import type { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";

/** In the write-ahead log: term, index and type. The data is the rest of the record. */
export const entryHeadBytes = 17;

export function writeEntry(writer: ByteWriter, entry: EntryCursor): void {
  writer.u64(entry.term).u64(entry.index).u8(entryTypes.indexOf(entry.type));
  writer.part(entry.buffer, entry.start, entry.end);
}

export function readEntry(reader: ByteReader): Entry {
  const term = Term(reader.u64());
  const index = Index(reader.u64());
  const type = entryTypes[reader.u8()] ?? reader.fail("unknown entry type");
  return { index, term, type, data: reader.rest() };
}

/** index, term, and three lists of member ids: voters, outgoing voters, learners. */
export function writeSnapshotMeta(writer: ByteWriter, meta: SnapshotMeta): void {
  writer.u64(meta.index).u64(meta.term);
  writeConfiguration(writer, meta.configuration);
}

export function readSnapshotMeta(reader: ByteReader): SnapshotMeta {
  const index = Index(reader.u64());
  const term = Term(reader.u64());
  return { index, term, configuration: readConfiguration(reader) };
}

export function writeConfiguration(writer: ByteWriter, configuration: Configuration): void {
  for (const list of [configuration.voters, configuration.votersOutgoing, configuration.learners]) {
    writer.u32(list.length);
    for (const id of list) writer.id(id);
  }
}

export function readConfiguration(reader: ByteReader): Configuration {
  const voters = readIds(reader);
  const votersOutgoing = readIds(reader);
  return { voters, votersOutgoing, learners: readIds(reader) };
}

function readIds(reader: ByteReader): MemberId[] {
  const ids: MemberId[] = [];
  for (let left = reader.count(8); left > 0; left--) ids.push(MemberId(reader.id()));
  return ids;
}
