import { test } from "tap";
import { MemoryBudget } from "../../../../src/base/memory-budget.ts";
import { HttpClaim } from "../../../../src/host/connections/http-memory.ts";

test("a streamed message is given back however many reads it arrived in", async (t) => {
  const holder = { address: undefined, transferred: () => 0, resume() {}, drop() {} };
  const claim = new HttpClaim(MemoryBudget.unlimited().open(holder));
  for (const bytes of [6, 20, 4]) claim.received(bytes);
  t.ok(claim.account.total > 0);
  claim.consumed(30);
  t.equal(claim.account.total, 0);
});
