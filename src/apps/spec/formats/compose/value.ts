/** A value of a Compose file. Reading it interpolates variables, and reports errors with its line and key. */
import { isAbsolute, join } from "node:path";
import { interpolate, type Variables } from "../interpolate.ts";
import { fileError, type Origin, type Problems, reject, suggestion } from "../problems.ts";
import { withSlashes } from "../text-files.ts";
import { keysWithoutEffect, refusedKeys } from "./keys.ts";
import type { YamlNode } from "./yaml.ts";

export type ValueReader = (value: ComposeValue) => void;

type Kind = "volumes" | "networks" | "secrets" | "configs";

/** What the rest of the file declares. */
export interface Project {
  /** Only for the names of built images. */
  readonly name: string;
  /** Services that another one expects to run to completion. */
  readonly awaited: Set<string>;
  find(kind: Kind, key: string): ComposeValue | undefined;
  /** Rejects a key that the top level lacks. */
  declared(kind: Kind, key: string): ComposeValue;
}

/** The mappings whose keys are the user's names. */
const named = /^(services|networks|volumes|secrets|configs|services\.\*\.(networks|depends_on))$/;

const keyLengthMax = 2048;

export class ComposeValue {
  readonly node: YamlNode;
  readonly origin: Origin;
  readonly problems: Problems;
  /** A variable that was not set when this value was read. */
  unsetVariable: string | undefined;
  /** It names a variable that has no value, also one with a default. */
  lacksVariable = false;
  /** The key with `*` for each name. */
  readonly #pattern: string;
  #entries: ReadonlyMap<string, ComposeValue> | undefined;
  #items: ComposeValue[] | undefined;

  /** `key` is the path from the top of the file, such as `services.web.ports`. */
  constructor(node: YamlNode, problems: Problems, key = "", pattern = "") {
    this.node = node;
    this.origin = { file: node.source.file, line: node.line, key };
    this.problems = problems;
    this.#pattern = pattern;
    problems.spend(this.origin, "values");
    if (key.length > keyLengthMax)
      throw fileError(this.origin, `a key and its parents exceed ${keyLengthMax} characters; shorten them`);
  }

  get variables(): Variables {
    return (name) => {
      const value = this.node.source.variables(name);
      this.problems.noteVariable(name, value);
      this.lacksVariable ||= !value;
      this.unsetVariable ??= this.problems.incomplete.get(name);
      this.problems.spend(this.origin, "characters", value?.length ?? 0);
      return value;
    };
  }

  get kind(): "empty" | "text" | "list" | "mapping" {
    const { value } = this.node;
    if (value === null) return "empty";
    if (typeof value === "string") return "text";
    return value instanceof Map ? "mapping" : "list";
  }

  text(): string {
    if (typeof this.node.value !== "string") this.#expected("a single value");
    return this.#interpolate(this.node.value);
  }

  /** A local path. */
  path(): string {
    const path = this.withHome(this.text());
    return isAbsolute(path) ? path : join(this.node.source.directory, path);
  }

  withHome(path: string): string {
    return withSlashes(path).replace(
      /^~(?=\/|$)/,
      () => this.variables("HOME") ?? reject("~ needs the variable HOME; write the absolute path"),
    );
  }

  items(): ComposeValue[] {
    const items = this.node.value ?? [];
    if (!Array.isArray(items)) this.#expected("a list");
    this.#items ??= items.map(
      (item) => new ComposeValue(item, this.problems, this.origin.key, this.#pattern),
    );
    return this.#items;
  }

  oneOrMore(): ComposeValue[] {
    return this.kind === "text" ? [this] : this.items();
  }

  entries(): ReadonlyMap<string, ComposeValue> {
    const entries = this.node.value ?? new Map<string, YamlNode>();
    if (!(entries instanceof Map)) this.#expected("a mapping");
    const below = (path: string, key: string): string => (path ? `${path}.${key}` : key);
    this.#entries ??= new Map(
      [...entries].map(([written, node]) => {
        const key = node.isListItem ? this.#interpolate(written) : written;
        return [
          key,
          new ComposeValue(
            node,
            this.problems,
            below(this.origin.key, key),
            below(this.#pattern, named.test(this.#pattern) ? "*" : key),
          ),
        ];
      }),
    );
    return this.#entries;
  }

