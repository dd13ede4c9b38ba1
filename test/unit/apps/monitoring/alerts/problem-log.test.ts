/** From the findings of each second to the entries of the timeline. */
import { test } from "tap";
import { ProblemLog } from "../../../../../src/apps/monitoring/alerts/core/problem-log.ts";

/** `found` gives the problem at a second, with the second at which it began. Returns each entry with its date. */
function entries(found, { newLeaderAt = -1, lacksEvidence = (_second) => false } = {}): string[] {
  const all = [];
  let log = new ProblemLog([]);
  for (let second = 0; second < 200; second++) {
    if (second === newLeaderAt) log = new ProblemLog(all);
    const problem = found(second);
    const problems = problem
      ? [
          {
            id: "a",
            kind: "service-down",
            severity: "warning",
            holdMs: 60_000,
            ...problem,
            since: problem.since * 1000,
          },
        ]
      : [];
    const observation = {
      findings: problems,
      undecided: new Set(),
      lacksEvidence: () => lacksEvidence(second),
    };
    all.push(...log.update(observation, problems, { now: second * 1000, wallMs: second * 1000 }));
  }
  return all.map(({ kind, time }) => `${kind} ${time / 1000}`);
}

const between =
  (since, end, more = {}) =>
  (second) =>
    second >= since && second < end && { since, ...more };
const either =
  (...all) =>
  (second) =>
    all.map((each) => each(second)).find(Boolean);

test("a problem is listed once, with the times at which it began and ended", async (t) => {
  const failed = { kind: "rollout-failed", holdMs: 0 };
  for (const [name, expected, found, options] of [
    ["a blip", [], between(5, 14)],
    ["an outage", ["problem 5", "resolved 50"], between(5, 50)],
    ["a short recovery", ["problem 5", "resolved 90"], either(between(5, 50), between(60, 90))],
    ["a new leader", ["problem 5", "resolved 50"], between(5, 50), { newLeaderAt: 30 }],
    [
      "a new leader without reports",
      ["problem 5", "resolved 80"],
      between(5, 30),
      { newLeaderAt: 30, lacksEvidence: (second) => second < 80 },
    ],
    [
      "it becomes critical",
      ["problem 5", "problem 60"],
      either(between(5, 50), between(5, 200, { severity: "critical" })),
    ],
    [
      "a failed rollout has the time of its failure, not of its start",
      ["problem 40", "problem 120"],
      either(between(40, 120, { ...failed, since: 10 }), between(120, 200, { ...failed, since: 100 })),
    ],
  ])
    t.strictSame(entries(found, options), expected, name);
});
