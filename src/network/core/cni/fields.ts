/** Reading a plugin's configuration: each field by its type, with an error that names it. */

import { isObject } from "../../../base/json.ts";
import { cniError } from "./errors.ts";

/** A JSON object. */
export type Fields = Readonly<Record<string, unknown>>;

/** `value` as an object; nothing at all is an empty one. `path` names it in errors. Throws CniError, as all of these do. */
export function fieldsOf(value: unknown, path: string): Fields {
  if (value === undefined || value === null) return {};
  if (isObject(value)) return value;
  throw wrong(path, "an object");
}

export function listOf(value: unknown, path: string): readonly unknown[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value)) return value;
  throw wrong(path, "a list");
}

export function textOf<Default>(value: unknown, path: string, otherwise: Default): string | Default {
  if (value === undefined || value === null || value === "") return otherwise;
  if (typeof value === "string") return value;
  throw wrong(path, "text");
}

/** Of a file or directory; the agent has another working directory than whoever wrote the configuration. */
export function pathOf(value: unknown, path: string, otherwise: string): string {
  const text = textOf(value, path, otherwise);
  if (text.startsWith("/")) return text;
  throw wrong(path, "an absolute path");
}

/** As the kernel takes names of interfaces: at most 15 bytes without a slash, colon or blank. */
export function isInterfaceName(text: string): boolean {
  return /^[^\s/:]{1,15}$/.test(text) && text !== "." && text !== "..";
}

export function flagOf(value: unknown, path: string, otherwise: boolean): boolean {
  if (value === undefined || value === null) return otherwise;
  if (typeof value === "boolean") return value;
  throw wrong(path, "true or false");
}

export function numberOf(
  value: unknown,
  path: string,
  range: readonly [least: number, most: number],
): number {
  if (Number.isInteger(value) && Number(value) >= range[0] && Number(value) <= range[1]) return Number(value);
  throw wrong(path, `an integer from ${range[0]} to ${range[1]}`);
}

function wrong(path: string, expected: string): Error {
  return cniError("configuration", `${path} in the configuration must be ${expected}`);
}
