/** Time spans in systemd's spelling: `1min 30s`, `2.5h`, `infinity`; a number alone is seconds. Read to the microsecond, kept in milliseconds. */

const unitUs: ReadonlyMap<string, number> = new Map(
  (
    [
      [1, "us usec µs μs"],
      [1e3, "ms msec"],
      [1e6, "s sec second seconds"],
      [60e6, "m min minute minutes"],
      [3_600e6, "h hr hour hours"],
      [86_400e6, "d day days"],
      [7 * 86_400e6, "w week weeks"],
      [2_629_800e6, "M month months"],
      [31_557_600e6, "y year years"],
    ] as const
  ).flatMap(([us, names]) => names.split(" ").map((name) => [name, us] as const)),
);

const term = /\s*\+?(\d*)(\.\d+)?(\s*)([a-zA-Z\u00b5\u03bc]*)/y;

/** Longer spans do not fit into systemd's 64 bits of microseconds. */
const usMax = 2 ** 64;

/** Milliseconds, Infinity, or undefined for what is no time span. */
export function parseTimeSpan(text: string): number | undefined {
  const trimmed = text.trim();
  if (trimmed === "infinity") return Number.POSITIVE_INFINITY;
  if (trimmed === "") return undefined;
  let us = 0;
  for (let at = 0; at < trimmed.length; at = term.lastIndex) {
    term.lastIndex = at;
    const [, whole = "", fraction = "", gap, unit] = term.exec(trimmed)!;
    const factor = unit === "" ? 1e6 : unitUs.get(unit!);
    const glued = unit === "" && gap === "" && term.lastIndex < trimmed.length;
    if (factor === undefined || glued || whole + fraction === "") return undefined;
    us += Number(whole) * factor + fractionOf(fraction, factor);
  }
  return us < usMax ? us / 1000 : undefined;
}

/** The same for a timeout; null is `infinity`. */
export function parseTimeout(text: string): number | null | undefined {
  const ms = parseTimeSpan(text);
  return ms === Number.POSITIVE_INFINITY ? null : ms;
}

/** The same for what has to come to an end. */
export function parseFiniteSpan(text: string): number | undefined {
  return parseTimeout(text) ?? undefined;
}

/** `.25` of a unit, digit by digit in whole microseconds, so that no rounding shows. */
function fractionOf(fraction: string, unit: number): number {
  let sum = 0;
  let step = unit;
  for (const digit of fraction.slice(1)) {
    step = Math.floor(step / 10);
    sum += Number(digit) * step;
  }
  return sum;
}

const printed: readonly [us: number, suffix: string, decimals: number][] = [
  [31_557_600e6, "y", 0],
  [2_629_800e6, "month", 0],
  [604_800e6, "w", 0],
  [86_400e6, "d", 0],
  [3_600e6, "h", 0],
  [60e6, "min", 0],
  [1e6, "s", 6],
  [1e3, "ms", 3],
  [1, "us", 0],
];

/** `1min 30s`, as systemctl prints it; null is `infinity`. */
export function formatTimeSpan(span: number | null): string {
  if (span === null || span === Number.POSITIVE_INFINITY) return "infinity";
  const words: string[] = [];
  let us = Math.round(span * 1000);
  for (const [unit, suffix, decimals] of printed) {
    const count = Math.floor(us / unit);
    if (count === 0) continue;
    us -= count * unit;
    if (us > 0 && decimals > 0) {
      words.push(`${count}.${String(us).padStart(decimals, "0")}${suffix}`);
      break;
    }
    words.push(`${count}${suffix}`);
  }
  return words.join(" ") || "0";
}
