/** Small values of settings. Every reader returns undefined for what it does not understand; the setting is then passed over. */

const truths: ReadonlyMap<string, boolean> = new Map([
  ...["1", "yes", "y", "true", "t", "on"].map((word) => [word, true] as const),
  ...["0", "no", "n", "false", "f", "off"].map((word) => [word, false] as const),
]);

export function parseBoolean(text: string): boolean | undefined {
  return truths.get(text.toLowerCase());
}

/** A reader of whole numbers within bounds. */
export function integerWithin(min: number, max: number): (text: string) => number | undefined {
  return (text) => {
    const value = /^[+-]?(?:\d+|0x[0-9a-f]+)$/i.test(text) ? Number(text.replace(/^\+/, "")) : Number.NaN;
    return value >= min && value <= max ? value : undefined;
  };
}

/** Permissions in octal. */
export function parseMode(text: string): number | undefined {
  const mode = /^[0-7]+$/.test(text) ? Number.parseInt(text, 8) : Number.NaN;
  return mode <= 0o7777 ? mode : undefined;
}

/** A reader for one of a few words. */
export function oneOf<Word extends string>(...words: Word[]): (text: string) => Word | undefined {
  return (text) => words.find((word) => word === text);
}

const sizeExponents = ["", "K", "M", "G", "T", "P", "E"];
const sizeTerm = /\s*(\d+)(?:\.(\d+))?(\s*)([KMGTPE]?)(B?)/y;

/** Bytes: `1G 512M`, `1.5K`; the letters are powers of 1024. */
export function parseSize(text: string): number | undefined {
  const trimmed = text.trim();
  let bytes = 0;
  let largest = Number.POSITIVE_INFINITY;
  for (let at = 0; at < trimmed.length; at = sizeTerm.lastIndex) {
    sizeTerm.lastIndex = at;
    const match = sizeTerm.exec(trimmed);
    const exponent = sizeExponents.indexOf(match?.[4] ?? "-");
    // Each term must be of a smaller unit than the one before.
    if (!match || exponent >= largest) return undefined;
    largest = exponent;
    bytes += Number(`${match[1]}.${match[2] ?? 0}`) * 1024 ** exponent;
  }
  return trimmed === "" ? undefined : Math.floor(bytes);
}

/** An absolute path without doubled slashes and without `..`. */
export function parseAbsolutePath(text: string): string | undefined {
  if (!text.startsWith("/")) return undefined;
  const path = simplifyPath(text);
  return path.split("/").includes("..") ? undefined : path;
}

/** `/a//b/./c/` is `/a/b/c`. */
export function simplifyPath(path: string): string {
  const parts = path.split("/").filter((part) => part !== "" && part !== ".");
  return (path.startsWith("/") ? "/" : "") + parts.join("/");
}
