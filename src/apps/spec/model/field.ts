/**
 * The building blocks of the service spec (spec.ts). A field's declaration gives its TypeScript type, its check and error message,
 * its default, its JSON Schema and the names of its settings.
 */
import { shortDurationText } from "../../../base/duration.ts";
import { invalid } from "../../../cluster/records/core/service-error.ts";

/** A value of untrusted JSON and its place in a spec, so that every error can name it. */
export class Input {
  readonly value: unknown;
  readonly #service: string;
  /** Keys and indexes joined by dots, such as `volumes.0.target`. */
  readonly #path: string;

  constructor(value: unknown, service: string, path = "") {
    this.value = value;
    this.#service = service;
    this.#path = path;
  }

  child(key: string, value: unknown): Input {
    return new Input(value, this.#service, this.#path ? `${this.#path}.${key}` : key);
  }

  /** `predicate` follows the field's name in the message. */
  fail(predicate: string): never {
    throw invalid(this.#service, this.#path, `${this.#path || "the definition"} ${predicate}`);
  }

  mustBe(description: string): never {
    // JSON.stringify overflows the stack on a deeply nested value.
    const isShown = this.value !== undefined && typeof this.value !== "object";
    this.fail(`must be ${description}${isShown ? `, not ${JSON.stringify(this.value).slice(0, 80)}` : ""}`);
  }
}

export type JsonSchema = { readonly [keyword: string]: unknown };
/** A stored spec has its defaults filled in. A request may leave them out. */
type Form = "stored" | "request";
type Values = Readonly<Record<string, unknown>>;

interface Definition<T> {
  /** `parent` is the object or list that contains the input. */
  read(input: Input, parent: Input): T;
  schema(form: Form): JsonSchema;
  /** The settings at or below `path` (settings.ts). Default: the path itself. */
  settings?(path: string): string[];
  /** Returns the input to read in place of null or an absent key. Undefined for a required field. */
  readonly fallback?: (siblings: Values) => unknown;
  readonly isOmitted?: true;
}

export class Field<T> {
  readonly definition: Definition<T>;

  constructor(definition: Definition<T>) {
    this.definition = definition;
  }

  /** Throws `services.invalid`, which names `service` and the field below `path`. */
  parse(json: unknown, service = "", path = ""): T {
    const input = new Input(json, service, path);
    return this.definition.read(input, input);
  }

  /** `value` is checked like any input. A function computes it from the fields declared earlier. */
  default(value: Partial<T> | ((siblings: Values) => unknown)): Field<T> {
    if (typeof value === "function") return new Field({ ...this.definition, fallback: value });
    const keywords = typeof value === "object" ? {} : { default: value, examples: [value] };
    return new Field({ ...this.#annotate(keywords).definition, fallback: () => value });
  }

  /** Stored as null if it is not set. Only for fields of format 1; a new field is `optional`. */
  nullable(): Field<T | null> {
    const { read, schema } = this.definition;
    return new Field({
      ...this.definition,
      read: (input, parent) => (input.value === null ? null : read(input, parent)),
      schema: (form) => ({ anyOf: [schema(form), { type: "null" }] }),
      fallback: () => null,
    });
  }

  /** Left out of the spec if it is not set, false or empty, so that it does not change the stored specs that do not use it. */
  optional(): Field<T | undefined> {
    const read = (input: Input, parent: Input): T | undefined => {
      const value = input.value === null ? undefined : this.definition.read(input, parent);
      return value === false || (value instanceof Object && Object.keys(value).length === 0)
        ? undefined
        : value;
    };
    return new Field({ ...this.definition, read, fallback: () => null, isOmitted: true });
  }

  /** Normalizes the checked value, or checks it further. */
  refine(next: (value: T, parent: Input) => T): Field<T> {
    const { read } = this.definition;
    return new Field({ ...this.definition, read: (input, parent) => next(read(input, parent), parent) });
  }

  describe(description: string): Field<T> {
    return this.#annotate({ description });
  }

  example(value: T): Field<T> {
    return this.#annotate({ examples: [value] });
  }

  #annotate(keywords: JsonSchema): Field<T> {
    const { schema } = this.definition;
    return new Field({ ...this.definition, schema: (form) => ({ ...schema(form), ...keywords }) });
  }
}

type AnyField = { readonly definition: Definition<unknown> };
type Fields = Readonly<Record<string, AnyField>>;

export type ValueOf<F> = F extends { readonly definition: Definition<infer T> } ? T : never;
type Flat<T> = { [K in keyof T]: T[K] };
type ObjectOf<F extends Fields> = Flat<
  { readonly [K in keyof F as undefined extends ValueOf<F[K]> ? never : K]: ValueOf<F[K]> } & {
    readonly [K in keyof F as undefined extends ValueOf<F[K]> ? K : never]?: Exclude<
      ValueOf<F[K]>,
      undefined
    >;
  }
>;

/** `description` completes "must be ...". */
export function text(pattern: RegExp, description: string, example: string): Field<string> {
  return new Field({
    read: (input) => {
      const { value } = input;
      const fits = typeof value === "string" && !/\p{Cs}/u.test(value) && pattern.test(value);
      return fits ? value : input.mustBe(description);
    },
    schema: () => ({ type: "string", examples: [example] }),
  });
}

/** `range` describes the bounds in the units that users write. */
export function integer(minimum: number, maximum: number, range?: string): Field<number> {
  return new Field({
    read: (input) => {
      const { value } = input;
      if (typeof value === "number" && Number.isInteger(value) && value >= minimum && value <= maximum)
        return value;
      return range
        ? input.fail(`must be ${range}`)
        : input.mustBe(`a whole number from ${minimum} to ${maximum}`);
    },
    schema: () => ({ type: "integer", minimum, maximum, examples: [minimum] }),
  });
}

/** In milliseconds. The field's name must end in `Ms`. */
export function duration(minMs: number, maxMs: number): Field<number> {
  return integer(minMs, maxMs, `from ${shortDurationText(minMs)} to ${shortDurationText(maxMs)}`);
}

export const flag: Field<boolean> = new Field({
  read: (input) => (typeof input.value === "boolean" ? input.value : input.mustBe("true or false")),
  schema: () => ({ type: "boolean", examples: [true] }),
});

export function choice<const Word extends string>(...words: Word[]): Field<Word> {
  return new Field({
    read: (input) => words.find((word) => word === input.value) ?? input.mustBe(words.join(" or ")),
    schema: () => ({ type: "string", enum: words, examples: [words[0]] }),
    settings: (path) => words.map((word) => `${path}=${word}`),
  });
}

/** Reads the input as `first` if `isFirst` accepts it, and otherwise as `second`. The two count as one setting. */
export function either<A, B>(
  isFirst: (value: unknown) => boolean,
  first: Field<A>,
  second: Field<B>,
): Field<A | B> {
  return new Field<A | B>({
    read: (input, parent) => (isFirst(input.value) ? first : second).definition.read(input, parent),
    schema: (form) => ({ anyOf: [first.definition.schema(form), second.definition.schema(form)] }),
  });
}

/** An absent list is empty. */
export function list<T>(item: Field<T>, maxItems: number): Field<readonly T[]> {
  return new Field<readonly T[]>({
    read: (input: Input) => {
      const items = input.value;
      if (!Array.isArray(items)) input.fail("must be a list");
      if (items.length > maxItems) input.fail(`has ${items.length} entries; the limit is ${maxItems}`);
      return items.map((value, index) => item.definition.read(input.child(`${index}`, value), input));
    },
    schema: (form) => ({ type: "array", maxItems, items: item.definition.schema(form) }),
    settings: (path) => settingsOf(item, path),
    fallback: () => [],
  });
}

/** Keys come out in the order of `fields`, and unknown keys are errors. `title` names the stored form in the OpenAPI document. */
export function object<F extends Fields>(fields: F, title?: string): Field<ObjectOf<F>> {
  const entries = Object.entries(fields).map(([key, field]) => ({ key, field, ...field.definition }));
  return new Field({
    read: (input) => {
      const given = entriesOf(input);
      const result: Record<string, unknown> = {};
      for (const { key, read, fallback } of entries) {
        const value = read(input.child(key, given.get(key) ?? fallback?.(result)), input);
        if (value !== undefined) result[key] = value;
        given.delete(key);
      }
      for (const key of given.keys())
        input.child(key.slice(0, 64), null).fail("is not a known field; remove it, or upgrade all servers");
      return result as ObjectOf<F>;
    },
    schema: (form) => ({
      ...(form === "stored" && title && { title }),
      type: "object",
      properties: Object.fromEntries(entries.map(({ key, schema }) => [key, schema(form)])),
      required: entries
        .filter(({ isOmitted, fallback }) => !(form === "stored" ? isOmitted : fallback))
        .map(({ key }) => key),
    }),
    settings: (path) => entries.flatMap(({ key, field }) => settingsOf(field, path ? `${path}.${key}` : key)),
  });
}

type VariantOf<V extends Readonly<Record<string, Fields>>> = {
  [Type in keyof V]: Flat<{ readonly type: Type } & ObjectOf<V[Type]>>;
}[keyof V];

/** An object whose `type` selects its other fields. */
export function variants<V extends Readonly<Record<string, Fields>>>(byType: V): Field<VariantOf<V>> {
  const tag = choice(...Object.keys(byType)).definition;
  const all = new Map(
    Object.entries(byType).map(([type, rest]) => [type, object({ type: choice(type), ...rest })]),
  );
  return new Field({
    read: (input, parent) => {
      const type = tag.read(input.child("type", entriesOf(input).get("type")), input);
      return all.get(type)!.definition.read(input, parent) as VariantOf<V>;
    },
    schema: (form) => ({ anyOf: [...all.values()].map(({ definition }) => definition.schema(form)) }),
    settings: (path) => [...new Set([...all.values()].flatMap((variant) => settingsOf(variant, path)))],
  });
}

export function settingsOf({ definition }: AnyField, path: string): string[] {
  return definition.settings?.(path) ?? [path];
}

function entriesOf(input: Input): Map<string, unknown> {
  const { value } = input;
  if (typeof value !== "object" || value === null || Array.isArray(value)) input.fail("must be an object");
  return new Map(Object.entries(value));
}
