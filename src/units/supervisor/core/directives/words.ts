/**
 * Words as systemd splits them: at blanks, with quotes and backslashes. Quotes count anywhere in a word and vanish: `a"b c"d` is one
 * word, `ab cd`. An escape that means nothing stays as it is written.
 */
import { utf8 } from "../../../../base/bytes.ts";

/** What a backslash does. c: C's escapes, others stay as they are. strict: others are an error. next: takes the next character as it is. */
export type Escapes = "c" | "strict" | "next";

export type WordResult =
  | { readonly type: "word"; readonly word: string; readonly end: number }
  /** Only blanks were left. */
  | { readonly type: "end" }
  /** A quote that is never closed, a backslash that ends the text inside one, or an escape that `strict` does not know. */
  | { readonly type: "malformed" };

const blank = /[ \t\n\r]/;

export function isBlank(char: string | undefined): boolean {
  return char !== undefined && blank.test(char);
}

/** The position of the first character from `at` on that is not blank. */
export function skipBlanks(text: string, at: number): number {
  while (isBlank(text[at])) at++;
  return at;
}

/** The word that begins at or behind `from`; `end` is where the next one may be looked for. */
export function nextWord(text: string, from: number, escapes: Escapes): WordResult {
  let at = skipBlanks(text, from);
  if (at >= text.length) return { type: "end" };
  const word = new WordBuilder();
  let quote = "";
  for (; at < text.length; at++) {
    const char = text[at]!;
    if (char === "\\") {
      if (at + 1 === text.length && quote !== "") return { type: "malformed" };
      if (escapes === "strict" && !readEscape(text, at + 1)) return { type: "malformed" };
      at = word.addEscape(text, at, escapes);
    } else if (quote !== "") {
      if (char === quote) quote = "";
      else word.add(char);
    } else if (char === '"' || char === "'") quote = char;
    else if (isBlank(char)) break;
    else word.add(char);
  }
  if (quote !== "") return { type: "malformed" };
  return { type: "word", word: word.text(), end: skipBlanks(text, at) };
}

/** The words, and what is left from the first malformed one on. */
export function leadingWords(text: string, escapes: Escapes): { words: string[]; rest: string } {
  const words: string[] = [];
  for (let at = 0; ; ) {
    const next = nextWord(text, at, escapes);
    if (next.type !== "word") return { words, rest: next.type === "end" ? "" : text.slice(at) };
    words.push(next.word);
    at = next.end;
  }
}

/** All words, or null if a quote is never closed. */
export function splitWords(text: string, escapes: Escapes): string[] | null {
  const { words, rest } = leadingWords(text, escapes);
  return rest === "" ? words : null;
}

/** Collects a word. Bytes written as `\xNN` may together be one character of UTF-8, so they are decoded at the end. */
class WordBuilder {
  #text = "";
  #bytes: Uint8Array[] | null = null;

  add(text: string): void {
    this.#text += text;
  }

  text(): string {
    if (!this.#bytes) return this.#text;
    return utf8.decode(Buffer.concat([...this.#bytes, utf8.encode(this.#text)]));
  }

  /** Takes the escape whose backslash is at `at`; returns the position of its last character. */
  addEscape(text: string, at: number, escapes: Escapes): number {
    if (escapes === "next") {
      this.add(text[at + 1] ?? "");
      return at + 1;
    }
    const sequence = readEscape(text, at + 1);
    if (!sequence) {
      this.add(`\\${text[at + 1] ?? ""}`);
      return at + 1;
    }
    if (sequence.byte === undefined) this.add(sequence.text);
    else this.#addByte(sequence.byte);
    return at + sequence.length;
  }

  #addByte(byte: number): void {
    this.#bytes ??= [];
    this.#bytes.push(utf8.encode(this.#text), Uint8Array.of(byte));
    this.#text = "";
  }
}

const simpleEscapes: ReadonlyMap<string, string> = new Map([
  ["a", "\x07"],
  ["b", "\b"],
  ["f", "\f"],
  ["n", "\n"],
  ["r", "\r"],
  ["t", "\t"],
  ["v", "\v"],
  ["\\", "\\"],
  ['"', '"'],
  ["'", "'"],
  ["s", " "],
]);

interface Escape {
  readonly text: string;
  /** Instead of `text`: one byte, which need not be a character. */
  readonly byte?: number;
  /** Characters behind the backslash. */
  readonly length: number;
}

const numericEscape = /x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-7]{3})/y;

/** The escape whose first character behind the backslash is at `at`; null if it means nothing. NUL cannot be written. */
function readEscape(text: string, at: number): Escape | null {
  const simple = simpleEscapes.get(text[at] ?? "");
  if (simple !== undefined) return { text: simple, length: 1 };
  numericEscape.lastIndex = at;
  const match = numericEscape.exec(text);
  if (!match) return null;
  const [whole, byte, short, long, octal] = match;
  const code = octal ? Number.parseInt(octal, 8) : Number.parseInt((byte ?? short ?? long)!, 16);
  if (code === 0) return null;
  if (byte || octal) return code > 255 ? null : { text: "", byte: code, length: whole.length };
  const character = code <= 0x10ffff && !(code >= 0xd800 && code < 0xe000);
  return character ? { text: String.fromCodePoint(code), length: whole.length } : null;
}
