/**
 * Calendar expressions of `OnCalendar=` (fleet.md 11.6): `Mon..Fri *-*-01,15 08..18/2:30 Europe/Berlin`. This file reads them;
 * calendar-next.ts finds the next moment.
 */
import { isTimeZone } from "./time-zone.ts";

/** The values start, start + step ... up to `stop`, or as far as the field goes. A single value has step 0. */
export interface Steps {
  readonly start: number;
  readonly stop: number | null;
  readonly step: number;
}

/** Alternatives; null is any value. */
export type Field = readonly Steps[] | null;

export interface CalendarSpec {
  /** 0 is Monday; null is any day. */
  readonly weekdays: readonly number[] | null;
  readonly year: Field;
  readonly month: Field;
  readonly day: Field;
  /** `~`: days count from the end of the month, 1 is the last. */
  readonly fromMonthEnd: boolean;
  readonly hour: Field;
  readonly minute: Field;
  /** In microseconds. */
  readonly second: Field;
  /** Null: the machine's own. */
  readonly timeZone: string | null;
}

const second = 1e6;

const keywords: ReadonlyMap<string, string> = new Map([
  ["minutely", "*-*-* *:*:00"],
  ["hourly", "*-*-* *:00:00"],
  ["daily", "*-*-* 00:00:00"],
  ["weekly", "Mon *-*-* 00:00:00"],
  ["monthly", "*-*-01 00:00:00"],
  ...["quarterly"].map((word) => [word, "*-01,04,07,10-01 00:00:00"] as const),
  ...["semiannually", "semi-annually", "biannually", "bi-annually"].map(
    (word) => [word, "*-01,07-01 00:00:00"] as const,
  ),
  ...["yearly", "annually"].map((word) => [word, "*-01-01 00:00:00"] as const),
]);

/** Reads an expression; undefined if it is none, or if it can never be true. */
export function parseCalendar(text: string): CalendarSpec | undefined {
  const { expression, timeZone } = withoutTimeZone(text);
  if (expression.startsWith("@")) return momentOf(expression.slice(1));
  const words = (keywords.get(expression.toLowerCase()) ?? expression).split(/ +/);
  const weekdays = /^[a-z]/i.test(words[0]!) ? parseWeekdays(words.shift()!) : null;
  const time = words.at(-1)?.includes(":") ? words.pop()! : "00:00:00";
  const date = words.shift() ?? "*-*-*";
  if (weekdays === undefined || words.length > 0 || text === "") return undefined;
  const [dateFields, timeFields] = [parseDate(date), parseTime(time)];
  return dateFields && timeFields && { weekdays, ...dateFields, ...timeFields, timeZone };
}

/** The last word may name a time zone. */
function withoutTimeZone(text: string): { expression: string; timeZone: string | null } {
  const [, expression, word] = /^(.*\S) +([A-Za-z]\S*)$/.exec(text) ?? [];
  if (expression === undefined || !isTimeZone(word!)) return { expression: text, timeZone: null };
  return { expression, timeZone: word!.toUpperCase() === "UTC" ? "UTC" : word! };
}

const dayNames = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/** `Mon,Wed..Fri`. A range must not pass the end of the week. */
function parseWeekdays(text: string): number[] | undefined {
  const days = new Set<number>();
  for (const range of text.replace(/,$/, "").split(",")) {
    const [from, to, ...more] = range.split(/\.\.|-/).map(weekdayNamed);
    const last = to ?? from;
    if (from === undefined || from < 0 || last === undefined || last < from || more.length > 0)
      return undefined;
    for (let day = from; day <= last; day++) days.add(day);
  }
  return [...days].sort();
}

function weekdayNamed(word: string): number {
  const lower = word.toLowerCase();
  return dayNames.findIndex((name) => name === lower || name.slice(0, 3) === lower);
}

