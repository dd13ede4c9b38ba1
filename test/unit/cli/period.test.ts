/** `--since` and `--until`, on the day after a change to summer time. */
import { test } from "tap";
import { Arguments } from "../../../src/cli/command.ts";
import { announcePeriod, periodOf } from "../../../src/cli/period.ts";

process.env.TZ = "Europe/Berlin";
const now = Date.parse("2026-03-29T22:30:00Z");

test("the forms of a time", async (t) => {
  const sinceOf = (since: string) => periodOf(new Arguments({ since }), now).since;
  const cases = {
    "2026-03-29": "2026-03-29T00:00Z",
    "2026-03-29 00:00": "2026-03-28T23:00Z",
    today: "2026-03-29T22:00Z",
    yesterday: "2026-03-28T23:00Z",
    "yesterday 18:00": "2026-03-29T16:00Z",
    "0:10": "2026-03-29T22:10Z",
    "13:28:05": "2026-03-29T11:28:05Z",
    "1d": "2026-03-28T22:30Z",
  };
  for (const [text, time] of Object.entries(cases)) t.equal(sinceOf(text), Date.parse(time), text);
  for (const text of ["", " ", "25:00", "13:60", "tomorrow"]) t.throws(() => sinceOf(text), /--since/, text);
});

test("the period is named", async (t) => {
  const noteOf = async (flags: Record<string, string>, screen: object | null = null) => {
    let note = "";
    const terminal = { complain: (line: string) => (note += line), screen: async () => screen };
    await announcePeriod(new Arguments(flags), now, terminal as never);
    return note;
  };
  t.equal(
    await noteOf({ since: "2026-03-29", until: "today" }),
    "Period: since 2026-03-29 01:00:00 until 2026-03-30 00:00:00 (Europe/Berlin); a date alone means midnight UTC",
  );
  t.equal(await noteOf({ since: "1h" }, {}), "Period: since 2026-03-29 23:30:00 (Europe/Berlin)");
  t.equal(await noteOf({ since: "1h" }), "", "a script with a duration stays silent");
  t.equal(await noteOf({}, {}), "");
});
