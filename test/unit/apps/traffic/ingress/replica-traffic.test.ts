import { test } from "tap";
import { HangLog } from "../../../../../src/apps/traffic/ingress/core/hangs.ts";
import { Reachability } from "../../../../../src/apps/traffic/ingress/core/reachability.ts";
import { noRequests } from "../../../../../src/apps/traffic/ingress/core/state.ts";
import { TallyLog } from "../../../../../src/apps/traffic/ingress/core/tallies.ts";
import { hasNewFailure, TrafficLog } from "../../../../../src/apps/traffic/ingress/core/traffic.ts";

const unit = "web@1.service";
const route = { host: "a.test", path: "/", port: 80 };
const routes = [{ service: "web", route, targets: [{ address: "10.5.0.2", port: 80, unit }] }];
const tallies = (tally: object) => new Map(["a.test", "a.test/10.5.0.2:80"].map((key) => [key, tally]));
const bad = tallies({ requests: 9, failures: 8, distinctFailures: 3, definiteFailures: 6 });
const good = tallies({ requests: 10, failures: 0, distinctFailures: 0, definiteFailures: 0 });

test("a replica's failures are reported by kind, until newer requests replace them", async (t) => {
  const log = new TrafficLog();
  const first = log.update(bad, routes, 0);
  t.same(first.replicas, [{ unit, requests: 9, failures: 8, unavailable: 2, repeats: 5 }]);
  t.same([hasNewFailure(undefined, first), hasNewFailure(first, first)], [true, false]);
  t.same(log.update(new Map(), routes, 30_000).replicas, first.replicas);
  t.match(log.update(good, routes, 31_000).replicas, [{ requests: 10, failures: 0 }]);
});

/** One request a second for ten seconds, each open for `seconds`. Returns the failures of the route and of its replica. */
function hangsOf({ kind = "fast", seconds, responds = "never", otherResponses = 0, until = 30 }): number[] {
  const [hangLog, tallyLog, failures] = [new HangLog(), new TallyLog(), [0, 0]];
  const startedBy = (time) => Math.max(0, Math.min(10, Math.floor(time + 0.5)));
  const answeredBy = (time) =>
    ({ never: 0, first: startedBy(time), last: startedBy(time - seconds) })[responds];
  for (let now = 1; now <= until; now++) {
    const [started, unanswered] = [startedBy(now), startedBy(now) - answeredBy(now)];
    const path = {
      backendId: "1",
      kind,
      started,
      unanswered,
      sinceResponse: unanswered,
      open: started - startedBy(now - seconds),
    };
    const server = {
      ...noRequests,
      backendId: "1",
      started: started - startedBy(now - 1) + otherResponses,
      requests: answeredBy(now) - answeredBy(now - 1) + otherResponses,
    };
    const hangs = hangLog.update(new Map([["1/1", path]]), now * 1000);
    const added = tallyLog.update(new Map([["a/s", server]]), hangs, now * 1000);
    for (const [index, key] of ["a", "a/s"].entries()) failures[index] += added.get(key)?.failures ?? 0;
  }
  return failures;
}

test("which requests hang, and which of those count against the replica", async (t) => {
  for (const [name, traffic, expected] of [
    ["clients give up early", { seconds: 2 }, [10, 10]],
    ["clients give up late", { seconds: 10 }, [10, 10]],
    ["clients keep waiting", { seconds: 99 }, [10, 10]],
    ["they keep waiting for long", { seconds: 99, until: 60 }, [16, 10]],
    ["visitors leave at once", { seconds: 0.9 }, [0, 0]],
    ["overlapping slow pages look like one hang", { seconds: 4, responds: "last" }, [1, 0]],
    ["streams", { seconds: 15, responds: "first" }, [0, 0]],
    ["long polls", { kind: "other", seconds: 15, responds: "last" }, [0, 0]],
    ["abandoned, on a path that was never fast", { kind: "other", seconds: 10 }, [10, 0]],
    ["abandoned, while the replica responds to others", { seconds: 10, otherResponses: 1 }, [10, 0]],
  ])
    t.strictSame(hangsOf(traffic), expected, name);
});

test("an unreachable server is avoided while another can be reached", async (t) => {
  const reachability = new Reachability();
  const wanted = new Map([["a", { names: ["x", "y"] }]]);
  const after = (server, ...results) => {
    for (const hasPassed of results) reachability.probed(server, hasPassed);
    return reachability.usable(wanted).get("a").names.join();
  };
  t.same(reachability.suspects(new Map(), wanted), []);
  t.same(reachability.suspects(new Map(["a/x", "a/y"].map((key) => [key, { connectErrors: 1 }])), wanted), [
    "x",
    "y",
  ]);
  t.equal(after("x", false), "y");
  t.match(reachability.withMissed(new Map([["a", { requests: 8 }]]), wanted).get("a/x"), { failures: 4 });
  t.equal(after("y", false), "x,y");
  t.equal(after("y", true, true, true), "y");
  t.equal(after("x", true, true, false, true, true), "y");
  t.same(reachability.suspects(new Map(), wanted), ["x"]);
  t.same(reachability.suspects(new Map(), new Map()), [], "a removed server is not probed");
});
