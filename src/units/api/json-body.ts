/** Bodies of fleet's API (fleet.md 1.1), read as leniently as Go's decoder reads them. */
import { isObject, parseLimitedJson } from "../../base/json.ts";

/** The first JSON value of the text; what follows is ignored. Throws Error with a text for the 400. */
export function firstJson(text: string): unknown {
  return parseLimitedJson(firstValue(text));
}

/** The fields of an object by lower-cased name. Throws Error. */
export function lowerCased(value: unknown, what: string): Record<string, unknown> {
  if (!isObject(value)) {
    throw new Error(`cannot read ${what} from ${Array.isArray(value) ? "array" : typeof value}`);
  }
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key.toLowerCase(), field]));
}

/** A text field; null and absent are the same. Throws Error. */
export function textOf(fields: Record<string, unknown>, name: string): string | undefined {
  const value = fields[name] ?? undefined;
  if (value === undefined || typeof value === "string") return value;
  throw new Error(`${name} is not a string`);
}

function firstValue(text: string): string {
  let depth = 0;
  let quoted = false;
  for (let at = 0; at < text.length; at++) {
    const char = text[at];
    if (quoted) {
      if (char === "\\") at++;
      else if (char === '"') quoted = false;
    } else if (char === '"') quoted = true;
    else if (char === "{" || char === "[") depth++;
    else if ((char === "}" || char === "]") && --depth === 0) return text.slice(0, at + 1);
  }
  if (text.trim() === "") throw new Error("EOF");
  return text;
}
