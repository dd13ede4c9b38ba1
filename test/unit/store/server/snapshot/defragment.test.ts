/** When Defragment is refused, and what happens to who asks while one is under way. */
import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { defragmentHandler } from "../../../../../src/store/server/snapshot/defragment.ts";

test("refused while the disk is low, one at a time otherwise", async (t) => {
  let low = true;
  let runs = 0;
  const merged = Promise.withResolvers<void>();
  const { Defragment } = defragmentHandler({
    compactFiles: () => {
      runs++;
      return merged.promise;
    },
    diskIsLow: () => low,
    logger: silent,
  });
  const ask = () => Defragment({}, {});
  await t.rejects(ask(), { code: "kv.no-space" });
  t.equal(runs, 0);
  low = false;
  const both = [ask(), ask()];
  merged.resolve();
  await Promise.all(both);
  t.equal(runs, 1);
});

test("a merge that fails is the error of that call alone", async (t) => {
  let error: Error | null = new Error("no");
  const { Defragment } = defragmentHandler({
    compactFiles: async () => {
      if (error) throw error;
    },
    logger: silent,
  });
  await t.rejects(Defragment({}, {}), { message: "no" });
  error = null;
  await t.resolves(Defragment({}, {}));
});
