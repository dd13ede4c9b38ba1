/**
 * Turns a message table into functions of its own. V8 optimizes a function for the objects that it has seen, so one loop over all
 * tables is slow for each of them. The generated text holds only the names and numbers of a table, never input.
 */
import { assert } from "../../../base/assert.ts";
import type { Reader } from "./protobuf-reader.ts";
import type { Writer } from "./protobuf-writer.ts";

/** How a field is read, written and left out. */
export interface WireField<Value = unknown> {
  readonly number: number;
  readonly repeated: boolean;
  /** A member of the message's oneof. No message of the API has two oneofs. */
  readonly inOneof?: true;
  /** Wire type of one value: 0 varint, 2 length-delimited. */
  readonly wire: 0 | 2;
  /** The value of an absent field. */
  initial(): Value;
  /** One value (an element, for repeated fields). `previous` is what the field held, for message merging. */
  read(reader: Reader, previous?: unknown): unknown;
  write(writer: Writer, value: unknown): void;
  /** Whether proto3 leaves the (single) value out. */
  isDefault(value: unknown): boolean;
}

export interface Compiled<Shape> {
  create(init: object): Shape;
  /** Reads up to the reader's end. `into` is an earlier occurrence to merge into. */
  read(reader: Reader, into?: Shape): Shape;
  write(writer: Writer, value: object): void;
}

/** The source texts for one field. */
interface Row {
  readonly field: WireField;
  /** Its name as a string literal. */
  readonly name: string;
  /** The variable that holds its `WireField`. */
  readonly id: string;
  readonly tag: number;
}

/** `isTagged`: messages also have `kind`, the name of the oneof member that is set. */
export function compile<Shape>(fields: Record<string, WireField>, isTagged: boolean): Compiled<Shape> {
  const rows = Object.entries(fields).map(
    ([name, field], i): Row => ({
      field,
      name: JSON.stringify(name),
      id: `field${i}`,
      tag: (field.number << 3) | field.wire,
    }),
  );
  const each = (text: (row: Row) => string): string => rows.map(text).join("");
  const kind = isTagged ? "kind: undefined" : "";
  const source = `"use strict";
    const [${each(({ id }) => `${id},`)}] = fields;
    const memberOf = (value) =>
      ${each(({ field, name }) => (field.inOneof ? `value[${name}] !== undefined ? ${name} : ` : ""))} undefined;
    return {
      create(init) {
        const value = { ${each(({ name, id }) => `${name}: init[${name}] ?? ${id}.initial(),`)} ${kind} };
        ${isTagged ? "value.kind = memberOf(value);" : ""}
        return value;
      },
      read(reader, into) {
        const value = into ?? { ${each(({ name, id }) => `${name}: ${id}.initial(),`)} ${kind} };
        let member = into && memberOf(into);
        while (!reader.done) {
          const tag = reader.prefix();
          switch (tag) {
            ${each(readCases)}
            default: skip(reader, tag);
          }
        }
        ${isTagged ? "value.kind = member;" : ""}
        return value;
      },
      write(writer, value) {
        let item, hasMember = false;
        ${each(writeStatement)}
      },
    };`;
  const skip = (reader: Reader, tag: number): void => skipField(reader, tag, fields);
  return new Function("fields", "skip", "assert", source)(Object.values(fields), skip, assert);
}

/** Skips an unknown field, and rejects a known one with the wrong wire type. */
export function skipField(reader: Reader, tag: number, fields: Record<string, WireField>): void {
  if (tag >>> 3 === 0) reader.fail("invalid field number 0");
  for (const name in fields) {
    if (fields[name]!.number === tag >>> 3) reader.fail(`field ${name} has unexpected wire type ${tag & 7}`);
  }
  reader.skip(tag & 7);
}

function readCases({ field, name, id, tag }: Row): string {
  if (field.repeated) {
    const push = `value[${name}].push(${id}.read(reader));`;
    const packed = `case ${tag | 2}: {
      const end = reader.enter();
      while (!reader.done) ${push}
      reader.leave(end);
      break;
    }`;
    return `case ${tag}: ${push} break; ${field.wire === 0 ? packed : ""}`;
  }
  const choose = `
    if (member !== undefined && member !== ${name} && reader.mergesDuplicate()) value[member] = undefined;
    member = ${name};`;
  return `case ${tag}: ${field.inOneof ? choose : ""} value[${name}] = ${id}.read(reader, value[${name}]); break;`;
}

function writeStatement({ field, name, id, tag }: Row): string {
  const write = (item: string): string => `{ writer.uint32(${tag}); ${id}.write(writer, ${item}); }`;
  const choose = `assert(!hasMember, "at most one member of a oneof may be set"); hasMember = true;`;
  return `if ((item = value[${name}]) !== undefined) {
    ${field.inOneof ? choose : ""}
    ${field.repeated ? `for (let i = 0; i < item.length; i++) ${write("item[i]")}` : `if (!${id}.isDefault(item)) ${write("item")}`}
  }`;
}
