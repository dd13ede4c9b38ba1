import { test } from "tap";
import { checkRoutes } from "../../../../../src/apps/traffic/ingress/core/route-check.ts";

const route = { host: "shop.test", path: "/", port: 80 };
const id = "shop.test";
const targets = ["10.0.0.1", "10.0.0.2"].map((address) => ({ address, port: 80, unit: "web@1.service" }));
const status = { program: "haproxy", problem: null, routeProblems: new Map(), pendingRoutes: [] };

test("a route is reached once the proxy has loaded it and connects to a replica", async (t) => {
  for (const [name, served, changes, open, wanted] of [
    ["one replica accepts", { route, targets }, {}, "10.0.0.2", { isReached: true }],
    ["none accepts", { route, targets }, {}, "", { isReached: false, problem: /cannot connect to port 80/ }],
    ["the old port", { route: { ...route, port: 81 }, targets }, {}, "10.0.0.1", { isReached: false }],
    ["another service still has it", { route, targets: [], service: "app" }, {}, "", { isReached: true }],
    [
      "a slow pull",
      { route, targets },
      { program: null, problem: "still pulling", isFetching: true },
      "",
      { problem: undefined },
    ],
    ["not loaded", { route, targets }, { pendingRoutes: [id] }, "10.0.0.1", { isReached: false }],
    ["not started", { route, targets }, { program: null }, "10.0.0.1", { isReached: false }],
    [
      "rejected",
      { route, targets },
      { routeProblems: new Map([[id, "bad"]]) },
      "10.0.0.1",
      { problem: /: bad$/ },
    ],
  ]) {
    const proxy = { served: [{ service: "web", ...served }], status: { ...status, ...changes } };
    t.match(
      await checkRoutes({ service: "web", routes: [route] }, proxy, async ({ address }) => address === open),
      wanted,
      name,
    );
  }
});
