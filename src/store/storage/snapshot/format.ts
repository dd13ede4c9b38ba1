/**
 * A snapshot file: whose state it is and at which entry, the rows as a stream (store/storage/level/stream-format.ts), and a trailer
 * that only a whole file has. docs/internals/format-snapshot.md describes it byte by byte.
 *
 *     "ARGOSNAP" | u32 version | u32 body length | body | u32 checksum of all before      the head
 *     body: id cluster, id maker, u64 index, u64 term, configuration
 *     the stream
 *     u64 bytes of the file | u32 checksum of head and stream | "ARGOSEND"                the trailer
 */

import { ClusterId, MemberId } from "../../../base/ids.ts";
import { crc32c } from "../../../host/crc32c.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { ByteReader, ByteReaderError } from "../codec/byte-reader.ts";
import { ByteWriter } from "../codec/byte-writer.ts";
import { readSnapshotMeta, writeSnapshotMeta } from "../codec/raft-values.ts";
import { damagedFile, SnapshotFileError } from "./errors.ts";

const magic = Buffer.from("ARGOSNAP", "latin1");
const endMagic = Buffer.from("ARGOSEND", "latin1");
const version = 1;
/** Magic, version and length: what tells how long the head is. */
const headStartBytes = 16;
/** A configuration of thousands of members fits; a damaged length does not make us read gigabytes. */
const headBodyBytesMax = 64 * 1024;
export const headBytesMax: number = headStartBytes + headBodyBytesMax + 4;
export const trailerBytes = 20;

/** Whose state a file holds, and at which entry. */
export interface SnapshotHead {
  readonly clusterId: ClusterId;
  /** Who made the file; others may have received it. */
  readonly maker: MemberId;
  readonly meta: SnapshotMeta;
}

export function encodeHead(head: SnapshotHead): Buffer {
  const body = new ByteWriter().id(head.clusterId).id(head.maker);
  writeSnapshotMeta(body, head.meta);
  const writer = new ByteWriter(body.length + 32).raw(magic).u32(version).bytes(body.view());
  return writer.u32(crc32c(0, writer.view())).view();
}

/** How long the head at the start of `bytes` says it is, or null if that is not there yet. At most `headBytesMax`. */
export function headLength(bytes: Buffer): number | null {
  return bytes.length < headStartBytes
    ? null
    : Math.min(headStartBytes + bytes.readUInt32LE(12) + 4, headBytesMax);
}

/** Reads the head at the start of `bytes`, which may go on behind it. Throws SnapshotFileError. */
export function decodeHead(path: string, bytes: Buffer): SnapshotHead & { readonly headBytes: number } {
  if (bytes.length < headStartBytes || !bytes.subarray(0, 8).equals(magic)) {
    throw damagedFile(path, "invalid snapshot header");
  }
  const bodyBytes = bytes.readUInt32LE(12);
  const headBytes = headStartBytes + bodyBytes + 4;
  if (bodyBytes > headBodyBytesMax || bytes.length < headBytes) throw damagedFile(path, "truncated header");
  const checksum = crc32c(0, bytes.subarray(0, headBytes - 4));
  if (checksum !== bytes.readUInt32LE(headBytes - 4)) {
    throw damagedFile(path, "header checksum mismatch");
  }
  const found = bytes.readUInt32LE(8);
  if (found !== version) {
    throw new SnapshotFileError(
      `${path} has format version ${found}, but this release supports version ${version}; use a newer release`,
      { code: "snapshot-file.version", path, version: found },
    );
  }
  try {
    const reader = new ByteReader(bytes.subarray(headStartBytes, headBytes - 4));
    const clusterId = ClusterId(reader.id());
    const maker = MemberId(reader.id());
    const meta = readSnapshotMeta(reader);
    reader.end();
    return { clusterId, maker, meta, headBytes };
  } catch (error) {
    if (error instanceof ByteReaderError) throw damagedFile(path, error.message);
    throw error;
  }
}

/** What the last bytes of a whole file say. */
export interface SnapshotTrailer {
  /** Of the file, this trailer included. */
  readonly bytes: number;
  /** CRC-32C of everything before the trailer. */
  readonly checksum: number;
}

export function encodeTrailer(trailer: SnapshotTrailer): Buffer {
  return new ByteWriter(trailerBytes).u64(trailer.bytes).u32(trailer.checksum).raw(endMagic).view();
}

/** Throws SnapshotFileError unless `bytes` are the trailer of a file of `size` bytes. */
export function decodeTrailer(path: string, bytes: Buffer, size: number): SnapshotTrailer {
  if (bytes.length !== trailerBytes || !bytes.subarray(12).equals(endMagic)) {
    throw damagedFile(path, "invalid snapshot trailer");
  }
  const said = Number(bytes.readBigUInt64LE(0));
  if (said !== size) throw damagedFile(path, `size is ${size} bytes, expected ${said}`);
  return { bytes: said, checksum: bytes.readUInt32LE(8) };
}
