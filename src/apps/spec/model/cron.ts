/** Translates the schedules of crontab(5) to calendar expressions, which servers of every release understand. */
import { isTimeZone } from "../../../units/supervisor/core/directives/time-zone.ts";

export type Translation = { readonly calendar: string } | { readonly problem: string };

interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** The names of the values, from `min` on. */
  readonly words?: readonly string[];
}

const weekdays = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
const fields: readonly Field[] = [
  { name: "minute", min: 0, max: 59 },
  { name: "hour", min: 0, max: 23 },
  { name: "day of the month", min: 1, max: 31 },
  { name: "month", min: 1, max: 12, words: "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ") },
  { name: "day of the week", min: 0, max: 7, words: [...weekdays, "Sun"] },
];

const nicknames: ReadonlyMap<string, string> = new Map([
  ["@hourly", "0 * * * *"],
  ["@daily", "0 0 * * *"],
  ["@midnight", "0 0 * * *"],
  ["@weekly", "0 0 * * 0"],
  ["@monthly", "0 0 1 * *"],
  ["@yearly", "0 0 1 1 *"],
  ["@annually", "0 0 1 1 *"],
]);

/** Any other text is returned as it is. A calendar expression has at most four words, so it is never taken for cron syntax. */
export function calendarOf(schedule: string): Translation {
  const [, prefixZone, rest] = /^(?:(?:CRON_)?TZ=(\S+)\s+)?(.*)$/s.exec(schedule.trim())!;
  const words = rest!.replace(/^@\w+/, (name) => nicknames.get(name.toLowerCase()) ?? name).split(/\s+/);
  if (words.length < fields.length) return { calendar: schedule };
  const rejected = (reason: string): Translation => ({
    problem: `the cron schedule "${schedule}" ${reason}`,
  });
  const zones = [prefixZone ?? [], words.slice(fields.length)].flat();
  if (zones.length > 1 || !zones.every((zone) => /^[a-z]/i.test(zone) && isTimeZone(zone)))
    return rejected(
      "must have five fields and at most one time zone such as Europe/Berlin, but no seconds, year or command",
    );
  const values = fields.map((field, at) => valuesOf(words[at]!, field));
  const invalid = fields.find((_, at) => values[at]!.length === 0);
  if (invalid)
    return rejected(
      `has an invalid ${invalid.name}; use *, or values and rising ranges from ${invalid.min} to ${invalid.max}`,
    );
  const monthLengths = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
  if (values[3]!.every((month) => values[2]![0]! > monthLengths[month - 1]!))
    return rejected("names a day that none of its months has; choose an earlier day");
  const [minute, hour, day, month] = fields.map((field, at) => fieldText(values[at]!, field));
  const days = [...new Set(values[4]!.map((value) => weekdays[value % 7]))];
  const expression = (weekday: string, dayOfMonth = "*"): Translation => ({
    calendar: [weekday, `*-${month}-${dayOfMonth}`, `${hour}:${minute}`, ...zones].join(" ").trim(),
  });
  const weekday = days.length === 7 ? "" : days.join();
  // cron requires both day fields to match if one begins with *, and otherwise either of them.
  if (/^[*?]/.test(words[2]!) || /^[*?]/.test(words[4]!)) return expression(weekday, day);
  if (weekday === "" || day === "*") return expression("");
  return rejected(
    `sets both the day of the month and the day of the week; use two jobs to run on either, or "${weekday} *-${month}-${day} ${hour}:${minute}" to run when both match`,
  );
}

/** In ascending order. Empty if the text is invalid. */
function valuesOf(text: string, { min, max, words = [] }: Field): number[] {
  const names = words.map((word) => word.toLowerCase());
  const numberOf = (word: string, least: number): number =>
    /^\d+$/.test(word) ? Number(word) : min + names.indexOf(word.toLowerCase(), least - min);
  const values = new Set<number>();
  for (const part of text.split(",")) {
    const [, from, to, every] =
      /^(\w+)(?:-(\w+))?(?:\/(\d+))?$/.exec(part.replace(/^[*?](?=\/|$)/, `${min}-${max}`)) ?? [];
    if (from === undefined) return [];
    const first = numberOf(from, min);
    const last = numberOf(to ?? (every ? String(max) : from), first);
    const step = Number(every ?? 1);
    if (first < min || last > max || first > last || step < 1 || step > max + 1) return [];
    for (let value = first; value <= last; value += step) values.add(value);
  }
  return [...values].sort((a, b) => a - b);
}

function fieldText(values: readonly number[], { min, max }: Field): string {
  if (values.length > max - min) return "*";
  const texts = values.map((value) => String(value).padStart(2, "0"));
  const step = values[1]! - values[0]!;
  if (values.length < 4 || values.some((value, at) => value !== values[0]! + at * step)) return texts.join();
  return `${texts[0]}..${texts.at(-1)}${step === 1 ? "" : `/${step}`}`;
}
