/** From the requests of two proxies, second by second, to the problem of their route. */
import { test } from "tap";
import { routeFindings, unprovenRoutes } from "../../../../../src/apps/monitoring/alerts/core/routes.ts";
import { TrafficLog } from "../../../../../src/apps/traffic/ingress/core/traffic.ts";

/** Returns the seconds at which the problem starts and ends. `traffic` gives successes, failures and distinct failures. */
function changes(
  traffic,
  {
    unit = (_second) => "web@1",
    replicas = (_second) => 1,
    isAnnounced = false,
    condition = (_second, _host) => "live",
  } = {},
): number[] {
  const logs = [new TrafficLog(), new TrafficLog()];
  const times: number[] = [];
  for (let second = 0; second < 700; second++) {
    const routes = [
      { service: "web", route: { host: "a.test", path: "/" }, targets: [{ unit: unit(second) }] },
    ];
    const reports = logs.map((log, host) => {
      const [successes = 0, failures = 0, distinctFailures = failures] = traffic(second, host) || [];
      const requests = successes + failures;
      const added = new Map(
        requests > 0
          ? [["a.test", { requests, failures, distinctFailures, definiteFailures: failures }]]
          : [],
      );
      return { report: { machine: { ingress: { traffic: log.update(added, routes, second * 1000) } } } };
    });
    const cluster = {
      table: { machines: new Map(reports.entries()), conditionOf: (host) => condition(second, host) },
      catalog: {
        registry: { records: new Map() },
        state: () => ({ rollout: {}, target: { replicas: replicas(second) } }),
      },
    };
    const [finding] = routeFindings(routes, new Set(), cluster);
    if (isAnnounced && !finding && unprovenRoutes(routes, cluster).has("a.test")) continue;
    if (typeof finding !== "string" && Number(Boolean(finding)) !== times.length % 2) times.push(second);
  }
  return times;
}

test("a route fails for as long as its requests do", async (t) => {
  const untilLater = (second) => second < 100 && [0, 9];
  const replaced = { unit: (second) => (second < 100 ? "web@1" : "web@2") };
  for (const [name, expected, traffic, options] of [
    ["only errors, of one URL", [21], () => [0, 3, 0]],
    ["half of the requests", [21], () => [3, 3]],
    ["a request a minute", [120], (second, host) => host === 0 && second % 60 === 0 && [0, 1, 0]],
    ["a request in three seconds", [30], (second, host) => second % 6 === 3 * host && [0, 1, 0]],
    ["after good traffic", [121], (second) => (second < 100 ? [9] : [0, 9])],
    ["a few errors", [], () => [9, 1]],
    ["two short bursts", [], (second) => [0, 1, 2, 35, 36].includes(second) && [0, 50]],
    ["one broken URL", [], (second) => [Number(second % 10 === 0), 100, Number(second === 0)]],
    ["one broken URL on another host", [], (_second, host) => (host === 0 ? [1] : [0, 100, 0])],
    ["recovery", [21, 109], (second) => untilLater(second) || [1]],
    ["the traffic stops", [21, 160], untilLater],
    ["new replicas", [21, 100], untilLater, replaced],
    ["new replicas that work", [21, 100], (second) => untilLater(second) || [1], replaced],
    ["new replicas that fail too", [21], () => [0, 9], replaced],
    [
      "the same after a pause",
      [21, 100, 103],
      (second) => (second < 100 || second > 102) && [0, 9],
      replaced,
    ],
    ["scaled to 0", [21, 100], () => [0, 9], { replicas: (second) => Number(second < 100) }],
  ])
    t.strictSame(changes(traffic, options), expected, name);
});

test("an announced route fails until requests succeed", async (t) => {
  const then = (later) => (second) => (second < 100 ? [0, 9, 0] : later(second));
  for (const [name, expected, traffic, options] of [
    ["the traffic stops", [21], then(() => null)],
    ["it returns and succeeds", [21, 400], then((second) => second >= 400 && [1])],
    ["a few requests of the only client succeed", [21], then(() => [1, 9, 0])],
    ["new replicas without requests", [21], then(() => null), { unit: (second) => `web@${second < 100}` }],
    [
      "the failing host is silent",
      [21],
      (_second, host) => (host === 0 ? [0, 9] : [1]),
      { condition: (second, host) => (host === 0 && second > 50 ? "suspect" : "live") },
    ],
    ["scaled to 0", [21, 100], () => [0, 9], { replicas: (second) => Number(second < 100) }],
  ])
    t.strictSame(changes(traffic, { ...options, isAnnounced: true }), expected, name);
});

test("a route whose login service has no replica names that service", async (t) => {
  const forwardAuth = { service: "login", port: 4180 };
  const routes = [
    {
      service: "tool.shop",
      route: { host: "a.test", path: "/", forwardAuth },
      targets: [{ unit: "tool@1" }],
    },
    { service: "login.shop", route: { host: "login.test", path: "/", port: 4180 }, targets: [] },
  ];
  const log = new TrafficLog();
  const added = new Map([["a.test", { requests: 9, failures: 9, distinctFailures: 9, definiteFailures: 9 }]]);
  const traffic = Array.from({ length: 30 }, (_, second) => log.update(added, routes, second * 1000)).at(-1);
  const cluster = {
    table: {
      machines: new Map([[0, { report: { machine: { ingress: { traffic } } } }]]),
      conditionOf: () => "live",
    },
    catalog: { registry: { records: new Map() }, state: () => ({ rollout: {}, target: { replicas: 1 } }) },
  };
  t.match(
    [...routeFindings(routes, new Set(), cluster)],
    [
      {
        message: /because its login service login.shop has no healthy replica/,
        advice: "agent service status login.shop",
      },
    ],
  );
});
