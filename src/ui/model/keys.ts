/** Keys and values are bytes. The page holds them as strings with one character per byte, which sort as the store sorts. */
import { printable } from "../../base/printable.ts";
import { binarySizeText } from "../../base/size-text.ts";
import { visible } from "./text.ts";

/** Larger values are cut for display, and cannot be edited. */
export const valueBytesMax = 64 * 1024;

export function bytesOf(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}

/** Null unless the bytes are UTF-8. `isCut` allows an incomplete last character. */
function textOf(bytes: string, isCut = false): string | null {
  try {
    const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    return decoder.decode(
      Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)),
      { stream: isCut },
    );
  } catch {
    return null;
  }
}

/** Bytes that are not text appear as `\xNN`. */
export function keyText(bytes: string): string {
  const text =
    textOf(bytes) ?? bytes.replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`);
  return printable(text);
}

/** The end of the range of all keys with this prefix. */
export function prefixEnd(prefix: string): string {
  const kept = prefix.replace(/\xff+$/, "");
  return kept === "" ? "\0" : kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
}

export interface Entry {
  /** A folder's ends with a slash. */
  readonly key: string;
  readonly isFolder: boolean;
}

/** The entry that holds `key` in the folder `prefix`. A leading slash does not make a folder of its own. */
export function entryOf(prefix: string, key: string): Entry {
  const slash = key.indexOf("/", Math.max(1, prefix.length));
  return slash < 0 ? { key, isFolder: false } : { key: key.slice(0, slash + 1), isFolder: true };
}

/** Secrets, the CA's key and the hashes of join tokens are below this prefix. */
export const secretPrefix = "/_argosy/";

export function isSecret(key: string): boolean {
  return key.startsWith(secretPrefix);
}

export interface ShownValue {
  readonly text: string;
  /** Why saving `text` would not give the same value; null if it would. */
  readonly note: string | null;
}

/** It may hold WireGuard's preshared key. Each host can choose the prefixes of its networks, so the prefix proves nothing. */
function isNetworkConfig(key: string, value: string): boolean {
  return key === "/coreos.com/network/config" || (key.endsWith("/config") && /"Backend"\s*:/i.test(value));
}

/** A search ignores case, like the filters of tables. */
export function hasText(key: string, text: string): boolean {
  // Decoding is too slow for a million keys.
  const name = /[^ -~]/.test(key) ? keyText(key) : key;
  return name.toLowerCase().includes(text.toLowerCase());
}

export function showValue(key: string, value: string): ShownValue {
  if (isSecret(key))
    return { text: "", note: "This key holds secrets or credentials, so its value is never shown." };
  const head = value.slice(0, valueBytesMax);
  const isCut = head !== value;
  const text = textOf(head, isCut);
  const readable = text ?? keyText(head);
  const masked = isNetworkConfig(key, readable)
    ? readable.replace(/("psk"\s*:\s*)"(?:[^"\\]|\\.)*"?/gi, '$1"(hidden)"')
    : readable;
  if (masked !== readable)
    return {
      text: masked,
      note: "The preshared key is hidden. Change the value with agent net config set JSON.",
    };
  if (text === null) return { text: readable, note: "This value is binary. Change it with agent put." };
  if (isCut)
    return {
      text,
      note: `Only the first ${binarySizeText(valueBytesMax)} are shown. Change the value with agent put.`,
    };
  // A text field would replace carriage returns, and hide other control characters.
  return {
    text,
    note: visible(text) === text ? null : "This value has control characters. Change it with agent put.",
  };
}
