/**
 * Parameters of a request, from its body and its query, as Go reads them (etcd.md 14.1): of several with one name the first counts,
 * and the body comes before the query.
 */

/** Or what is wrong, in Go's words. */
export type Fields = ReadonlyMap<string, string> | { readonly problem: string };

const none: ReadonlyMap<string, string> = new Map();

export function readFields(form: string, query: string): Fields {
  if (form === "" && query === "") return none;
  const fields = new Map<string, string>();
  const problem = add(fields, form) ?? add(fields, query);
  return problem === null ? fields : { problem };
}

/** The first thing that is wrong, or null. */
function add(fields: Map<string, string>, text: string): string | null {
  if (text === "") return null;
  // Most have one field, and `split` is a call into the runtime.
  for (const pair of text.includes("&") ? text.split("&") : [text]) {
    if (pair.includes(";")) return "invalid semicolon separator in query";
    const at = pair.indexOf("=");
    const name = unescaped(at < 0 ? pair : pair.slice(0, at));
    const value = unescaped(at < 0 ? "" : pair.slice(at + 1));
    if (name === null || value === null) return `invalid URL escape ${badEscape(pair)}`;
    if (pair !== "" && !fields.has(name)) fields.set(name, value);
  }
  return null;
}

/** Null: an escape is cut or is no number. */
function unescaped(text: string): string | null {
  const spaced = text.includes("+") ? text.replaceAll("+", " ") : text;
  return spaced.includes("%") ? percentDecoded(spaced) : spaced;
}

const wrongEscape = /%(?![0-9A-Fa-f]{2})/;
const percent = 0x25;
/** By byte; -1 for what is none. */
const hexDigits = Int8Array.from({ length: 256 }, (_, byte) =>
  "0123456789abcdef".indexOf(String.fromCharCode(byte).toLowerCase()),
);

/** Null: an escape is cut or is no number. What is no UTF-8 becomes the replacement character, as in what etcd shows. */
export function percentDecoded(text: string): string | null {
  const bytes = Buffer.from(text, "utf8");
  const end = bytes.length;
  let length = 0;
  for (let at = 0; at < end; at++) {
    let byte = bytes[at]!;
    if (byte === percent) {
      if (at + 2 >= end) return null;
      byte = (hexDigits[bytes[++at]!]! << 4) | hexDigits[bytes[++at]!]!;
      if (byte < 0) return null;
    }
    bytes[length++] = byte;
  }
  return bytes.toString("utf8", 0, length);
}

function badEscape(pair: string): string {
  const at = pair.search(wrongEscape);
  return JSON.stringify(pair.slice(at, at + 3));
}

/** Whether Go would look for parameters in the body. */
export function isForm(method: string, contentType: string | undefined): boolean {
  return hasForm(method) && isFormType(contentType);
}

export function hasForm(method: string): boolean {
  return method === "PUT" || method === "POST";
}

export function isFormType(contentType: string | undefined): boolean {
  return /^application\/x-www-form-urlencoded[\t ]*(?:;|$)/i.test(contentType ?? "");
}
