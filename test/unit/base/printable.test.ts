import fc from "fast-check";
import { test } from "tap";
import { escaping, printable, printableLines } from "../../../src/base/printable.ts";

test("control characters are escaped and other text is kept", async (t) => {
  const cases = [
    ["\x1b[2J", "\\u001b[2J"],
    ["a\nb\rc\td", "a\\nb\\rc\\td"],
    ["\0\x7f\x9b", "\\u0000\\u007f\\u009b"],
    ["\u202eexe.txt\u2028", "\\u202eexe.txt\\u2028"],
    ["größe 日本 👩‍💻 C:\\x", "größe 日本 👩‍💻 C:\\x"],
  ];
  for (const [text, expected] of cases) t.equal(printable(text), expected);
  t.equal(printableLines("a\tb\n\r\x07"), "a\tb\n\\r\\u0007");
  t.equal(escaping`${"a\n"}\t${1}\n`, "a\\n\t1\n");
});

test("JSON keeps its value", async (t) => {
  const texts = fc.string({
    unit: fc.integer({ min: 0, max: 0x2070 }).map((code) => String.fromCharCode(code)),
  });
  const property = fc.property(
    texts,
    (text) => JSON.parse(printableLines(JSON.stringify([text], null, 2)))[0] === text,
  );
  t.doesNotThrow(() => fc.assert(property));
});
