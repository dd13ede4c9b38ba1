/** Wall-clock time in a time zone, from the rules that come with the JavaScript engine. Wall-clock times are milliseconds as if the zone were UTC. */

const dayMs = 86_400_000;

/** Zones change their offset at full quarters of an hour only. */
const quarterMs = 900_000;
const knownOffsetsMax = 64;

/** Whether the name is one of the time zone database. */
export function isTimeZone(name: string): boolean {
  try {
    new Intl.DateTimeFormat("en", { timeZone: name });
    return true;
  } catch {
    return false;
  }
}

export class TimeZone {
  readonly #format: Intl.DateTimeFormat;
  /** By quarter of an hour: to ask the engine costs some 50 microseconds. */
  readonly #offsets = new Map<number, number>();

  constructor(name: string) {
    this.#format = new Intl.DateTimeFormat("en", {
      timeZone: name,
      calendar: "gregory",
      numberingSystem: "latn",
      hourCycle: "h23",
      year: "numeric",
      month: "numeric",
      day: "numeric",
      hour: "numeric",
      minute: "numeric",
      second: "numeric",
    });
  }

  /** What a clock on the wall shows at this moment. */
  wallClockAt(epochMs: number): number {
    return epochMs + this.#offsetAt(epochMs);
  }

  /** The moment at which the clock shows this: the first of two in autumn, null for an hour that spring leaves out. */
  momentOf(wallClock: number): number | null {
    // One change of the clocks lies between these two at most.
    const offsets = [this.#offsetAt(wallClock - dayMs), this.#offsetAt(wallClock + dayMs)];
    const moments = offsets
      .map((offset) => wallClock - offset)
      .filter((moment) => this.wallClockAt(moment) === wallClock);
    return moments.length > 0 ? Math.min(...moments) : null;
  }

  #offsetAt(epochMs: number): number {
    const quarter = Math.floor(epochMs / quarterMs) * quarterMs;
    const known = this.#offsets.get(quarter);
    if (known !== undefined) return known;
    if (this.#offsets.size >= knownOffsetsMax) this.#offsets.clear();
    const offset = this.#wallClockOf(quarter) - quarter;
    this.#offsets.set(quarter, offset);
    return offset;
  }

  #wallClockOf(epochMs: number): number {
    const part = new Map(this.#format.formatToParts(epochMs).map(({ type, value }) => [type, Number(value)]));
    const [year, month, day] = [part.get("year")!, part.get("month")!, part.get("day")!];
    return Date.UTC(year, month - 1, day, part.get("hour")!, part.get("minute")!, part.get("second")!);
  }
}
