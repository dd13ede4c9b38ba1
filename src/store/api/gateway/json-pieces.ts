/**
 * The JSON of an encoded message in pieces, so that an answer of any size can be sent in slices of work: a large message is
 * read field by field from its bytes and never decoded as a whole.
 */
import { asBuffer } from "../../../base/bytes.ts";
import type { Codec, Field } from "../../state/wire/protobuf.ts";
import { Reader } from "../../state/wire/protobuf-reader.ts";
import type { JsonWriter } from "./json-writer.ts";

/** Up to this size a message is decoded and written in one go, well below a millisecond. */
const pieceBytesMax = 32 * 1024;
/** A multiple of three, so that only the last slice of a value is padded. */
const base64SliceBytes = 24 * 1024;

interface Row {
  readonly name: string;
  readonly field: Field<unknown>;
}

/** Joined, the pieces are the JSON text. The message comes from our own encoder: a repeated field lies in one run. Each part consists of whole fields. */
export function* jsonPieces(
  writer: JsonWriter,
  codec: Codec<object>,
  message: Uint8Array | readonly Uint8Array[],
): Generator<string, void, void> {
  const parts = message instanceof Uint8Array ? [message] : message;
  if (parts.reduce((sum, part) => sum + part.length, 0) <= pieceBytesMax) {
    yield writer.message(codec, codec.decode(parts.length === 1 ? parts[0]! : Buffer.concat(parts)));
    return;
  }
  const rows = new Map<number, Row>();
  for (const [name, field] of Object.entries(codec.fields)) rows.set(field.number, { name, field });
  const seen = new Set<Row>();
  let run: Row | undefined;
  let before = "{";
  for (const reader of fieldsOf(parts)) {
    const tag = reader.uint32();
    const row = rows.get(tag >>> 3);
    if (row === undefined) {
      reader.skip(tag & 7);
      continue;
    }
    const { name, field } = row;
    if (row === run) {
      yield ",";
    } else {
      if (seen.has(row)) throw new Error(`values of field ${name} are not contiguous`);
      seen.add(row);
      if (run) yield "]";
      run = field.repeated ? row : undefined;
      yield `${before}"${name}":${field.repeated ? "[" : ""}`;
      before = ",";
    }
    if (field.nested) yield* jsonPieces(writer, field.nested(), reader.bytes());
    else if (field.kind === "bytes") yield* base64Pieces(asBuffer(reader.bytes()));
    else yield writer.value(field, field.read(reader));
  }
  yield run ? "]}" : before === "{" ? "{}" : "}";
}

/** Yields a reader that stands before the next field; the caller reads that field. */
function* fieldsOf(parts: readonly Uint8Array[]): Generator<Reader, void, void> {
  for (const part of parts) for (const reader = new Reader(part); !reader.done; ) yield reader;
}

function* base64Pieces(bytes: Buffer): Generator<string, void, void> {
  yield '"';
  for (let at = 0; at < bytes.length; at += base64SliceBytes)
    yield bytes.toString("base64", at, at + base64SliceBytes);
  yield '"';
}
