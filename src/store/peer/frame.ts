/**
 * Frames on a connection between members: u32 length of what follows, u8 type, body. The splitter turns the chunks of a
 * socket into frames; it copies only frames that span chunks.
 */
import { asBuffer } from "../../base/bytes.ts";
import { ByteReader, ByteReaderError } from "../storage/codec/byte-reader.ts";
import { ByteWriter } from "../storage/codec/byte-writer.ts";
import { PeerCodecError } from "./errors.ts";

/** The numbers are the format (docs/internals/format-peer.md). */
export const frameTypes = {
  hello: 1,
  welcome: 2,
  refused: 3,
  ping: 4,
  message: 5,
  call: 6,
  result: 7,
  failure: 8,
  end: 11,
  done: 12,
  offer: 13,
  resume: 14,
  piece: 15,
  progress: 16,
  streamOffer: 17,
} as const;
export type FrameType = (typeof frameTypes)[keyof typeof frameTypes];

/** Nothing that members send is larger; a longer one closes the connection. */
export const frameBytesMax: number = 256 * 1024 * 1024;
const headBytes = 5;

export interface Frame {
  readonly type: number;
  readonly body: Buffer;
}

/** One frame; `bytes` is the expected size of the body. */
export function encodeFrame(type: FrameType, bytes = 0, writeBody?: (writer: ByteWriter) => void): Buffer {
  const writer = new ByteWriter(headBytes + bytes).u32(0).u8(type);
  writeBody?.(writer);
  writer.patchU32(0, writer.length - 4);
  return writer.view();
}

/** Reads a frame's body with `read`; damage becomes PeerCodecError. */
export function decodeBody<Value>(body: Uint8Array, read: (reader: ByteReader) => Value): Value {
  try {
    const reader = new ByteReader(body);
    const value = read(reader);
    reader.end();
    return value;
  } catch (error) {
    if (error instanceof ByteReaderError) throw new PeerCodecError(error.message);
    throw error;
  }
}

export class FrameSplitter {
  /** Frames longer than this are refused; small until the other side has said who it is. */
  bytesMax: number;
  private parts: Buffer[] = [];
  private have = 0;
  private need = headBytes;

  constructor(bytesMax: number = frameBytesMax) {
    this.bytesMax = bytesMax;
  }

  /** The frames that `chunk` completes. Throws PeerCodecError for a length that no frame may have. */
  *push(chunk: Uint8Array): Generator<Frame> {
    this.parts.push(asBuffer(chunk));
    this.have += chunk.length;
    if (this.have < this.need) return;
    const bytes = this.parts.length === 1 ? this.parts[0]! : Buffer.concat(this.parts);
    let at = 0;
    let need = this.needed(bytes, at);
    while (bytes.length - at >= need) {
      yield { type: bytes[at + 4]!, body: bytes.subarray(at + headBytes, at + need) };
      at += need;
      need = this.needed(bytes, at);
    }
    this.have = bytes.length - at;
    this.parts = this.have === 0 ? [] : [bytes.subarray(at)];
    this.need = need;
  }

  /** Size of the frame at `at`, or of a head while that is not whole. */
  private needed(bytes: Buffer, at: number): number {
    if (bytes.length - at < headBytes) return headBytes;
    const length = bytes.readUInt32LE(at);
    if (length === 0 || length > this.bytesMax) throw new PeerCodecError(`invalid frame length ${length}`);
    return 4 + length;
  }
}
