import fc from "fast-check";
import { test } from "tap";
import { percentDecoded } from "../../../src/api/v2/form.ts";

test("what was escaped comes back", async (t) => {
  const law = fc.property(
    fc.string({ unit: "binary" }),
    (text) => percentDecoded(`ü${encodeURIComponent(text)}`) === `ü${text}`,
  );
  t.doesNotThrow(() => fc.assert(law));
});

test("escapes in small letters, of no text, cut, and of no number", async (t) => {
  t.equal(percentDecoded("%c3%bC%2541"), "ü%41");
  t.equal(percentDecoded("a%FFb"), "a\ufffdb");
  for (const text of ["%", "a%4", "%4g", "%g4", "%%41", "%ü", "%-1"])
    t.equal(percentDecoded(text), null, text);
});
