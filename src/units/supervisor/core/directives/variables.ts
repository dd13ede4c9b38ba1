/** Variables in a command line, replaced just before it runs (fleet.md 11.2). */
import type { Command } from "./command.ts";
import { splitWords } from "./words.ts";

/** What a process gets: names to values. */
export type Environment = ReadonlyMap<string, string>;

/**
 * The argument vector, argv[0] first. `$X` as a whole word becomes the words of its value, none if it is unset; `${X}` becomes the value
 * as it is; `$$` is a dollar sign. `$X` inside a word stays.
 *
 *     X="a b"    echo $X ${X} x$X $$X    ->    echo, a, b, a b, x$X, $X
 */
export function argvOf(command: Command, environment: Environment): readonly string[] {
  if (!command.expandVariables) return command.words;
  return command.words.flatMap((word) => {
    const name = /^\$(?![{$])(.*)$/s.exec(word)?.[1];
    if (name === undefined) return [replaceBraced(word, environment)];
    return splitRelaxed(environment.get(name) ?? "");
  });
}

/** A brace that a colon or the end of the word comes before is no variable. */
function replaceBraced(word: string, environment: Environment): string {
  return word.replace(
    /\$(?:(\$)|\{([^}:]*)(\}|:|$))/g,
    (whole, dollar: string, name: string, end: string) => {
      if (dollar) return "$";
      return end === "}" ? (environment.get(name) ?? "") : whole;
    },
  );
}

/** A value whose quotes are not closed is closed at its end. */
function splitRelaxed(value: string): string[] {
  for (const end of ["", '"', "'"]) {
    const words = splitWords(value + end, "next");
    if (words) return words;
  }
  return [value];
}
