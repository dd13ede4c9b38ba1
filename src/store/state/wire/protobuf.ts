/**
 * Protocol buffers (proto3 wire format) from one readable table: `message({ key: bytes(1), limit: int64(3) })` gives the
 * TypeScript type, the encoder and the decoder. Used by the log, the gRPC front and the remote client alike.
 *
 * 64-bit fields come in two kinds. `int64` is a number, for counters that stay far below 2^53; a value beyond that is
 * clamped to the largest safe integer, which keeps every comparison with a real counter right. `id64`/`uint64` are bigint,
 * for ids that use all bits. Absent scalars decode to zero, absent messages to undefined, unknown fields are skipped
 * (groups are refused), packed repeated scalars are accepted. At most one member of a oneof is set in a decoded message.
 */

import { emptyBytes } from "../../../base/bytes.ts";
import { type Compiled, compile, type WireField } from "./protobuf-compile.ts";
import { type Duplicates, Reader } from "./protobuf-reader.ts";
import { Writer } from "./protobuf-writer.ts";

/** One row of a message table. */
export interface Field<Value> extends WireField<Value> {
  readonly kind: string;
  /** For messages: their own table (lazily, since tables may refer to themselves). */
  readonly nested?: () => Codec<object>;
  /** For enums: names by number. */
  readonly names?: readonly string[];
}

type Fields = Record<string, Field<unknown>>;
type ValueOf<F> = F extends Field<infer Value> ? Value : never;

/** The decoded form of a table: every field present (undefined only where a message or oneof member is absent). */
export type Infer<C> = C extends Codec<infer Shape> ? Shape : never;
/** What encoding accepts: any subset of the fields, nested messages likewise. */
export type Init<Shape> = {
  [Key in keyof Shape]?: InitValue<Shape[Key]> | undefined;
};
type InitValue<Value> = Value extends Uint8Array
  ? Value
  : Value extends (infer Element)[]
    ? readonly InitValue<Element>[]
    : Value extends object
      ? Init<Value>
      : Value;

/** Encoder and decoder of one message. */
export interface Codec<Shape> {
  readonly fields: Fields;
  /** Throws WireError on malformed bytes. `bytes` fields are views into the input. The message is `bytes[from..to)`. */
  decode(bytes: Uint8Array, duplicates?: Duplicates, from?: number, to?: number): Shape;
  /** For a nested message. `into` is an earlier occurrence to merge into. */
  decodeFrom(reader: Reader, into?: Shape): Shape;
  encode(value: Init<Shape>): Buffer;
  encodeTo(writer: Writer, value: Init<Shape>): void;
  /** The message with every field at its default, overridden by what `init` has; nested messages are taken as they are. */
  create(init?: Init<Shape>): Shape;
}

type ShapeOf<F extends Fields> = { -readonly [Key in keyof F]: ValueOf<F[Key]> };

/** A message that is one oneof, as a tagged union: `kind` names the member that is set, and is undefined if none is. */
export type OneOf<Members> =
  | {
      [Kind in keyof Members]: Variant<Members, Kind>;
    }[keyof Members]
  | Variant<Members, undefined>;
type Variant<Members, Kind> = {
  [Name in keyof Members | "kind"]: Name extends "kind"
    ? Kind
    : Name extends Kind & keyof Members
      ? Members[Name]
      : undefined;
};

/** All messages are encoded here, one after the other: encoding never waits and never encodes another on the way. */
const scratch = new Writer();
/** The same for decoding. */
const cursor = new Reader();

/** Makes the codec of a table. */
export function message<F extends Fields>(fields: F): Codec<ShapeOf<F>> {
  return codecOf(fields, false);
}

/** Makes the codec of a message whose fields are all members of one oneof. */
export function union<Members>(
  fields: {
    readonly [Name in keyof Members]: Field<Members[Name] | undefined>;
  },
): Codec<OneOf<Members>> {
  const members = Object.entries(fields as Fields).map(([name, field]) => [name, oneof(field)]);
  return codecOf(Object.fromEntries(members), true) as unknown as Codec<OneOf<Members>>;
}

function codecOf<F extends Fields>(fields: F, isTagged: boolean): Codec<ShapeOf<F>> {
  let compiled: Compiled<ShapeOf<F>> | undefined;
  // On first use: a process needs few of the tables.
  const code = (): Compiled<ShapeOf<F>> => (compiled ??= compile(fields, isTagged));
  return {
    fields,
    create: (init) => code().create(init ?? {}),
    decode: (bytes, duplicates, from, to) => decodeWith(code().read, bytes, duplicates, from, to),
    decodeFrom: (reader, into) => code().read(reader, into),
    encodeTo: (writer, value) => code().write(writer, value),
    encode(value) {
      try {
        code().write(scratch, value);
        return scratch.take();
      } catch (error) {
        scratch.reset();
        throw error;
      }
    },
  };
}

