/**
 * Reads the fields of a configuration's JSON and refuses what cannot be used by the field's name. A refusal is thrown by
 * the readers and turned into a value by parseNetworkConfig, which alone catches it.
 */

import { isObject } from "../../base/json.ts";
import { fieldOf } from "./json.ts";

export class Refusal extends Error {}

/** `problem` goes on after the field's name: "Backend.MTU: 7 leaves less than ...". */
export function refuse(field: string, problem: string): never {
  throw new Refusal(`${field}: ${problem}`);
}

/** A field that has no effect, and those of the same object that would have one. */
export interface IgnoredField {
  readonly path: string;
  readonly field: string;
  readonly known: readonly string[];
}

/** One JSON object of the configuration; `path` is in front of its fields' names in refusals, as `Backend.`. */
export class Options {
  readonly #json: object;
  readonly #path: string;
  readonly #asked = new Set<string>();
  readonly #parts: Options[] = [];

  constructor(json: object, path = "") {
    this.#json = json;
    this.#path = path;
  }

  /** Undefined if the field is absent or null. */
  value(field: string): unknown {
    this.#asked.add(field);
    return fieldOf(this.#json, field);
  }

  /** The object in a field. */
  object(field: string, fallback: object): Options {
    const value = this.value(field) ?? fallback;
    if (!isObject(value)) this.refuse(field, "must be a JSON object");
    const part = new Options(value, `${this.#path}${field}.`);
    this.#parts.push(part);
    return part;
  }

  /** The fields that no reader has asked for so far, here and in the objects within. */
  ignored(): IgnoredField[] {
    const known = [...this.#asked];
    const own = Object.keys(this.#json)
      .filter((field) => !known.some((name) => name.toLowerCase() === field.toLowerCase()))
      .map((field) => ({ path: this.#path, field, known }));
    return [...own, ...this.#parts.flatMap((part) => part.ignored())];
  }

  refuse(field: string, problem: string): never {
    refuse(this.#path + field, problem);
  }

  boolean(field: string, fallback: boolean): boolean {
    const value = this.value(field);
    if (value === undefined) return fallback;
    if (typeof value !== "boolean") this.refuse(field, `${JSON.stringify(value)} is not a boolean`);
    return value;
  }

  integer(field: string, min: number, max: number): number | undefined {
    const value = this.value(field);
    if (value === undefined) return undefined;
    if (typeof value !== "number" || !Number.isInteger(value) || value < min || value > max) {
      this.refuse(field, `${JSON.stringify(value)} is not an integer from ${min} to ${max}`);
    }
    return value;
  }

  text(field: string): string | undefined {
    const value = this.value(field);
    if (value === undefined) return undefined;
    if (typeof value !== "string") this.refuse(field, `${JSON.stringify(value)} is not a string`);
    return value;
  }
}
