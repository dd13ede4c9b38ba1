/** Recent restarts. A replica that is healthy between its crashes shows them only as a rising count. */

const windowMs = 10 * 60_000;
/** A loop has ended when the replica has run for this long, and for as long as its last restarts took together. */
const calmMs = 60_000;
export const crashLoopRestarts = 3;

interface Entry {
  readonly firstSeenAt: number;
  readonly count: number;
  /** Of the latest restarts. */
  readonly times: readonly number[];
}

export class RestartLog {
  #before = new Map<string, Entry>();
  #seen = new Map<string, Entry>();

  /** `unknown`: the replica has not been reported yet, or has restarted often but has not been watched long enough to tell when. */
  observe(unit: string, reported: number | undefined, now: number): "looping" | "calm" | "unknown" {
    if (reported === undefined && !this.#before.has(unit)) return "unknown";
    const last = this.#before.get(unit) ?? { firstSeenAt: now, count: reported ?? 0, times: [] };
    const count = reported ?? last.count;
    const added = Array.from({ length: Math.min(crashLoopRestarts, count - last.count) }, () => now);
    const times = [...last.times, ...added].filter((time) => now - time < windowMs).slice(-crashLoopRestarts);
    this.#seen.set(unit, { firstSeenAt: last.firstSeenAt, count, times });
    if (times.length === crashLoopRestarts)
      return now - times.at(-1)! < Math.max(calmMs, times.at(-1)! - times[0]!) ? "looping" : "calm";
    return count >= crashLoopRestarts && now - last.firstSeenAt < windowMs ? "unknown" : "calm";
  }

  /** Ends a round, and drops the units that it has not seen. */
  forgetOthers(): void {
    [this.#before, this.#seen] = [this.#seen, new Map()];
  }
}
