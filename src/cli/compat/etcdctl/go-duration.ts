/** Durations as Go writes and reads them: `5s`, `1m30s`, `1.5h`; `2.697767ms` on the way out. */

export { durationOf } from "../../../base/duration.ts";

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
