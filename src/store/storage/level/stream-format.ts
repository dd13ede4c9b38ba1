/**
 * A database as a stream of bytes, for a member that is too far behind (Raft paper 7). Frames of many rows:
 *
 *     u32 body length | u32 checksum | body
 *     body:  'H' u32 version, u64 applied index          first
 *            'R' (u32 key length, u32 value length, key, value) ...
 *            'E' u64 rows                                last; nothing may follow
 *
 * The checksum is CRC-32C of the body continued from the frame before, so frames can be neither altered, dropped nor
 * reordered, and without 'E' with the right count the stream was cut.
 */

import { Index } from "../../../base/ids.ts";
import { crc32c } from "../../../host/crc32c.ts";
import { ByteReader, ByteReaderError } from "../codec/byte-reader.ts";
import { ByteWriter } from "../codec/byte-writer.ts";
import { LevelError } from "./errors.ts";

export type Row = [key: Uint8Array, value: Uint8Array];

const version = 1;
const tag = { head: 0x48, rows: 0x52, end: 0x45 };
/** No row is larger than a request, so no honest frame comes near this. */
const frameBytesMax = 256 * 1024 * 1024;

/** Encodes one stream; call head once, rows as often as needed, end once. */
export class StreamEncoder {
  #checksum = 0;
  #rows = 0;

  head(appliedIndex: Index): Buffer {
    return this.#frame(32, (writer) => writer.u8(tag.head).u32(version).u64(appliedIndex));
  }

  rows(rows: readonly Row[]): Buffer {
    this.#rows += rows.length;
    const bytes = rows.reduce((sum, [key, value]) => sum + 8 + key.length + value.length, 16);
    return this.#frame(bytes, (writer) => {
      writer.u8(tag.rows);
      for (const [key, value] of rows) writer.u32(key.length).u32(value.length).raw(key).raw(value);
    });
  }

  end(): Buffer {
    return this.#frame(32, (writer) => writer.u8(tag.end).u64(this.#rows));
  }

  #frame(bytes: number, writeBody: (writer: ByteWriter) => void): Buffer {
    const writer = new ByteWriter(bytes).u32(0).u32(0);
    writeBody(writer);
    writer.patchU32(0, writer.length - 8);
    this.#checksum = crc32c(this.#checksum, writer.view(8));
    writer.patchU32(4, this.#checksum);
    return writer.view();
  }
}

export type StreamPart = { readonly type: "head"; readonly appliedIndex: Index } | RowsPart;

/** Some rows. They are made when somebody asks for them: who only proves a stream wants to know how many there are. */
class RowsPart {
  readonly type = "rows";
  readonly count: number;
  readonly #body: Buffer;

  /** `body` begins with its tag. Throws ByteReaderError. */
  constructor(body: Buffer) {
    this.#body = body;
    let count = 0;
    for (let at = 1; at < body.length; count++) {
      if (at + 8 > body.length) throw new ByteReaderError("truncated row", at);
      at += 8 + body.readUInt32LE(at) + body.readUInt32LE(at + 4);
      if (at > body.length) throw new ByteReaderError("truncated row", at);
    }
    this.count = count;
  }

  /** Views into what was read. */
  get rows(): Row[] {
    const rows: Row[] = [];
    const body = this.#body;
    for (let at = 1; at < body.length; ) {
      const valueAt = at + 8 + body.readUInt32LE(at);
      const end = valueAt + body.readUInt32LE(at + 4);
      rows.push([body.subarray(at + 8, valueAt), body.subarray(valueAt, end)]);
      at = end;
    }
    return rows;
  }
}

/** Decodes a stream that may be divided anywhere. Throws LevelError `level.stream-damaged`. */
export async function* decodeStream(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<StreamPart> {
  let checksum = 0;
  let rows = 0;
  let state: "start" | "rows" | "ended" = "start";
  for await (const { body, expected } of frames(chunks)) {
    checksum = crc32c(checksum, body);
    if (checksum !== expected) throw damaged("checksum mismatch");
    if (state === "ended") throw damaged("unexpected data after the end marker");
    const part = decodeBody(body);
    if ((part.type === "head") !== (state === "start")) throw damaged("the parts are out of order");
    if (part.type === "end") {
      if (part.rows !== rows) throw damaged(`expected ${part.rows} rows, received ${rows}`);
      state = "ended";
      continue;
    }
    if (part.type === "rows") rows += part.count;
    state = "rows";
    yield part;
  }
  if (state !== "ended") throw damaged("unexpected end of stream");
}

interface Frame {
  readonly body: Buffer;
  readonly expected: number;
}

async function* frames(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Frame> {
  let parts: Uint8Array[] = [];
  let have = 0;
  let need = 8;
  for await (const chunk of chunks) {
    parts.push(chunk);
    have += chunk.length;
    if (have < need) continue;
    let bytes =
      parts.length === 1 ? Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length) : Buffer.concat(parts);
    for (need = needed(bytes); bytes.length >= need; need = needed(bytes)) {
      yield { body: bytes.subarray(8, need), expected: bytes.readUInt32LE(4) };
      bytes = bytes.subarray(need);
    }
    parts = bytes.length === 0 ? [] : [bytes];
    have = bytes.length;
  }
  if (have > 0) throw damaged("truncated frame");
}

/** Bytes of the frame at the start of `bytes`, or of its head as long as that is not there. */
function needed(bytes: Buffer): number {
  if (bytes.length < 8) return 8;
  const length = bytes.readUInt32LE(0);
  if (length === 0 || length > frameBytesMax) throw damaged("invalid frame length");
  return 8 + length;
}

function decodeBody(body: Buffer): StreamPart | { readonly type: "end"; readonly rows: number } {
  try {
    const reader = new ByteReader(body);
    const kind = reader.u8();
    if (kind === tag.rows) return new RowsPart(body);
    if (kind === tag.end) return { type: "end", rows: reader.u64() };
    if (kind !== tag.head) reader.fail("unknown frame");
    const found = reader.u32();
    if (found !== version) reader.fail(`unsupported format version ${found}`);
    return { type: "head", appliedIndex: Index(reader.u64()) };
  } catch (error) {
    if (error instanceof ByteReaderError) throw damaged(error.message);
    throw error;
  }
}

export function damaged(problem: string): LevelError {
  return new LevelError(`the snapshot stream is damaged: ${problem}`, { code: "level.stream-damaged" });
}
