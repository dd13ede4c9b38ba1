import { test } from "tap";
import {
  expiredOperations,
  operationLimits,
} from "../../../../../src/apps/rollout/operations/core/records.ts";

test("old operations expire, except a running one and a failed restore that has not been repeated", async (t) => {
  const restore = (subject, state) => ({ subject, state, holds: [subject] });
  const all = [
    restore("db.shop", "failed"),
    restore("db.blog", "failed"),
    restore("db.blog", "succeeded"),
    { state: "running" },
    { state: "failed" },
    ...Array(operationLimits.finished).fill({ state: "succeeded" }),
  ].map((each, index) => ({ id: index + 1, finishedAt: index, ...each }));
  t.same(
    expiredOperations(all).map(({ id }) => id),
    [5, 3, 2],
  );
});
