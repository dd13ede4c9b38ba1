/** The route table, the states that users see, and the secrets that a proxy may have. */
import { test } from "tap";
import { RouteTable, runsProxy } from "../../../../../src/apps/traffic/ingress/core/table.ts";
import { inheritedRoutes, pendingRoutes } from "../../../../../src/apps/traffic/ingress/core/transition.ts";
import {
  readHostStatus,
  refreshProgress,
  routeListOf,
} from "../../../../../src/apps/traffic/ingress/core/views.ts";
import {
  encodedForHost,
  fetchFromLeader,
  readProxySecrets,
} from "../../../../../src/apps/traffic/ingress/shell/delivery.ts";

const route = { host: "a.example.com", path: "/", port: 80 };
const replica = (machine, last) => ({
  machine,
  unit: `b@${last}`,
  addresses: [`10.5.0.${last}`],
  routePorts: { 80: 81 },
});
const serving = { name: "h1", status: readHostStatus({ program: "haproxy 2.6" }) };

test("the table closes or leaves out bad records, and prefers the service with replicas", async (t) => {
  const table = new RouteTable("m1");
  const bad = [{ ...route, host: "b\nbind :1" }, { ...route, host: "c.example.com", later: true }, null];
  table.set("a", { routes: [route, ...bad], replicas: [] });
  table.set("b", {
    routes: [route],
    replicas: [replica("m3", 3)],
    silent: [replica("m1", 1), replica("m2", 2)],
  });
  const targets = [3, 1].map((last) => ({ address: `10.5.0.${last}`, port: 81, unit: `b@${last}` }));
  const closed = {
    service: "a",
    route: { host: "c.example.com", path: "/", port: 1, allow: [] },
    targets: [],
  };
  t.same(table.routes, [{ service: "b", route, targets }, closed]);
  t.same([table.set("b", undefined), table.set("c", { replicas: [] })], [true, false]);
  t.same(table.routes, [{ service: "a", route, targets: [] }, closed]);
});

test("a proxy host has each key, with one of its values", async (t) => {
  const settings = { hosts: ["zone=a", "zone=b", "edge=true"] };
  const all = [{ zone: "b", edge: "true" }, { zone: "c", edge: "true" }, { zone: "a" }];
  t.same(
    all.map((metadata) => runsProxy(settings, metadata)),
    [true, false, false],
  );
  t.ok(runsProxy({}, {}));
});

test("the state of a route names its first obstacle", async (t) => {
  const failed = { name: "h2", status: readHostStatus({ problem: "port 80\x1b is busy", counts: 7 }) };
  const behind = {
    name: "h2",
    status: readHostStatus({ program: "haproxy 2.6", pendingRoutes: [route.host, 7] }),
  };
  for (const [hosts, certificate, targets, state, problem] of [
    [[], "valid", [1], "failed", /no host has the metadata/],
    [[failed], "valid", [1], "failed", /^h2: port 80[ -~]* is busy/],
    [[serving, behind], "valid", [1], "pending", /proxy on h2 has not loaded it/],
    [[serving], "pending", [1], "pending", /being ordered/],
    [[serving], "expired", [1], "failed", /expired/],
    [[serving], "valid", [], "down", /agent service status web/],
    [[serving, failed], "valid", [1], "ready", null],
  ]) {
    const list = routeListOf([{ service: "web", route, targets }], hosts, () => ({ state: certificate }));
    t.match(list.routes[0], { state, problem });
  }
  const counting = (requests, latencyMs) => ({
    name: "h",
    status: readHostStatus({ counts: [[route.host, { requests, latencyMs, serverErrors: "many" }]] }),
  });
  const { routes } = routeListOf(
    [{ service: "web", route, targets: [] }],
    [counting(1, 40), counting(3, 20)],
    () => null,
  );
  t.match(routes[0], { requests: 4, latencyMs: 25, serverErrors: 0 });
});

test("a proxy gets only the secrets of routes, in responses of a bounded size", async (t) => {
  const table = new RouteTable();
  table.set("web", { routes: [{ ...route, basicAuth: "users", usersVersion: 2 }], replicas: [] });
  const read = async () => Buffer.alloc(65_536);
  const sources = { registry: { records: new Map() }, table, secrets: { read, readInternal: read } };
  const others = [
    ["users", 1],
    ["db", 2],
    [".backup", 2],
  ].map(([name, version]) => ({ name, version }));
  t.same(await readProxySecrets(others, sources), [null, null, null]);
  let calls = 0;
  const values = await fetchFromLeader(
    { revision: 1, secrets: Array(40).fill({ name: "users", version: 2 }) },
    async (_path, { secrets }) => {
      calls++;
      return { values: encodedForHost(await readProxySecrets(secrets, sources)) };
    },
  );
  t.same([calls, values.filter((value) => value.length === 65_536).length], [3, 40]);
});

test("a route is pending until the proxy has it and its first certificate", async (t) => {
  const stateOf = (version, more = {}) => ({
    routes: [{ route: { ...route, ...more } }],
    certificates: version ? [{ version, hosts: [route.host] }] : [],
  });
  t.same(pendingRoutes(stateOf(1), stateOf(null)), [route.host]);
  t.same(pendingRoutes(stateOf(1, { allow: [] }), stateOf(1)), [route.host]);
  t.same(pendingRoutes(stateOf(2), stateOf(1)), []);
});

test("until the reload, a removed path is served only as its parent would serve it", async (t) => {
  const at = (path, more = {}) => ({ route: { ...route, path, ...more }, targets: [path] });
  for (const [wanted, targets] of [
    [[at("/")], ["/"]],
    [[at("/"), at("/a")], ["/a"]],
    [[at("/"), at("/a", { allow: [] })], undefined],
    [[at("/", { host: "b.example.com" })], undefined],
  ])
    t.strictSame(inheritedRoutes(wanted, [at("/a/b")])[0]?.targets, targets);
});

test("a proxy's version, and its progress after a refresh", async (t) => {
  const viewOf = (json: object) =>
    routeListOf([], [{ name: "h1", status: readHostStatus(json) }], () => null).proxies[0];
  const program = "haproxy:3.2";
  const failed = { program, version: "3.2.1", refreshedAt: 5, imageProblem: "it exited" };
  t.match(viewOf(failed), { state: "serving", version: "3.2.1", problem: "it exited" });
  t.notOk(viewOf({ program, version: {} }).version);
  t.notMatch(viewOf({ program, version: "3\nh2" }).version, /\n/);
  for (const [status, progress] of [
    [{ program: "haproxy 2.6.12" }, "done"],
    [{ program, refreshedAt: 5 }, "done"],
    [failed, "failed"],
    [{ ...failed, refreshedAt: 4 }, "pending"],
    [{}, "pending"],
    [{ problem: "port 80 is in use" }, "failed"],
    [{ program }, "unsupported"],
    [{ program, refreshedAt: "5" }, "unsupported"],
  ] as const)
    t.equal(refreshProgress(viewOf(status), 5), progress, JSON.stringify(status));
});
