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
