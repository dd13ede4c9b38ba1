/** Writes text so that a service manager reads it back unchanged. */
import { utf8 } from "../../../../base/bytes.ts";

/** One word of a command line that reaches the program unchanged (systemd.service(5), "Command lines"). */
export function argument(text: string): string {
  return /^[\w@=:,./-]+$/.test(text) ? text : quoted(text.split("$").join("$$"));
}

export function quoted(text: string): string {
  const escaped = (char: string): string =>
    [...utf8.encode(char)].map((byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
  return `"${withoutSpecifiers(text)
    .replace(/["\\]/g, "\\$&")
    .replace(/[^ -~]/gu, escaped)}"`;
}

/** BindPaths= has quotes and backslashes, but no C escapes. */
export function quotedPath(path: string): string {
  return `"${withoutSpecifiers(path)
    .replace(/["\\]/g, "\\$&")
    .replace(/\p{Cc}/gu, "?")}"`;
}

export function withoutSpecifiers(text: string): string {
  return text.replaceAll("%", "%%");
}
