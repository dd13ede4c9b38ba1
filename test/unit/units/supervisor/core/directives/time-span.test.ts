/** Time spans as `systemd-analyze timespan` of 252 reads and prints them; where the tool is there, it is asked anew. */
import { spawnSync } from "node:child_process";
import { test } from "tap";
import {
  formatTimeSpan,
  parseTimeSpan,
} from "../../../../../../src/units/supervisor/core/directives/time-span.ts";

const spans: [text: string, printed: string | undefined][] = [
  ["5", "5s"],
  ["0", "0"],
  ["1h30m", "1h 30min"],
  ["1.5h", "1h 30min"],
  ["1m 1M 1y 1w", "1y 1month 1w 1min"],
  ["12.34 .56", "12.900000s"],
  ["1ms 1us", "1.001ms"],
  ["500ms", "500ms"],
  ["1sec2min", "2min 1s"],
  ["1m2", "1min 2s"],
  ["+5", "5s"],
  ["infinity", "infinity"],
  ["", undefined],
  ["-5", undefined],
  ["5sfoo", undefined],
  ["1.5.5", undefined],
  ["5.", undefined],
  ["1e3", undefined],
  ["999999999999y", undefined],
];

function ours(text: string): string | undefined {
  const span = parseTimeSpan(text);
  return span === undefined ? undefined : formatTimeSpan(span);
}

test("the table", async (t) => {
  for (const [text, printed] of spans) t.equal(ours(text), printed, text);
});

const tool = spawnSync("systemd-analyze", ["--version"], { encoding: "utf8" });

test("systemd-analyze agrees", {
  skip: tool.status === 0 ? false : "systemd-analyze is not installed",
}, async (t) => {
  for (const [text] of spans) {
    const { stdout } = spawnSync("systemd-analyze", ["timespan", "--", text], {
      encoding: "utf8",
      env: { ...process.env, SYSTEMD_COLORS: "0" },
    });
    t.equal(ours(text), /Human: (.*)/.exec(stdout)?.[1], text);
  }
});