/** `[year-]month-day`, with `~` instead of the last hyphen to count from the month's end. */
function parseDate(text: string): Pick<CalendarSpec, "year" | "month" | "day" | "fromMonthEnd"> | undefined {
  const match = /^(?:([^-~]+)-)?([^-~]+)([-~])([^-~]+)$/.exec(text);
  if (!match) return undefined;
  const fromMonthEnd = match[3] === "~" && match[4] !== "*";
  const year = parseField(match[1] ?? "*", { min: 1970, max: 2199, read: wholeYear });
  const month = parseField(match[2]!, { min: 1, max: 12, read: whole });
  const day = parseField(match[4]!, {
    min: 1,
    max: fromMonthEnd ? 28 : 31,
    read: whole,
    backwards: fromMonthEnd,
  });
  if (year === undefined || month === undefined || day === undefined) return undefined;
  return { year, month, day, fromMonthEnd };
}

/** `hour:minute[:second]`. */
function parseTime(text: string): Pick<CalendarSpec, "hour" | "minute" | "second"> | undefined {
  const [hours, minutes, seconds = "0", ...more] = text.split(":");
  const hour = parseField(hours!, { min: 0, max: 23, read: whole });
  const minute = parseField(minutes!, { min: 0, max: 59, read: whole });
  const every: Field = [{ start: 0, stop: null, step: second }];
  const read = { min: 0, max: 60 * second - 1, read: microseconds, unit: second };
  const secondField = seconds === "*" ? every : parseField(seconds, read);
  if (hour === undefined || minute === undefined || !secondField || more.length > 0) return undefined;
  return { hour, minute, second: secondField };
}

interface FieldRules {
  readonly min: number;
  readonly max: number;
  readonly read: (text: string) => number;
  /** The step of a range that names none. */
  readonly unit?: number;
  /** Values fall as time goes on. */
  readonly backwards?: boolean;
}

/** `*`, or a list of `start[..stop][/step]`. */
function parseField(text: string, rules: FieldRules): Field | undefined {
  if (text === "*") return null;
  const parts = text.split(",").map((part) => parseSteps(part, rules));
  return parts.every((part) => part !== undefined) ? parts : undefined;
}

function parseSteps(text: string, rules: FieldRules): Steps | undefined {
  const [, from, to, every] = /^([\d.]*?\d)(?:\.\.([\d.]+))?(?:\/([\d.]+))?$/.exec(text) ?? [];
  if (from === undefined) return undefined;
  const start = rules.read(from);
  const stop = to === undefined ? null : rules.read(to);
  const given = every === undefined ? undefined : (rules.unit ? rules.read : whole)(every);
  const step = given ?? (stop === null ? 0 : (rules.unit ?? 1));
  const valid = given !== 0 && isWithin(start, rules) && (stop === null || isWithin(stop, rules));
  return valid && repeats({ start, stop, step }, rules) ? { start, stop, step } : undefined;
}

function isWithin(value: number, { min, max }: FieldRules): boolean {
  return value >= min && value <= max;
}

/** A range must not end before it begins, and without an end the first repetition must still lie within the field. */
function repeats({ start, stop, step }: Steps, { min, max, backwards }: FieldRules): boolean {
  if (step > max - min) return false;
  if (stop !== null) return start <= stop;
  return backwards ? start - step >= min : start + step <= max;
}

function whole(text: string): number {
  return /^\d+$/.test(text) ? Number(text) : Number.NaN;
}

/** 26 is 2026, 90 is 1990. */
function wholeYear(text: string): number {
  const year = whole(text);
  if (year >= 100) return year;
  return year < 70 ? year + 2000 : year + 1900;
}

function microseconds(text: string): number {
  return /^\d+(\.\d+)?$/.test(text) ? Math.round(Number(text) * second) : Number.NaN;
}

/** `@` and seconds since 1970: one moment. */
function momentOf(text: string): CalendarSpec | undefined {
  const seconds = whole(text);
  if (Number.isNaN(seconds)) return undefined;
  const [, ...parts] = /(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)/.exec(new Date(seconds * 1000).toISOString())!;
  const [year, month, day, hour, minute, at] = parts.map(
    (part): Field => [{ start: Number(part), stop: null, step: 0 }],
  );
  return {
    weekdays: null,
    year: year!,
    month: month!,
    day: day!,
    fromMonthEnd: false,
    hour: hour!,
    minute: minute!,
    second: [{ start: at![0]!.start * second, stop: null, step: 0 }],
    timeZone: "UTC",
  };
}
