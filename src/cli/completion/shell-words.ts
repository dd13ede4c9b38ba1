/** Splits an unfinished shell command into words, and quotes text for it. Nothing is expanded. */

type Quote = "" | "'" | '"';

export interface ShellWords {
  /** The last word is the unfinished one, and may be empty. */
  readonly words: readonly string[];
  /** The quote that is open at the end of the line. */
  readonly quote: Quote;
}

export function shellWords(line: string): ShellWords {
  const words: string[] = [];
  let word: string | null = null;
  let quote: Quote = "";
  for (let at = 0; at < line.length; at++) {
    const character = line[at]!;
    const next = line[at + 1] ?? "";
    if (character === "\\" && (quote === "" || (quote === '"' && '$`"\\\n'.includes(next)))) {
      at++;
      if (next !== "\n") word = (word ?? "") + next;
    } else if (character === quote) quote = "";
    else if (quote === "" && (character === "'" || character === '"')) {
      quote = character;
      word ??= "";
    } else if (quote === "" && /\s/.test(character)) {
      if (word !== null) words.push(word);
      word = null;
    } else word = (word ?? "") + character;
  }
  return { words: [...words, word ?? ""], quote };
}

/** bash inserts a completion as it is, so it must be quoted here. zsh and fish do that themselves. */
export function quotedForBash(text: string, quote: Quote): string {
  if (quote === "'") return text.replaceAll("'", "'\\''");
  if (quote === '"') return text.replace(/[$`"\\]/g, "\\$&").replaceAll("!", '"\\!"');
  return text.replace(/[^\p{L}\p{N}_@%+=:,./-]/gu, "\\$&");
}
