import fc from "fast-check";
import { test } from "tap";
import { sortedPlaces } from "../../../../src/store/state/mvcc/sort-names.ts";

/** What a sort by comparison gives: by name, equal ones in the order of their places. */
function compared(names: readonly string[]): number[] {
  const order = (left: number, right: number): number =>
    names[left] === names[right] ? left - right : names[left]! < names[right]! ? -1 : 1;
  return names.map((_, place) => place).sort(order);
}

/** Few characters, so that names share much; the lowest and the highest byte are where a number could lie. */
const name = fc
  .array(fc.constantFrom("\0", "a", "b", "/", "\xff"), { maxLength: 14 })
  .map((parts) => parts.join(""));

test("names are sorted as by comparison", async (t) => {
  const law = fc.property(
    fc.array(name, { maxLength: 300 }),
    fc.constantFrom("", "/registry/pods/"),
    (all, prefix) => {
      const names = all.map((each) => prefix + each);
      t.strictSame([...sortedPlaces(names)], compared(names));
    },
  );
  fc.assert(law, { numRuns: 200 });
  const often = Array.from(
    { length: 5000 },
    (_, i) => ["hot", "hot\0", "hotter/than", `key/${i % 700}`][i % 4]!,
  );
  t.strictSame([...sortedPlaces(often)], compared(often), "keys that were changed often");
});
