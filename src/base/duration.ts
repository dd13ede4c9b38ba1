/** Durations as Go's time.ParseDuration reads them: `5s`, `1m30s`, `1.5h`, `-1ms`, `0`. */

/** Go counts nanoseconds in 64 bits. */
const durationMsMax = 2 ** 63 / 1e6;

const unitMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** Milliseconds, or why there are none. */
export function durationOf(text: string): { readonly ms: number; readonly problem?: string } {
  const quoted = JSON.stringify(text);
  const [, sign, rest] = /^([+-]?)(.*)$/s.exec(text)!;
  if (rest === "0") return { ms: 0 };
  let ms = 0;
  let left = rest!;
  if (left === "") return { ms, problem: `time: invalid duration ${quoted}` };
  while (left !== "") {
    const found = /^(\d+\.?\d*|\.\d+)([^\d.]*)/.exec(left);
    if (!found) return { ms, problem: `time: invalid duration ${quoted}` };
    const [whole, count, unit] = found;
    if (unit === "") return { ms, problem: `time: missing unit in duration ${quoted}` };
    if (!Object.hasOwn(unitMs, unit!))
      return { ms, problem: `time: unknown unit ${JSON.stringify(unit)} in duration ${quoted}` };
    ms += Number(count) * unitMs[unit!]!;
    left = left.slice(whole.length);
  }
  if (ms > durationMsMax) return { ms, problem: `time: invalid duration ${quoted}` };
  return { ms: sign === "-" ? -ms : ms };
}

/** As Go prints it: nanoseconds count, and no unit is larger than needed. */
export function durationText(ms: number): string {
  const nanoseconds = Math.round(ms * 1e6);
  if (nanoseconds === 0) return "0s";
  if (nanoseconds < 1000) return `${nanoseconds}ns`;
  if (nanoseconds < 1e6) return `${nanoseconds / 1e3}µs`;
  if (nanoseconds < 1e9) return `${nanoseconds / 1e6}ms`;
  const seconds = nanoseconds / 1e9;
  const hours = Math.floor(seconds / 3600);
  const minutes = Math.floor(seconds / 60) % 60;
  const left = Number((seconds - hours * 3600 - minutes * 60).toFixed(9));
  return `${hours ? `${hours}h` : ""}${hours || minutes ? `${minutes}m` : ""}${left}s`;
}

/** As people type it: `2h`, where Go prints `2h0m0s`. */
export function shortDurationText(ms: number): string {
  return durationText(ms).replace(/m0s$/, "m").replace(/h0m$/, "h");
}

/** For a sentence, such as `41 s`, `11 min` or `3 days`. It rounds up. */
export function roundedDurationText(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.ceil(seconds / 60);
  if (minutes < 180) return `${minutes} min`;
  const hours = Math.ceil(minutes / 60);
  return hours < 72 ? `${hours} h` : `${Math.ceil(hours / 24)} days`;
}

/** Such as 2026-03-01 13:28:00, in the local time zone. */
export function localTimeText(time: number): string {
  const shifted = new Date(time - 60_000 * new Date(time).getTimezoneOffset());
  return shifted.toISOString().slice(0, 19).replace("T", " ");
}

/** In its largest whole unit, such as `3d`. */
export function ageText(ms: number): string {
  const units = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "m"],
  ] as const;
  const [unitMs, unit] = units.find(([each]) => ms >= each) ?? [1000, "s"];
  return `${Math.max(0, Math.floor(ms / unitMs))}${unit}`;
}
