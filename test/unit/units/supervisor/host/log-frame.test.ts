import { test } from "tap";
import { logLines } from "../../../../../src/units/supervisor/host/log-frame.ts";

function frame(wallMs: number, pid: number, text: string | Buffer): Buffer {
  const bytes = Buffer.from(text);
  const head = Buffer.alloc(32);
  const words = [bytes.length, Math.floor(wallMs / 1000), (wallMs % 1000) * 1e6, pid];
  for (const [i, word] of words.entries()) head.writeBigUInt64LE(BigInt(word), i * 8);
  return Buffer.concat([head, bytes]);
}

test("frames become lines", async (t) => {
  const umlaut = Buffer.from("ü\n");
  const log = Buffer.concat([
    frame(1_500, 7, "one\ntw"),
    frame(2_000, 8, "other\n"),
    frame(2_500, 7, "o\n\nthree\n"),
    frame(3_000, 7, umlaut.subarray(0, 1)),
    frame(4_000, 7, umlaut.subarray(1)),
    frame(5_000, 7, "no end"),
  ]);
  t.strictSame(
    logLines(log).map(({ wallMs, pid, text }) => `${wallMs} ${pid} ${text}`),
    ["1500 7 one", "2000 8 other", "1500 7 two", "2500 7 ", "2500 7 three", "3000 7 ü", "5000 7 no end"],
  );
  t.strictSame(
    logLines(log.subarray(0, 38)).map(({ text }) => text),
    ["one", "tw"],
    "a log may end in the middle of a line",
  );
  t.strictSame(logLines(log.subarray(0, 20)), [], "half a head is nothing yet");
});

test("a line without an end is cut", async (t) => {
  const pieces = Array.from({ length: 5 }, () => frame(1000, 1, "x".repeat(30_000)));
  t.strictSame(
    logLines(Buffer.concat(pieces)).map(({ text }) => text.length),
    [90_000, 60_000],
  );
});
