/** When a calendar expression is next true. */
import type { CalendarSpec, Field, Steps } from "./calendar.ts";
import type { TimeZone } from "./time-zone.ts";

const [secondUs, minuteMs, dayMs] = [1e6, 60_000, 86_400_000];
const yearMax = 2199;

/**
 * The first moment after `after`, in milliseconds since 1970, or null if there is none before the year 2200. Each time of the wall clock
 * counts once: where clocks go back the first of the two, where they go forward none.
 */
export function nextElapse(spec: CalendarSpec, after: number, zone: TimeZone): number | null {
  let from = zone.wallClockAt(after) + 0.001;
  for (;;) {
    const wallClock = nextWallClock(spec, from);
    if (wallClock === null) return null;
    const moment = zone.momentOf(wallClock);
    if (moment !== null && moment > after) return moment;
    // Clocks change at full minutes: the rest of this one is as unusable.
    from = (Math.floor(wallClock / minuteMs) + 1) * minuteMs;
  }
}

/** The first wall-clock time at or after `from` that fits. */
function nextWallClock(spec: CalendarSpec, from: number): number | null {
  const start = Math.floor(from / dayMs) * dayMs;
  const today = nextTime(spec, from - start);
  if (today !== null && nextDay(spec, start) === start) return start + today;
  const day = nextDay(spec, start + dayMs);
  return day === null ? null : day + nextTime(spec, 0)!;
}

/** The first day from `from` on that fits; days are their midnights. */
function nextDay(spec: CalendarSpec, from: number): number | null {
  const at = new Date(from);
  let [year, month, day] = [at.getUTCFullYear(), at.getUTCMonth() + 1, at.getUTCDate()];
  while (year <= yearMax) {
    if (nextValue(spec.year, year) !== year)
      [year, month, day] = [nextValue(spec.year, year) ?? yearMax + 1, 1, 1];
    else if (nextValue(spec.month, month) !== month) {
      const next = nextValue(spec.month, month) ?? 13;
      [year, month, day] = next > 12 ? [year + 1, 1, 1] : [year, next, 1];
    } else {
      const found = dayOfMonth(spec, year, month, day);
      if (found !== null) return found;
      [year, month, day] = month === 12 ? [year + 1, 1, 1] : [year, month + 1, 1];
    }
  }
  return null;
}

function dayOfMonth(spec: CalendarSpec, year: number, month: number, from: number): number | null {
  const length = new Date(Date.UTC(year, month, 0)).getUTCDate();
  const days = spec.fromMonthEnd ? spec.day!.map((steps) => fromStart(steps, length)) : spec.day;
  for (let day = nextValue(days, from); day !== null && day <= length; day = nextValue(days, day + 1)) {
    const midnight = Date.UTC(year, month - 1, day);
    // 1970 began on a Thursday.
    if (spec.weekdays === null || spec.weekdays.includes((midnight / dayMs + 3) % 7)) return midnight;
  }
  return null;
}

/**
 * Days counted from the end of a month of this length, counted from its start. A range repeats backwards from its last day:
 * `~8..15/5` of 30 days is 23 and 18.
 */
function fromStart({ start, stop, step }: Steps, length: number): Steps {
  const last = length - start + 1;
  if (stop === null) return { start: last, stop: null, step };
  return { start: last - Math.floor((stop - start) / step) * step, stop: last, step };
}

/** The first time of the day at or after `from`, both in milliseconds since midnight. */
function nextTime(spec: CalendarSpec, from: number): number | null {
  const us = Math.round(from * 1000);
  const [minuteUs, hourUs] = [60 * secondUs, 3600 * secondUs];
  let [hour, minute, second] = [Math.floor(us / hourUs), Math.floor(us / minuteUs) % 60, us % minuteUs];
  while (hour < 24) {
    const nextHour = nextValue(spec.hour, hour) ?? 24;
    if (nextHour !== hour) {
      [hour, minute, second] = [nextHour, 0, 0];
      continue;
    }
    const nextMinute = nextValue(spec.minute, minute) ?? 60;
    if (nextMinute > 59) {
      [hour, minute, second] = [hour + 1, 0, 0];
      continue;
    }
    if (nextMinute !== minute) [minute, second] = [nextMinute, 0];
    const nextSecond = nextValue(spec.second, second);
    if (nextSecond !== null && nextSecond < minuteUs)
      return (hour * hourUs + minute * minuteUs + nextSecond) / 1000;
    [minute, second] = [minute + 1, 0];
  }
  return null;
}

/** The smallest value of the field that is at least `from`; it may lie beyond what the calendar allows. */
function nextValue(field: Field, from: number): number | null {
  if (field === null) return from;
  let least: number | null = null;
  for (const { start, stop, step } of field) {
    const value = start >= from ? start : step === 0 ? null : start + Math.ceil((from - start) / step) * step;
    if (value === null || (stop !== null && value > stop)) continue;
    if (least === null || value < least) least = value;
  }
  return least;
}
