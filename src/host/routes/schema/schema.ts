/** The schemas of routes. TypeBox builds them; these functions add an example to each value, and the type that the schema must accept. */

import * as Type from "typebox";
import type { Roles } from "../core/access.ts";

export interface Json {
  readonly [keyword: string]: unknown;
  readonly description?: string | undefined;
  readonly properties?: Readonly<Record<string, Json>>;
}

/** A schema that accepts every value of type T. Add keywords with `where`, because a spread loses `optional`. */
export interface Schema<T = never> extends Json {
  /** Never set. It makes a schema that is narrower than its type a compile error. */
  readonly accepts?: (value: T) => void;
}

export type Properties = Readonly<Record<string, Schema>>;
export type TypeOf<S> = S extends Schema<infer T> ? T : never;
export type Shape<P> = {
  readonly [K in keyof P as undefined extends TypeOf<P[K]> ? never : K]: TypeOf<P[K]>;
} & {
  readonly [K in keyof P as undefined extends TypeOf<P[K]> ? K : never]?: TypeOf<P[K]>;
};

/** TypeBox derives a type from a schema. Here the type is given, and is usually that of a view or a request. */
function typed<T>(schema: Type.TSchema): Schema<T> {
  return schema as Schema<T>;
}

function described(description: string | undefined): Type.TSchemaOptions {
  return description === undefined ? {} : { description };
}

function scalar<T>(build: (options: Type.TSchemaOptions) => Type.TSchema) {
  return (example: T, description?: string): Schema<T> =>
    typed(build({ ...described(description), examples: [example] }));
}

export const text = scalar<string>(Type.String);
export const integer = scalar<number>(Type.Integer);
export const number = scalar<number>(Type.Number);
export const flag = scalar<boolean>(Type.Boolean);

export const time = number(1_790_000_000_000, "Milliseconds since 1970");
export const machineId = text("5f2c0e8a7b1d4c39a6e4d0b8c1f37a92", "Machine ID");

export function choice<const Word extends string | boolean>(...words: Word[]): Schema<Word> {
  return { type: typeof words[0], enum: words, examples: [words[0]] };
}

export function list<T>(item: Schema<T>, description?: string): Schema<readonly T[]> {
  return typed(Type.Array(item, described(description)));
}

export function dictionary<T>(value: Schema<T>): Schema<Readonly<Record<string, T>>> {
  return { type: "object", additionalProperties: value };
}

export function either<const All extends readonly Schema[]>(...all: All): Schema<TypeOf<All[number]>> {
  return typed(Type.Union([...all]));
}

export function nullable<T>(schema: Schema<T>): Schema<T | null> {
  return typed(Type.Union([schema, Type.Null()], described(schema.description)));
}

export function optional<T>(schema: Schema<T>): Schema<T | undefined> {
  return typed(Type.Optional(schema));
}

export function isOptional(schema: Schema): boolean {
  return Type.IsOptional(schema);
}

/** Adds keywords. `x-error` is the message for a request field that is missing or does not match. */
export function where<T>(schema: Schema<T>, keywords: Json): Schema<T> {
  return typed(Type.With(schema, keywords));
}

/** A request field that the validator skips, because the handler's error says more than a schema can. The handler must not trust its type. */
export function checkedByHandler<T>(schema: Schema<T>): Schema<T> {
  return where(schema, { "x-checked-by-handler": true });
}

/** `title` makes it a named component of the document. */
export function object<P extends Properties>(properties: P, title?: string): Schema<Shape<P>> {
  return typed(Type.Object<Properties>(properties, title ? { title } : {}));
}

export type PropertiesOf<T> = { readonly [K in keyof Required<T>]: Schema<T[K]> };

/** A named object with exactly the fields of T. */
export function view<T>(title: string, properties: PropertiesOf<T>): Schema<T> {
  return typed(object(properties as Properties, title));
}

export interface Operation {
  readonly summary: string;
  readonly description?: string;
  /** Called only by agents, and free to change between releases. */
  readonly internal?: true;
  /** Needs no certificate on a cluster created by `agent init`. */
  readonly anonymous?: true;
  /** The registered route, if it is a wildcard that covers this path. */
  readonly route?: string;
  /** Absent if a cluster created by `agent init` does not have the route. */
  readonly roles?: Roles | undefined;
  readonly query?: Properties;
  readonly body?: Schema;
  /** Default: application/json. */
  readonly bodyType?: string;
  /** By status; null for no body. */
  readonly responses: Readonly<Record<number, Schema | null>>;
  /** Default: application/json. */
  readonly responseType?: string;
  /** The meaning of each error status that is particular to this operation. */
  readonly errors?: Readonly<Record<number, string>>;
}

/** By method and route, as in `GET /argosy/v1/services/:name`. */
export type Operations = Readonly<Record<string, Operation>>;

/** One tag of the document. */
export interface Section {
  readonly name: string;
  readonly description: string;
  /** The body of its errors. */
  readonly error: Schema;
  readonly operations: Operations;
  /** The targets of `$ref`, for recursive schemas. */
  readonly components?: Readonly<Record<string, Json>>;
}

export const empty = object({});

export const apiError = object(
  {
    error: object({
      code: either(text("services.not-found", "Stable; match on it, not on the message"), integer(404)),
      message: text("there is no service named web"),
      reason: optional(text("certificate", "Hints at the kind of credentials that the server expects")),
      at: optional(object({ service: text("web"), field: text("publish.0.port") })),
    }),
  },
  "Error",
);

/** For a body that only agents send or read, which the document does not describe. */
export function undescribed<T>(): Schema<T> {
  return {};
}

export const pageSizeMax = 1000;

export const pageQuery = {
  limit: where(optional(integer(100, "Entries per page. Without it, the response has all entries.")), {
    minimum: 1,
    maximum: pageSizeMax,
    "x-error": `the parameter "limit" must be a whole number from 1 to ${pageSizeMax}`,
  }),
  cursor: where(optional(text("a18ce788d2Vi", "The `nextCursor` of the previous page")), {
    pattern: "^[A-Za-z0-9_-]{1,2048}$",
    "x-error": 'the parameter "cursor" must be the nextCursor of the previous page',
  }),
};
