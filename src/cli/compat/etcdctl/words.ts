/**
 * Keys and values are bytes, words of a command line are text. A byte that is not UTF-8 travels in a word as a lone surrogate
 * (U+DC80 to U+DCFF), as in Python, so that `etcdctl put k $'\xff'` stores what the shell gave.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { utf8 } from "../../../base/bytes.ts";
import { usesProc } from "../../../host/proc.ts";

const surrogateBase = 0xdc00;

/** The text of any bytes; `bytesOf` is the way back. */
export function wordOf(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return utf8.decode(bytes);
  let word = "";
  for (let at = 0; at < bytes.length; ) {
    const length = characterAt(bytes, at);
    word +=
      length === 0
        ? String.fromCharCode(surrogateBase + bytes[at]!)
        : utf8.decode(bytes.subarray(at, at + length));
    at += Math.max(length, 1);
  }
  return word;
}

export function bytesOf(word: string): Uint8Array {
  if (word.isWellFormed()) return Buffer.from(word, "utf8");
  const pieces = word.split(/([\udc80-\udcff](?<![\ud800-\udbff][\udc80-\udcff]))/);
  return Buffer.concat(
    pieces.map((piece) =>
      piece.length === 1 && !piece.isWellFormed()
        ? Buffer.of(piece.charCodeAt(0) - surrogateBase)
        : Buffer.from(piece, "utf8"),
    ),
  );
}

/** How many bytes the UTF-8 character at `at` has; 0 if there is none. */
export function characterAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  const length =
    first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 0;
  return isUtf8(bytes.subarray(at, at + length)) ? length : 0;
}

/** Node decodes the command line and loses what is not UTF-8; the system still has it. */
export function withoutLoss(words: readonly string[]): readonly string[] {
  if (!words.some((word) => word.includes("\ufffd")) || !usesProc()) return words;
  const line = readFileSync("/proc/self/cmdline");
  const all: string[] = [];
  for (let start = 0; start < line.length; ) {
    const end = line.indexOf(0, start);
    all.push(wordOf(line.subarray(start, end)));
    start = end + 1;
  }
  return all.slice(-words.length);
}
