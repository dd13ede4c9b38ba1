/** Text files as editors save them: UTF-8 with or without a byte order mark, or UTF-16. */

/** The replacement character, which stands for bytes that are not valid UTF-8. */
export const undecodable = "\ufffd";

/** The text without its byte order mark. UTF-16 without a mark is recognized by the zero byte in its first character. */
export function decodeTextFile(bytes: Uint8Array): string {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0))
    return new TextDecoder("utf-16le").decode(bytes);
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0))
    return new TextDecoder("utf-16be").decode(bytes);
  return new TextDecoder().decode(bytes);
}

/** For text that arrives decoded, as in an argument or a request. */
export function withoutByteOrderMark(text: string): string {
  return text.replace(/^\ufeff/, "");
}

/** The text with line feeds as line ends, and without the byte order marks that joining files leaves at the start of lines. */
export function withLineFeeds(text: string): string {
  return text.replace(/\r+\n|[\r\u0085\u2028\u2029]/g, "\n").replace(/^\ufeff+/gm, "");
}

/** Why a line or a value cannot be what the operator typed; null if it can. */
export function textProblem(text: string): string | null {
  if (text.includes("\0")) return "contains a zero byte; save the file as UTF-8";
  if (text.includes(undecodable)) return "is not valid UTF-8; save the file as UTF-8";
  const invisible = /[^\P{Cc}\t\n]|[\u200b\u2060\ufeff]/u.exec(text)?.[0];
  if (invisible === undefined) return null;
  const code = invisible.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0");
  return `contains the invisible character U+${code}; remove it`;
}
