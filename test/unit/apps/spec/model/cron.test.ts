import { test } from "tap";
import { nextTick } from "../../../../../src/apps/rollout/controller/core/jobs/job.ts";
import { calendarOf } from "../../../../../src/apps/spec/model/cron.ts";

test("cron schedules run at cron's times", async (t) => {
  // The next three runs after Saturday, 2 January 2027, 10:00 UTC.
  for (const [schedule, runs] of Object.entries({
    "* * * * *": "01-02T10:01 01-02T10:02 01-02T10:03",
    "*/25 * * * *": "01-02T10:25 01-02T10:50 01-02T11:00",
    "*/60 * * * *": "01-02T11:00 01-02T12:00 01-02T13:00",
    "5/15 9-17 * * 1-5": "01-04T09:05 01-04T09:20 01-04T09:35",
    " 0\t3  */2 * * ": "01-03T03:00 01-05T03:00 01-07T03:00",
    "0 0 * * 7": "01-03T00:00 01-10T00:00 01-17T00:00",
    "@weekly": "01-03T00:00 01-10T00:00 01-17T00:00",
    "0 0 ? * FRI-sun": "01-03T00:00 01-08T00:00 01-09T00:00",
    "0 0 * * 0-1": "01-03T00:00 01-04T00:00 01-10T00:00",
    "0 0 */2 * mon": "01-11T00:00 01-25T00:00 02-01T00:00",
    "0 0 15 * 0-6": "01-03T00:00 01-04T00:00 01-05T00:00",
    "30 4 1 */3,Feb *": "02-01T04:30 04-01T04:30 07-01T04:30",
    "0 3 * * * Europe/Berlin": "01-03T02:00 01-04T02:00 01-05T02:00",
    "CRON_TZ=Europe/Berlin @daily": "01-02T23:00 01-03T23:00 01-04T23:00",
  })) {
    let time = Date.UTC(2027, 0, 2, 10);
    const next = () => {
      time = nextTick(calendarOf(schedule).calendar, time);
      return new Date(time).toISOString().slice(5, 16);
    };
    t.equal([next(), next(), next()].join(" "), runs, schedule);
  }
});

test("calendar expressions stay as they are", async (t) => {
  for (const calendar of ["weekly", "@1800000000", "Mon *-*-* 03:00 Europe/Berlin", "*:0/5"])
    t.same(calendarOf(calendar), { calendar });
});

test("errors name the cause", async (t) => {
  for (const [schedule, problem] of Object.entries({
    "60 * * * *": /invalid minute/,
    "*/90 * * * *": /invalid minute/,
    "*/0 * * * *": /invalid minute/,
    "0 22-2 * * *": /invalid hour/,
    "0 0 31 2,4 *": /none of its months/,
    "0 0 L * *": /invalid day of the month/,
    "0 0 * * 1#2": /invalid day of the week/,
    "0 0 3 * * *": /five fields/,
    "0 3 * * * /bin/backup": /five fields/,
    "0 3 1-7 * 1": /two jobs .* "Mon \*-\*-01..07 03:00"/,
  }))
    t.match(calendarOf(schedule), { problem }, schedule);
});
