import { test } from "tap";
import { hasNewFailure, TrafficLog } from "../../../../src/apps/ingress/core/traffic.ts";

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