  /** A mapping, or a list of its keys. */
  namedEntries(): ReadonlyMap<string, ComposeValue> {
    if (this.kind !== "list") return this.entries();
    return new Map(
      this.items().map((item) => [
        item.text(),
        new ComposeValue({ ...item.node, value: null }, this.problems, this.origin.key),
      ]),
    );
  }

  /** Reads a mapping, or a list of NAME=VALUE. */
  eachPair(read: (name: string, value: string | undefined, item: ComposeValue) => void): void {
    if (this.kind !== "mapping")
      for (const item of this.oneOrMore())
        item.attempt(() => {
          const [name = "", value] = item.text().split(/=(.*)/s);
          read(name, value, item);
        });
    else
      for (const [name, item] of this.entries())
        item.attempt(() => read(name, item.kind === "empty" ? undefined : item.#typedText(), item));
  }

  /** Records what `read` rejects, and goes on. */
  attempt(read: ValueReader): void {
    this.problems.attempt(this.origin, () => read(this));
  }

  eachItem(read: ValueReader): void {
    for (const item of this.items()) item.attempt(read);
  }

  /** Reads a mapping in the order of `readers`. */
  readKeys(readers: Readonly<Record<string, ValueReader>>): void {
    const entries = this.fields(...Object.keys(readers));
    for (const [key, read] of Object.entries(readers)) entries[key]?.attempt(read);
  }

  /** The entries of a mapping that are not null. Reports every other key, except extensions (`x-`). */
  fields<Key extends string>(...known: Key[]): Partial<Record<Key, ComposeValue>> {
    const fields: Partial<Record<Key, ComposeValue>> = {};
    for (const [key, value] of this.entries()) {
      if (known.includes(key as Key)) {
        if (value.kind !== "empty") fields[key as Key] = value;
      } else if (keysWithoutEffect.includes(value.#pattern)) value.ignore();
      else if (!key.startsWith("x-")) {
        const advice = refusedKeys.get(value.#pattern);
        if (advice && value.node.value === "false") continue;
        this.problems.add(
          value.origin,
          `${value.origin.key} is not supported${advice ? `: ${advice}` : suggestion(key, known)}`,
        );
      }
    }
    return fields;
  }

  /** As `fields`, where a single value is short for the first key. */
  shortFor<Key extends string>(...known: Key[]): Partial<Record<Key, ComposeValue>> {
    return this.kind === "text"
      ? ({ [known[0]!]: this } as unknown as Record<Key, ComposeValue>)
      : this.fields(...known);
  }

  ignore(): void {
    this.problems.ignore(this.#pattern.replace(/^services\.\*\.|\*\./g, ""));
  }

  /** Compose prints the number or truth value that YAML has made of a word without quotes. */
  #typedText(): string {
    const text = this.text();
    if (!this.node.isPlain || text !== this.node.value) return text;
    if (/^(True|TRUE|False|FALSE)$/.test(text)) return text.toLowerCase();
    const digits = /^[-+]?\d/.test(text) ? text.replaceAll("_", "") : text;
    const number = Number(digits.replace(/^0([0-7]+)$/, "0o$1"));
    if (!(Math.abs(number) <= Number.MAX_SAFE_INTEGER) || /e/.test(`${number}`) || `${number}` === text)
      return text;
    this.problems.warn(
      this.origin,
      "as in Compose, the value is read as a number and printed differently; put it in quotes to keep it",
    );
    return `${number}`;
  }

  #interpolate(text: string): string {
    this.problems.spend(this.origin, "characters", text.length);
    return interpolate(text, this.variables, (name, hasDefault) => {
      if (!hasDefault) this.problems.unset(name);
      this.unsetVariable ??= name;
    });
  }

  #expected(description: string): never {
    const found = { empty: "nothing", text: "a single value", list: "a list", mapping: "a mapping" }[
      this.kind
    ];
    reject(`expected ${description}, found ${found}`);
  }
}
