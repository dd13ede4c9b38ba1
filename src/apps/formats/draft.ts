/** A spec under construction. It records where each field was written, so that validation errors can name the file and line. */
import type { PullPolicy } from "../spec/image.ts";
import type { ServiceSpec } from "../spec/spec.ts";
import { type Origin, type Position, reject } from "./problems.ts";

type Within<Key extends keyof ServiceSpec, Part = Required<NonNullable<ServiceSpec[Key]>>> = {
  [Name in keyof Part & string as `${Key}.${Name}`]: Part[Name];
};

/** The type of each field, by the path that validation uses, such as `health.probe`. */
export type SpecFields = Required<ServiceSpec> &
  Within<"container"> &
  Within<"health"> &
  Within<"imageHealth"> &
  Within<"rollout">;
export type SpecPath = keyof SpecFields;
/** `never` for a field that is not a list. */
export type ItemAt<Path extends SpecPath> = SpecFields[Path] extends readonly (infer Item)[] ? Item : never;

/** How `agent deploy --build` builds a service's image. Paths are absolute. */
export interface Build {
  readonly context: string;
  /** Without it, the builder looks in the context. */
  readonly dockerfile?: string | undefined;
  readonly target?: string | undefined;
  readonly network?: string | undefined;
  readonly platform?: string | undefined;
  readonly noCache: boolean;
  readonly pull: boolean;
  readonly args: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
}

/** Where a service's image comes from. It concerns one deploy, and is no part of the spec. */
export interface ImageSource {
  readonly pull?: PullPolicy | undefined;
  readonly build?: Build | undefined;
  /** Builds without `--build` too. */
  readonly alwaysBuilds?: boolean;
}

export interface SpecWriter {
  setSource(source: ImageSource): void;
  set<Path extends SpecPath>(field: Path, value: SpecFields[Path]): void;
  /** Appends to a list. */
  add<Path extends SpecPath>(field: Path, value: ItemAt<Path>): void;
  /** Sets an environment variable of the container, replacing an earlier value. */
  setVariable(name: string, value: string): void;
}

export class Draft {
  readonly name: string;
  readonly position: Position;
  source: ImageSource = {};
  readonly #values = new Map<string, unknown>();
  readonly #origins = new Map<string, Origin>();

  constructor(name: string, position: Position) {
    this.name = name;
    this.position = position;
  }

  /** Writes fields on behalf of one key of a file. */
  at(origin: Origin): SpecWriter {
    const put = (field: string, value: unknown, index = this.list(field).length): void => {
      const items = this.list(field);
      items[index] = value;
      this.#values.set(field, items);
      this.#origins.set(`${field}.${index}`, origin);
    };
    return {
      setSource: (source) => {
        this.source = { ...this.source, ...source };
      },
      set: (field, value) => {
        const earlier = this.#origins.get(field);
        if (earlier && JSON.stringify(this.get(field)) !== JSON.stringify(value))
          reject(`conflicts with ${earlier.key} in line ${earlier.line}; remove one of them`);
        this.#values.set(field, value);
        this.#origins.set(field, origin);
      },
      add: (field, value) => put(field, value),
      setVariable: (name, value) => {
        const field = "container.environment";
        const index = this.list<{ name: string }>(field).findIndex((each) => each.name === name);
        put(field, { name, value }, index < 0 ? undefined : index);
      },
    };
  }

  /** Moves the fields within one object to another. */
  move(from: keyof ServiceSpec, to: keyof ServiceSpec): void {
    for (const map of [this.#values, this.#origins] as Map<string, unknown>[])
      for (const [field, value] of [...map])
        if (field.startsWith(`${from}.`) && map.delete(field)) map.set(to + field.slice(from.length), value);
  }

  get(field: string): unknown {
    return this.#values.get(field);
  }

  list<Item>(field: string): Item[] {
    return (this.#values.get(field) ?? []) as Item[];
  }

  /** The key that set this field, or the value that contains it, or else its first part. */
  originOf(field: string): Origin | undefined {
    const origins = [...this.#origins];
    const found =
      origins.find(([known]) => `${field}.`.startsWith(`${known}.`)) ??
      origins.find(([known]) => known.startsWith(`${field}.`));
    return found?.[1];
  }

  /** The input of `checkedSpecs`, which fills in the defaults. */
  toJson(): Record<string, unknown> {
    const json: Record<string, unknown> = { name: this.name };
    for (const [field, value] of this.#values) {
      const [outer = "", inner] = field.split(".");
      json[outer] = inner === undefined ? value : { ...(json[outer] as object), [inner]: value };
    }
    return json;
  }
}
