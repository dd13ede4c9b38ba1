/** Flags that may be given several times. yargs keeps the last one only, so they are made one before it sees them. */

/** Every value of an option with `isRepeatable`, as `--file a`, `--file=a` or `-f a`. */
export function allValues(words: readonly string[], names: readonly string[]): string[] {
  const flags = words.slice(0, words.includes("--") ? words.indexOf("--") : undefined);
  return flags.flatMap((word, at) => {
    const [, long, short, inline] = /^(?:--([^=]+)|-[a-z]*([a-z]))(?:=(.*))?$/s.exec(word) ?? [];
    return names.includes(long ?? short ?? "") ? (inline ?? flags[at + 1] ?? []) : [];
  });
}

/** The line with `--iface a --iface b` as `--iface=a b`, where the first one stood. */
export async function withRepeatsJoined(words: readonly string[]): Promise<readonly string[]> {
  if (!words.some((word) => word.startsWith("--"))) return words;
  const { flagTable } = await import("../agent/config/flags.ts");
  // No other command uses one of these names for a flag that cannot be repeated.
  const repeatable = new Set(
    Object.entries(flagTable).flatMap(([name, [, , details]]) => (details?.repeatable ? [name] : [])),
  );
  const joined: string[] = [];
  const places = new Map<string, number>();
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!;
    if (word === "--") return [...joined, ...words.slice(at)];
    const [, flag = "", inline] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const value = inline ?? words[at + 1];
    // A flag where a value should be is for yargs to complain about.
    if (!repeatable.has(flag) || value === undefined || (inline === undefined && value.startsWith("--"))) {
      joined.push(word);
      continue;
    }
    if (inline === undefined) at++;
    const place = places.get(flag);
    if (place !== undefined) joined[place] += ` ${value}`;
    else places.set(flag, joined.push(`--${flag}=${value}`) - 1);
  }
  return joined;
}
