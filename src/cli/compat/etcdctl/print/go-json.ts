/**
 * A message of the API as Go's encoding/json writes it: 64-bit numbers as they are, bytes in base64, enums as numbers, what is zero left
 * out. The JSON gateway's form is another one (numbers in quotes).
 */
import { ResponseOp } from "../../../../store/state/wire/messages.ts";
import type { Codec, Field } from "../../../../store/state/wire/protobuf.ts";

/** Members of an object, in the order given; undefined ones are left out. */
export function object(members: Readonly<Record<string, string | undefined>>): string {
  const written = Object.entries(members).filter(([, value]) => value !== undefined);
  return `{${written.map(([name, value]) => `"${name}":${value}`).join(",")}}`;
}

export function array(items: readonly string[]): string {
  return `[${items.join(",")}]`;
}

/** Also safe inside a web page, as Go has it. */
export function string(text: string): string {
  return JSON.stringify(text).replace(/[<>&\u2028\u2029]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

export function base64(bytes: Uint8Array): string {
  return `"${Buffer.from(bytes).toString("base64")}"`;
}

export function message<Shape>(codec: Codec<Shape>, value: Shape): string {
  return object(membersOf(codec, value));
}

/** The same, to be put among other members. */
export function membersOf<Shape>(codec: Codec<Shape>, value: Shape): Record<string, string | undefined> {
  const given = value as Record<string, unknown>;
  const members = Object.entries(codec.fields).map(([name, field]) => [name, member(field, given[name])]);
  if ((codec as unknown) !== ResponseOp) return Object.fromEntries(members);
  // A oneof is an interface in Go, with a type for each member: response_put is ResponsePut.
  return { Response: object(Object.fromEntries(members.map(([name, text]) => [goName(name!), text]))) };
}

function member(field: Field<unknown>, value: unknown): string | undefined {
  if (field.repeated) {
    const items = value as readonly unknown[];
    return items.length === 0 ? undefined : array(items.map((item) => one(field, item)));
  }
  return field.isDefault(value) ? undefined : one(field, value);
}

function one(field: Field<unknown>, value: unknown): string {
  if (field.nested) return message(field.nested(), value as object);
  if (value instanceof Uint8Array) return base64(value);
  return typeof value === "string" ? string(value) : String(value);
}

function goName(name: string): string {
  return name.replace(/(?:^|_)([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
