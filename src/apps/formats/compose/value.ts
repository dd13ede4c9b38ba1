/** A value of a Compose file. Reading it interpolates variables, and reports errors with its line and key. */
import { interpolate, type Variables } from "../interpolate.ts";
import { entryOf, type Origin, type Problems, reject, suggestion } from "../problems.ts";
import type { YamlNode } from "./yaml.ts";

export interface ComposeContext {
  readonly file: string;
  readonly variables: Variables;
  readonly problems: Problems;
}

export type ValueReader = (value: ComposeValue) => void;

const adviceByKey: Readonly<Record<string, string>> = {
  container_name: "remove it, because each replica gets its own name",
  networks: "remove it, because all services share one network and reach each other by name",
  links: "remove it and use the other service's name, which has no aliases",
  configs: "use secrets, or a volume with an absolute path",
  reservations: "use limits, which also reserve",
  restart_policy: "use restart",
  delay: "use monitor, the time that a replica must stay healthy",
};

export class ComposeValue {
  readonly origin: Origin;
  readonly context: ComposeContext;
  readonly #value: YamlNode["value"];

  /** `key` is the path from the top of the file, such as `services.web.ports`. */
  constructor({ line, value }: YamlNode, key: string, context: ComposeContext) {
    this.origin = { file: context.file, line, key };
    this.context = context;
    this.#value = value;
  }

  get kind(): "empty" | "text" | "list" | "mapping" {
    if (this.#value === null) return "empty";
    if (typeof this.#value === "string") return "text";
    return this.#value instanceof Map ? "mapping" : "list";
  }

  text(): string {
    if (typeof this.#value !== "string") this.#expected("a single value");
    return interpolate(this.#value, this.context.variables);
  }

  items(): ComposeValue[] {
    const items = this.#value ?? [];
    if (!Array.isArray(items)) this.#expected("a list");
    return items.map((item) => new ComposeValue(item, this.origin.key, this.context));
  }

  entries(): Map<string, ComposeValue> {
    const entries = this.#value ?? new Map<string, YamlNode>();
    if (!(entries instanceof Map)) this.#expected("a mapping");
    const prefix = this.origin.key && `${this.origin.key}.`;
    return new Map(
      [...entries].map(([key, node]) => [key, new ComposeValue(node, prefix + key, this.context)]),
    );
  }

  /** Records what `read` rejects, and goes on. */
  attempt(read: ValueReader): void {
    this.context.problems.attempt(this.origin, () => read(this));
  }

  eachItem(read: ValueReader): void {
    for (const item of this.items()) item.attempt(read);
  }

  /** Reads a mapping in the order of `readers`. */
  readKeys(readers: Readonly<Record<string, ValueReader>>): void {
    const entries = this.fields(...Object.keys(readers));
    for (const [key, read] of Object.entries(readers)) entries[key]?.attempt(read);
  }

  /** The entries of a mapping. Reports every other key, except extensions (`x-`). */
  fields<Key extends string>(...known: Key[]): Partial<Record<Key, ComposeValue>> {
    const fields: Partial<Record<Key, ComposeValue>> = {};
    for (const [key, value] of this.entries()) {
      if (known.includes(key as Key)) fields[key as Key] = value;
      else if (!key.startsWith("x-")) {
        const advice = entryOf(adviceByKey, key);
        const problem = `${value.origin.key} is not supported${advice ? `; ${advice}` : suggestion(key, known)}`;
        this.context.problems.add(value.origin, problem);
      }
    }
    return fields;
  }

  #expected(description: string): never {
    const found = { empty: "nothing", text: "a single value", list: "a list", mapping: "a mapping" }[
      this.kind
    ];
    reject(`expected ${description}, found ${found}`);
  }
}
