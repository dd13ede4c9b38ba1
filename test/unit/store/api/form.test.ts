import { isDeepStrictEqual } from "node:util";
import fc from "fast-check";
import { test } from "tap";
import { percentDecoded, readFields, soleValue } from "../../../../src/store/api/v2/form.ts";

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

test("a plus is a blank in a form, and itself in a path", async (t) => {
  t.same(readFields("a+b=c+%2B", ""), new Map([["a b", Buffer.from("c +")]]));
  t.equal(percentDecoded("c+%2B"), "c++");
});

test("a value keeps its bytes, escaped or not", async (t) => {
  t.same(readFields("%76alue=%FF\xfe%00", ""), new Map([["value", Buffer.of(0xff, 0xfe, 0)]]));
});

test("a sole value is what the whole reader finds, or is left to it", async (t) => {
  t.same(soleValue("value=a%3Db"), Buffer.from("a=b"));
  const law = fc.property(fc.string({ unit: fc.constantFrom(..."a4%+&;=\xff") }), (text) => {
    const sole = soleValue(`value=${text}`);
    return sole === null || isDeepStrictEqual(readFields(`value=${text}`, ""), new Map([["value", sole]]));
  });
  t.doesNotThrow(() => fc.assert(law, { numRuns: 1000 }));
});
