/**
 * Reads JSON as Go's encoding/json does for flannel and the CNI plugins: keys match in any letter case, unknown keys are ignored, and null is the
 * same as absent.
 */
import { parseLimitedJson } from "../../base/json.ts";

export type JsonVerdict =
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly problem: string };

/** The parsed text, or why it is none, in one line. */
export function parseJson(text: string): JsonVerdict {
  try {
    return { ok: true, value: parseLimitedJson(text) as unknown };
  } catch (error) {
    return { ok: false, problem: encodingProblem(text) ?? (error as SyntaxError).message };
  }
}

/** The parser's own message would quote a character that the reader cannot see. */
function encodingProblem(text: string): string | null {
  if (text.slice(0, 8).includes("\0")) return "the text appears to be UTF-16; save it as UTF-8";
  if (text.startsWith("\ufeff"))
    return "the text starts with a byte order mark; save it as UTF-8 without one";
  return null;
}

/** The value of a field, undefined if it is absent or null. Of several spellings the last one wins. */
export function fieldOf(json: object, name: string): unknown {
  const lower = name.toLowerCase();
  return Object.entries(json).findLast(([key, value]) => value !== null && key.toLowerCase() === lower)?.[1];
}

/** True if the field is present, even as null. */
export function hasField(json: object, name: string): boolean {
  return Object.keys(json).some((key) => key.toLowerCase() === name.toLowerCase());
}