/** `Codec.decode` with the given reading function. */
export function decodeWith<Shape>(
  read: (reader: Reader) => Shape,
  bytes: Uint8Array,
  duplicates?: Duplicates,
  from?: number,
  to?: number,
): Shape {
  cursor.reset(bytes, duplicates, from, to);
  try {
    return read(cursor);
  } finally {
    // The input may be large.
    cursor.reset(emptyBytes);
  }
}

function scalar<Value>(
  number: number,
  kind: string,
  wire: 0 | 2,
  zero: Value,
  read: (reader: Reader) => Value,
  write: (writer: Writer, value: Value) => void,
  isDefault: (value: Value) => boolean = (value) => value === zero,
): Field<Value> {
  return {
    number,
    kind,
    wire,
    repeated: false,
    initial: () => zero,
    read,
    write: write as (writer: Writer, value: unknown) => void,
    isDefault: isDefault as (value: unknown) => boolean,
  };
}

export const bytes = (number: number): Field<Uint8Array> =>
  scalar<Uint8Array>(
    number,
    "bytes",
    2,
    emptyBytes,
    (reader) => reader.bytes(),
    (writer, value) => writer.bytes(value),
    (value) => value.length === 0,
  );
export const string = (number: number): Field<string> =>
  scalar(
    number,
    "string",
    2,
    "",
    (reader) => reader.text(),
    (writer, value) => writer.text(value),
  );
export const bool = (number: number): Field<boolean> =>
  scalar(
    number,
    "bool",
    0,
    false,
    (reader) => reader.uint64() !== 0n,
    (writer, value) => writer.uint32(value ? 1 : 0),
  );
/** A signed counter as number; see the head of this file. */
export const int64 = (number: number): Field<number> =>
  scalar(
    number,
    "int64",
    0,
    0,
    (reader) => reader.int64(),
    (writer, value) => writer.int64(value),
  );
export const uint32 = (number: number): Field<number> =>
  scalar(
    number,
    "uint32",
    0,
    0,
    (reader) => reader.uint32(),
    (writer, value) => writer.uint32(value),
  );
/** A signed 64-bit id (lease ids). */
export const id64 = (number: number): Field<bigint> =>
  scalar(
    number,
    "id64",
    0,
    0n,
    (reader) => BigInt.asIntN(64, reader.uint64()),
    (writer, value) => writer.uint64(value),
  );
/** An unsigned 64-bit id (member and cluster ids). */
export const uint64 = (number: number): Field<bigint> =>
  scalar(
    number,
    "uint64",
    0,
    0n,
    (reader) => reader.uint64(),
    (writer, value) => writer.uint64(value),
  );
/** An enum as its number; `names` serve JSON. Numbers outside are kept, as proto3 asks. */
export const enumeration = <Names extends readonly string[]>(
  number: number,
  names: Names,
): Field<number> => ({
  ...scalar(
    number,
    "enum",
    0,
    0,
    (reader) => reader.uint32(),
    (writer, value) => writer.uint32(value),
  ),
  names,
});
/** A nested message; absent is undefined. The thunk allows a table to refer to one below it. */
export const nested = <Shape extends object>(
  number: number,
  codec: () => Codec<Shape>,
): Field<Shape | undefined> => ({
  number,
  kind: "message",
  wire: 2,
  repeated: false,
  initial: () => undefined,
  read: (reader, previous) => {
    const into = previous !== undefined && reader.mergesDuplicate() ? (previous as Shape) : undefined;
    const end = reader.enter();
    const value = codec().decodeFrom(reader, into);
    reader.leave(end);
    return value;
  },
  write: (writer, value) => {
    const start = writer.open();
    codec().encodeTo(writer, value as Init<Shape>);
    writer.close(start);
  },
  isDefault: (value) => value === undefined,
  nested: codec as unknown as () => Codec<object>,
});
/** Any number of `field`'s values. */
export const repeated = <Value>(field: Field<Value>): Field<Exclude<Value, undefined>[]> => ({
  ...field,
  repeated: true,
  initial: () => [],
});
/** A scalar whose presence matters: absent is undefined, zero is written. */
export const optional = <Value>(field: Field<Value>): Field<Value | undefined> => ({
  ...field,
  initial: () => undefined,
  isDefault: (value) => value === undefined,
});
/** A member of the message's oneof. */
export const oneof = <Value>(field: Field<Value>): Field<Value | undefined> => ({
  ...optional(field),
  inOneof: true,
});
