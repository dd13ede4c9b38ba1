import { test } from "tap";
import { ExportParser, entryBytesMax } from "../../../../../src/apps/monitoring/logs/core/journal-export.ts";

function binary(name: string, text: string): Buffer {
  const [value, length] = [Buffer.from(text), Buffer.alloc(8)];
  length.writeBigUInt64LE(BigInt(value.length));
  return Buffer.concat([Buffer.from(`${name}\n`), length, value, Buffer.from("\n")]);
}

function parse(parts: (string | Buffer)[], chunkBytes: number) {
  const [bytes, parser] = [Buffer.concat(parts.map((part) => Buffer.from(part))), new ExportParser()];
  const entries = [];
  for (let at = 0; at < bytes.length; at += chunkBytes)
    entries.push(...parser.push(bytes.subarray(at, at + chunkBytes)));
  return entries;
}

const forgery = "\n\n_SYSTEMD_UNIT=other.service\nMESSAGE=forged\n\n";

test("entries do not depend on where the chunks end", async (t) => {
  const parts = [
    "__CURSOR=s=1;i=2\n__REALTIME_TIMESTAMP=5000\nMESSAGE=über a=b\n\n",
    // The lengths are the codes of a newline and of an equals sign.
    ...[binary("MESSAGE", "\x1b[31mred\n!"), binary("MESSAGE", "x".repeat(61)), "MESSAGE=\n\n"],
    ...[binary("MESSAGE", forgery), "_PID=7\n\n"],
    "MESSAGE=incomplete\n",
  ];
  const expected = [
    { __REALTIME_TIMESTAMP: "5000", MESSAGE: "über a=b" },
    { MESSAGE: ["\x1b[31mred\n!", "x".repeat(61), ""] },
    { MESSAGE: forgery, _PID: "7" },
  ];
  const sizes = Array.from({ length: 300 }, (_, index) => index + 1);
  t.strictSame(
    sizes.map((size) => parse(parts, size)),
    sizes.map(() => expected),
  );
});

test("an entry over the limit is left out, and nothing in it is read as a field", async (t) => {
  const large = {
    text: [`MESSAGE=${"MESSAGE=".repeat(entryBytesMax / 3)}\n`],
    binary: [binary("MESSAGE", forgery.repeat(entryBytesMax / 20))],
    repeated: Array(3).fill(`MESSAGE=${"x".repeat(entryBytesMax / 2)}\n`),
  };
  for (const [kind, fields] of Object.entries(large))
    for (const size of [4099, 65_536, 4 * entryBytesMax])
      t.strictSame(
        parse(["MESSAGE=before\n\n", ...fields, "_PID=7\n\n", "MESSAGE=after\n\n"], size),
        [{ MESSAGE: "before" }, { MESSAGE: "after" }],
        `${kind}, in chunks of ${size}`,
      );
});
