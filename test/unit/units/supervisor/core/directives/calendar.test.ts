/** Calendar expressions: moments that `systemd-analyze calendar` of 252 names; where the tool is there, it is asked anew, at random too. */
import { spawnSync } from "node:child_process";
import { test } from "tap";
import { parseCalendar } from "../../../../../../src/units/supervisor/core/directives/calendar.ts";
import { nextElapse } from "../../../../../../src/units/supervisor/core/directives/calendar-next.ts";
import { TimeZone } from "../../../../../../src/units/supervisor/core/directives/time-zone.ts";
import { type SeededRandom, seededRandom } from "../../../../../support/random.ts";

const noon = "2026-03-10T12:00:00Z";

/** The next moments in UTC, to the second, without their common tail. */
const cases: [text: string, zone: string, after: string, ...moments: string[]][] = [
  ["minutely", "UTC", noon, "2026-03-10T12:01:00", "2026-03-10T12:02:00"],
  ["weekly Europe/Berlin", "UTC", noon, "2026-03-15T23:00:00", "2026-03-22T23:00:00"],
  ["Mon,Wed..Fri 5:3", "UTC", noon, "2026-03-11T05:03:00", "2026-03-12T05:03:00", "2026-03-13T05:03:00"],
  ["Mon,Fri *-01/2-01,03 *:30:45", "UTC", noon, "2026-05-01T00:30:45", "2026-05-01T01:30:45"],
  ["*-02-29", "UTC", noon, "2028-02-29T00:00:00", "2032-02-29T00:00:00"],
  ["*~1", "UTC", noon, "2026-03-31T00:00:00", "2026-04-30T00:00:00"],
  ["*-*~8..15/5,6", "America/New_York", "2028-06-11T18:49:13Z", "2028-06-18T04:00:00", "2028-06-23T04:00:00"],
  ["*:0/20", "UTC", noon, "2026-03-10T12:20:00", "2026-03-10T12:40:00", "2026-03-10T13:00:00"],
  ["2000-01-01", "UTC", noon],
  // Clocks go forward: 02:30 is left out. They go back: each time of the wall clock counts once.
  ["*-*-* 02:30", "Europe/Berlin", "2026-03-28T12:00:00Z", "2026-03-30T00:30:00", "2026-03-31T00:30:00"],
  ["*:0/30", "Europe/Berlin", "2026-03-29T00:10:00Z", "2026-03-29T00:30:00", "2026-03-29T01:00:00"],
  ["hourly", "Europe/Berlin", "2026-10-24T23:30:00Z", "2026-10-25T00:00:00", "2026-10-25T02:00:00"],
];

const refused = [
  ..."*/2|Sat..Mon|05|2012|*-*-32|*-13-1|24:00|*:60|5:0:60|Mon..|Mon Tue|*-*-* 12:00 Foo/Bar|*-*-*T12:00".split(
    "|",
  ),
  ..."5/0:0|*:0/60|*:5..3|* *:*|*|2026-*|*-2~1/1|Tues|".split("|"),
];

function ours(text: string, zone: string, after: number, count: number): string[] | null {
  const spec = parseCalendar(text);
  if (!spec) return null;
  const moments: string[] = [];
  const timeZone = new TimeZone(spec.timeZone ?? zone);
  for (let at = nextElapse(spec, after, timeZone); at !== null && moments.length < count; ) {
    moments.push(new Date(at).toISOString().slice(0, 19));
    at = nextElapse(spec, at, timeZone);
  }
  return moments;
}

test("next moments", async (t) => {
  for (const [text, zone, after, ...moments] of cases)
    t.strictSame(ours(text, zone, Date.parse(after), moments.length), moments, `${text} in ${zone}`);
  for (const text of refused) t.equal(parseCalendar(text), undefined, text);
});

function theirs(text: string, zone: string, after: number): string[] | null {
  const { stdout } = spawnSync(
    "systemd-analyze",
    ["calendar", `--base-time=@${after / 1000}`, "--iterations=3", "--", text],
    { encoding: "utf8", env: { ...process.env, TZ: zone, SYSTEMD_COLORS: "0" } },
  );
  if (!stdout.includes("Normalized form")) return null;
  return [...stdout.matchAll(/: \w+ (\S+) (\S+) UTC$/gm)].map(([, day, time]) => `${day}T${time}`);
}

const zones = ["UTC", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe"];

/** An expression without the few that systemd refuses for no reason, such as `*~6,28` and `*:*:5..5`. */
function randomExpression(random: SeededRandom): string {
  const field = (low: number, high: number): string => {
    const start = low + random.below(high - low - 1);
    return random.pick([
      "*",
      `${start}`,
      `${start}/2`,
      `${start}..${high}`,
      `${start}..${high}/2`,
      `${start},${high}`,
    ]);
  };
  const weekdays = random.pick(["", "", "Mon ", "Tue..Thu ", "Sat,Sun "]);
  const day = random.chance(0.2) ? `~${1 + random.below(28)}` : `-${field(1, 31)}`;
  const date = random.chance(0.3)
    ? ""
    : `${random.chance(0.7) ? "*" : field(2024, 2040)}-${field(1, 12)}${day} `;
  return `${weekdays}${date}${field(0, 23)}:${field(0, 59)}${random.chance(0.3) ? `:${field(0, 59)}` : ""}`;
}

const tool = spawnSync("systemd-analyze", ["--version"]);
const skip = tool.status === 0 ? false : "systemd-analyze is not installed";

test("systemd-analyze agrees", { skip }, async (t) => {
  for (const [text, zone, after] of cases)
    t.strictSame(ours(text, zone, Date.parse(after), 3), theirs(text, zone, Date.parse(after)), text);
  for (const text of refused) t.equal(theirs(text, "UTC", Date.parse(noon)), null, text);
  const random = seededRandom(7);
  for (let round = 0; round < 30; round++) {
    const text = randomExpression(random);
    const zone = zones[round % zones.length]!;
    // Around the days on which clocks change.
    const after = Date.parse(round % 2 ? "2026-03-28T00:00:00Z" : "2026-10-24T00:00:00Z") + round * 1_234_000;
    t.strictSame(ours(text, zone, after, 3), theirs(text, zone, after), `${text} in ${zone} after ${after}`);
  }
});
