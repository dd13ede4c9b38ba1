/** What is printed: text, and keys and values as the bytes that they are. */
import { isUtf8 } from "node:buffer";
import { printable } from "../../../../base/printable.ts";
import { characterAt } from "../words.ts";

export type Piece = string | Uint8Array;

export function joined(pieces: readonly Piece[]): Buffer {
  return Buffer.concat(pieces.map((piece) => (typeof piece === "string" ? Buffer.from(piece) : piece)));
}

/** `\x61\x62`, for `--hex`. */
export function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex").replace(/../g, "\\x$&");
}

/** A key in a list or a sentence, where raw bytes could forge a line. */
export function keyText(key: Uint8Array): string {
  // A single NUL is etcd's name for the start of the keyspace, and scripts see it raw from etcdctl.
  if (key.length === 1 && key[0] === 0) return "\0";
  return isUtf8(key) ? printable(Buffer.from(key).toString()) : quoted(key);
}

/** The value of a `NAME="value"` line, which users pass to a shell or to systemd's EnvironmentFile=. */
export function doubleQuoted(text: string): string {
  return `"${printable(text.replace(/["$\\`]/g, "\\$&"))}"`;
}

const escapes: Readonly<Record<number, string>> = {
  7: "\\a",
  8: "\\b",
  9: "\\t",
  10: "\\n",
  11: "\\v",
  12: "\\f",
  13: "\\r",
  34: '\\"',
  92: "\\\\",
};
const visible = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

/** As Go's %q: in quotes, one line, every byte to be told. */
export function quoted(value: Uint8Array | string): string {
  const bytes = typeof value === "string" ? Buffer.from(value) : value;
  let text = "";
  for (let at = 0; at < bytes.length; ) {
    const length = characterAt(bytes, at);
    text +=
      length === 0 ? hexByte(bytes[at]!) : escaped(Buffer.from(bytes.subarray(at, at + length)).toString());
    at += Math.max(length, 1);
  }
  return `"${text}"`;
}

function escaped(character: string): string {
  const code = character.codePointAt(0)!;
  if (escapes[code]) return escapes[code];
  if (visible.test(character)) return character;
  if (code < 0x80) return hexByte(code);
  return code > 0xffff
    ? `\\U${code.toString(16).padStart(8, "0")}`
    : `\\u${code.toString(16).padStart(4, "0")}`;
}

function hexByte(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, "0")}`;
}
