import { test } from "tap";
import { type CatchUpFacts, mayServe } from "../../../../../src/store/server/membership/catch-up.ts";

test("when a member that has not reached a quorum serves clients", async (t) => {
  const restarted: CatchUpFacts = {
    joined: false,
    isPublished: true,
    hasLeader: false,
    hasDiskFault: false,
    applied: 12,
    recovered: { commit: 10, lastIndex: 12 },
  };
  const rows: [what: string, facts: Partial<CatchUpFacts>, atOnce: boolean, later: boolean][] = [
    ["its whole log is applied", {}, true, true],
    ["the end of its log may have been committed", { applied: 10 }, false, true],
    ["it replays its log", { applied: 3 }, false, false],
    ["its disk stops the replay", { applied: 3, hasDiskFault: true }, false, true],
    ["it joins", { joined: true, isPublished: false }, false, false],
    ["it has joined before", { joined: true }, true, true],
    ["it founds a cluster whose other members are missing", { isPublished: false }, false, true],
    ["it founds a cluster that runs already", { isPublished: false, hasLeader: true }, false, false],
  ];
  for (const [what, facts, ...expected] of rows) {
    const verdicts = [0, 60_000].map((uptimeMs) => mayServe({ ...restarted, ...facts }, uptimeMs));
    t.strictSame(verdicts, expected, what);
  }
});
