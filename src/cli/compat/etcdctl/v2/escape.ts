/** Keys in paths and values in forms, escaped as Go does it. Bytes that are not UTF-8 arrive as they were given (words.ts). */
import { posix } from "node:path";
import { bytesOf } from "../words.ts";

const inForms = /[A-Za-z0-9\-_.~]/;
const inPaths = /[A-Za-z0-9\-_.~$&+,/:;=@]/;

function escaped(text: string, kept: RegExp): string {
  let result = "";
  for (const byte of bytesOf(text)) {
    const character = String.fromCharCode(byte);
    result += kept.test(character) ? character : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return result;
}

/** `a/b/` as `/a/b`; no key leaves the tree. */
export function pathOf(key: string): string {
  const clean = posix.join("/", key);
  return escaped(clean === "/" ? clean : clean.replace(/\/$/, ""), inPaths);
}

/** One element of a path. */
export function elementOf(name: string): string {
  return escaped(name, inForms);
}

/** `a=1&b=2`, by name; what is undefined is left out. */
export function formOf(
  fields: Readonly<Record<string, string | number | bigint | boolean | undefined>>,
): string {
  return Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => `${name}=${escaped(String(value), inForms).replaceAll("%20", "+")}`)
    .join("&");
}
