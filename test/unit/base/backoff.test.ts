import { test } from "tap";
import { backoffMs } from "../../../src/base/backoff.ts";

test("the pause doubles up to its maximum", async (t) => {
  const pauses = [0, 1, 2, 3, 4, 5000].map((failures) => backoffMs({ first: 100, max: 500 }, failures));
  t.same(pauses, [0, 100, 200, 400, 500, 500]);
});
