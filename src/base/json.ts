/** JSON from clients and other hosts. Parsed, two bytes of text can take a hundred of memory, so a limit on its size is not enough. */

/** An element is a value or a key. The largest deploy has about half a million. */
const jsonLimits = { depth: 128, elements: 600_000 } as const;

/** Looks only at the punctuation, so the text may still be invalid. Null if it is within the limits. */
export function jsonExcess(text: string): string | null {
  let [depth, elements] = [0, 0];
  for (let at = 0; at < text.length; at++) {
    const char = text[at];
    if (char === '"') at = endOfString(text, at);
    else if (char === "]" || char === "}") depth--;
    else if (char === "," || char === ":") elements++;
    else if (char === "[" || char === "{") {
      elements++;
      if (++depth > jsonLimits.depth)
        return `the JSON text is nested more than ${jsonLimits.depth} levels deep`;
    }
    if (elements > jsonLimits.elements)
      return `the JSON text has more than ${jsonLimits.elements} keys and values; send less at once`;
  }
  return null;
}

function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end !== -1; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - backslashes - 1] === "\\") backslashes++;
    if (backslashes % 2 === 0) return end;
  }
  return text.length;
}

/** Throws SyntaxError, as JSON.parse does. */
export function parseLimitedJson(text: string): ReturnType<typeof JSON.parse> {
  const excess = jsonExcess(text);
  if (excess) throw new SyntaxError(excess);
  return JSON.parse(text);
}

/** Null if the text is absent or is not JSON. */
export function jsonOrNull(text: string | null | undefined): ReturnType<typeof JSON.parse> {
  try {
    return JSON.parse(text ?? "null");
  } catch {
    return null;
  }
}

/** Null if the text is not JSON or exceeds the limits. */
export function limitedJsonOrNull(text: string): ReturnType<typeof JSON.parse> {
  return jsonExcess(text) ? null : jsonOrNull(text);
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
