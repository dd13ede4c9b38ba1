/**
 * Parameters of a request, from its body and its query, as Go reads them (etcd.md 14.1): of several with one name the first counts,
 * and the body comes before the query.
 */
import { fromLatin1, toLatin1 } from "../../../base/bytes.ts";

/** By name; values are bytes, and need not be text. */
export type Fields = ReadonlyMap<string, Buffer>;

const none: Fields = new Map();
/** Of a form, and of a query. Millions of pairs would hold the loop for seconds. */
const pairsMax = 1000;

/** Both have a character for each byte (latin1). A string: what is wrong, in Go's words. */
export function readFields(form: string, query: string): Fields | string {
  if (form === "" && query === "") return none;
  const fields = new Map<string, Buffer>();
  return add(fields, form) ?? add(fields, query) ?? fields;
}

/** What most forms are: a value and nothing else. Null for all others, and for a wrong one. */
export function soleValue(form: string): Buffer | null {
  if (!form.startsWith(valueField) || form.includes("&") || form.includes(";")) return null;
  return unescaped(form.slice(valueField.length));
}

const valueField = "value=";

/** The first thing that is wrong, or null. */
function add(fields: Map<string, Buffer>, text: string): string | null {
  if (text === "") return null;
  // Most have one field, and `split` is a call into the runtime.
  const pairs = text.includes("&") ? text.split("&", pairsMax + 1) : [text];
  if (pairs.length > pairsMax) return `more than ${pairsMax} parameters`;
  for (const pair of pairs) {
    if (pair.includes(";")) return "invalid semicolon separator in query";
    const at = pair.indexOf("=");
    const name = unescapedName(at < 0 ? pair : pair.slice(0, at));
    const value = unescaped(at < 0 ? "" : pair.slice(at + 1));
    if (name === null || value === null) return `invalid URL escape ${badEscape(pair)}`;
    if (pair !== "" && !fields.has(name)) fields.set(name, value);
  }
  return null;
}

function hasEscapes(text: string): boolean {
  return text.includes("%") || text.includes("+");
}

/** Null: an escape is cut or is no number. */
function unescaped(text: string): Buffer | null {
  return hasEscapes(text) ? decoded(fromLatin1(text), space) : fromLatin1(text);
}

function unescapedName(text: string): string | null {
  if (!hasEscapes(text)) return text;
  const bytes = unescaped(text);
  return bytes && toLatin1(bytes);
}

/** Of a path. Null: an escape is cut or is no number. What is no UTF-8 becomes the replacement character. */
export function percentDecoded(text: string): string | null {
  return decoded(Buffer.from(text, "utf8"), plus)?.toString("utf8") ?? null;
}

const wrongEscape = /%(?![0-9A-Fa-f]{2})/;
const percent = 0x25;
const plus = 0x2b;
const space = 0x20;
/** By byte; -1 for what is none. */
const hexDigits = Int8Array.from({ length: 256 }, (_, byte) =>
  "0123456789abcdef".indexOf(String.fromCharCode(byte).toLowerCase()),
);

/** In place. A plus stands for `ofPlus`. */
function decoded(bytes: Buffer, ofPlus: number): Buffer | null {
  const end = bytes.length;
  let length = 0;
  for (let at = 0; at < end; at++) {
    let byte = bytes[at]!;
    if (byte === percent) {
      if (at + 2 >= end) return null;
      byte = (hexDigits[bytes[++at]!]! << 4) | hexDigits[bytes[++at]!]!;
      if (byte < 0) return null;
    } else if (byte === plus) byte = ofPlus;
    bytes[length++] = byte;
  }
  return bytes.subarray(0, length);
}

function badEscape(pair: string): string {
  const at = pair.search(wrongEscape);
  return JSON.stringify(fromLatin1(pair.slice(at, at + 3)).toString("utf8"));
}

/** Whether Go would look for parameters in the body. */
export function isForm(method: string, contentType: string | undefined): boolean {
  if (method !== "PUT" && method !== "POST") return false;
  return /^application\/x-www-form-urlencoded[\t ]*(?:;|$)/i.test(contentType ?? "");
}
