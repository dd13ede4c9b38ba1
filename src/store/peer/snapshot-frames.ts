/** The frames of a connection that carries a snapshot file (docs/internals/format-peer.md). */
import { crc32c } from "../../host/crc32c.ts";
import { readSnapshotMeta, writeSnapshotMeta } from "../storage/codec/raft-values.ts";
import { PeerCodecError } from "./errors.ts";
import { decodeBody, encodeFrame, frameTypes } from "./frame.ts";
import type { SnapshotOffer } from "./snapshot-offer.ts";

export function encodeOffer({ meta, bytes, checksum }: SnapshotOffer): Buffer {
  return encodeFrame(checksum === null ? frameTypes.streamOffer : frameTypes.offer, 128, (writer) => {
    writer.u64(bytes);
    if (checksum !== null) writer.u32(checksum);
    writeSnapshotMeta(writer, meta);
  });
}

/** Throws PeerCodecError, as all decoders here. */
export function decodeOffer(body: Uint8Array, isStream = false): SnapshotOffer {
  return decodeBody(body, (reader) => {
    const bytes = reader.u64();
    const checksum = isStream ? null : reader.u32();
    return { bytes, checksum, meta: readSnapshotMeta(reader) };
  });
}

export function encodeResume(offset: number): Buffer {
  return encodeFrame(frameTypes.resume, 8, (writer) => writer.u64(offset));
}

/** The byte from which the receiver wants a file of `bytes`. */
export function decodeResume(body: Uint8Array, bytes: number): number {
  const offset = decodeBody(body, (reader) => reader.u64());
  if (offset > bytes)
    throw new PeerCodecError(`resume offset ${offset} exceeds the snapshot size of ${bytes} bytes`);
  return offset;
}

/** `piece` as it stands in the file at `offset`. A stream has checksums of its own. */
export function encodePiece(offset: number, piece: Uint8Array, isStream = false): Buffer {
  return encodeFrame(frameTypes.piece, piece.length + 12, (writer) =>
    writer
      .u64(offset)
      .u32(isStream ? 0 : crc32c(0, piece))
      .raw(piece),
  );
}

/** The bytes of the piece that must follow at `offset`. */
export function decodePiece(body: Uint8Array, offset: number, isStream = false): Buffer {
  return decodeBody(body, (reader) => {
    const at = reader.u64();
    const checksum = reader.u32();
    const piece = reader.rest();
    if (at !== offset) reader.fail(`chunk has offset ${at}, expected ${offset}`);
    if (piece.length === 0) reader.fail("empty chunk");
    if (!isStream && crc32c(0, piece) !== checksum) reader.fail("chunk checksum mismatch");
    return piece;
  });
}
