/** Builds JSON Schemas, each with the TypeScript type of its values. */

import type { Roles } from "../core/access.ts";

export interface Json {
  readonly [keyword: string]: unknown;
  readonly properties?: Readonly<Record<string, Json>>;
}

/** A schema that accepts every value of type T. */
export interface Schema<T = never> {
  readonly json: Json;
  readonly isOptional?: true;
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

function scalar<T>(type: string, example: T, description: string | undefined): Schema<T> {
  return { json: { type, description, examples: [example] } };
}

export const text = (example: string, description?: string) => scalar("string", example, description);
export const integer = (example: number, description?: string) => scalar("integer", example, description);
export const number = (example: number, description?: string) => scalar("number", example, description);
export const flag = (example: boolean, description?: string) => scalar("boolean", example, description);

export const time = number(1_790_000_000_000, "Milliseconds since 1970");
export const machineId = text("5f2c0e8a7b1d4c39a6e4d0b8c1f37a92", "Machine ID");

export function choice<const Word extends string | boolean>(...words: Word[]): Schema<Word> {
  return { json: { type: typeof words[0], enum: words, examples: [words[0]] } };
}

export function list<T>(item: Schema<T>, description?: string): Schema<readonly T[]> {
  return { json: { type: "array", description, items: item.json } };
}

export function dictionary<T>(value: Schema<T>): Schema<Readonly<Record<string, T>>> {
  return { json: { type: "object", additionalProperties: value.json } };
}

export function either<const All extends readonly Schema[]>(...all: All): Schema<TypeOf<All[number]>> {
  return { json: { anyOf: all.map(({ json }) => json) } };
}

export function nullable<T>({ json }: Schema<T>): Schema<T | null> {
  return { json: { description: json.description, anyOf: [json, { type: "null" }] } };
}

export function optional<T>({ json }: Schema<T>): Schema<T | undefined> {
  return { json, isOptional: true };
}

/** Adds keywords. `x-error` is the message for a request field that is missing or does not match. */
export function where<T>(schema: Schema<T>, keywords: Json): Schema<T> {
  return { ...schema, json: { ...schema.json, ...keywords } };
}

/** A request field that the validator skips, because the handler's error says more than a schema can. The handler must not trust its type. */
export function checkedByHandler<T>(schema: Schema<T>): Schema<T> {
  return where(schema, { "x-checked-by-handler": true });
}

/** `title` makes it a named component of the document. */
export function object<P extends Properties>(properties: P, title?: string): Schema<Shape<P>> {
  const entries = Object.entries(properties);
  return {
    json: {
      title,
      type: "object",
      properties: Object.fromEntries(entries.map(([name, { json }]) => [name, json])),
      required: entries.filter(([, { isOptional }]) => !isOptional).map(([name]) => name),
    },
  };
}

export type PropertiesOf<T> = { readonly [K in keyof Required<T>]: Schema<T[K]> };

/** A named object with exactly the fields of T. */
export function view<T>(title: string, properties: PropertiesOf<T>): Schema<T> {
  return { json: object(properties as Properties, title).json };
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
  return { json: {} };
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
