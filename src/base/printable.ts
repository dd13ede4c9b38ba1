/**
 * Makes untrusted text safe for a terminal or a text log. Control characters could move the cursor or forge a line, and bidirectional
 * overrides could reorder one. They are replaced by JSON's escapes, so JSON that passes through `printableLines` keeps its value.
 */

const unsafe = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
const shortEscapes: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

function escapeOf(character: string): string {
  return shortEscapes[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** For one field or one line: newlines and tabs are escaped too. */
export function printable(text: string): string {
  return text.replace(unsafe, escapeOf);
}

/** For text that is already laid out: newlines and tabs stay. */
export function printableLines(text: string): string {
  return text.replace(unsafe, (character) =>
    character === "\n" || character === "\t" ? character : escapeOf(character),
  );
}

/** Template tag that applies `printable` to every interpolated value. */
export function escaping(literals: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return literals.reduce((text, literal, at) => text + printable(String(values[at - 1])) + literal);
}

/** Removes the codes with which a program sets colours in a terminal. */
export function withoutColors(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the codes start with ESC.
  return text.replace(/\x1b\[[\d;]*m/g, "");
}
