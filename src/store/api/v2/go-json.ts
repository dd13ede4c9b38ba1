/** JSON texts as Go's encoder writes them, character by character: some clients compare them. */
import { quoted } from "../gateway/json-writer.ts";

/** The text in quotes. Lone surrogates are no characters. */
export function goString(text: string): string {
  if (text.isWellFormed()) return quoted(text);
  const parts = text.split(/\p{Surrogate}/u).map((part) => quoted(part).slice(1, -1));
  return `"${parts.join("\\ufffd")}"`;
}

/** A value of plain objects, arrays and scalars. Go tells an empty list from none: that is up to the caller. */
export function goJson(value: unknown): string {
  if (typeof value === "string") return goString(value);
  if (Array.isArray(value)) return `[${value.map(goJson).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const members = Object.entries(value).filter(([, item]) => item !== undefined);
  return `{${members.map(([name, item]) => `${goString(name)}:${goJson(item)}`).join(",")}}`;
}
