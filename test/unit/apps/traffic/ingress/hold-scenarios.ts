/** Started by proxy.test.ts: requests that wait while their service is stopped on purpose. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import tap, { test } from "tap";
import { WebSocket } from "ws";
import { holdsFile, rejectionsKey } from "../../../../../src/apps/traffic/ingress/core/hold.ts";
import { RuntimeApi } from "../../../../../src/apps/traffic/ingress/host/runtime-api.ts";
import { until } from "../../../../support/until.ts";
import { connectH2, replica, request, requestH2, runDirectory, to, World } from "./proxy-world.ts";

tap.setTimeout(1_200_000);
const world = new World();
await world.open();
const [old, next] = [await replica("127.0.1.1"), await replica("127.0.1.2")];
const site = (targets, hold = undefined) => ({ ...to(targets, { http: "allow" }), hold });
const other = to([old], { host: "other.test", http: "only" });
const long = { ms: 300_000, callers: [] };
await world.serve([site([old]), other], { certificates: [world.certificate(".a", 1, ["a.test"])] });

/** Changes the first route without a reload. */
const change = (route) => world.apply({ routes: [route, ...world.state.routes.slice(1)] });
const waiting = (count) =>
  until(`${count} requests wait`, async () => {
    const sessions = await new RuntimeApi(runDirectory).worker("show sess");
    return (sessions.match(/fe=Https? be=(<NONE>|Https?) /g) ?? []).length === count;
  });

test("held requests reach the next replica once, and are no failures", async (t) => {
  await change(site([], long));
  const session = connectH2();
  t.teardown(() => session.destroy());
  const upload = { method: "POST", body: "x".repeat(3e6) };
  const replies = Promise.all([
    request("http://a.test/get"),
    request("https://a.test/upload", upload),
    requestH2(session, { ":path": "/post" }, "x"),
    requestH2(session, { ":path": "/large" }, "x".repeat(20_000)),
  ]);
  await waiting(4);
  t.equal((await request("http://other.test/")).status, 200, "another route does not wait");
  await change(site([next]));
  t.same(
    (await replies).map(({ status, seen }) => [status, seen.bytes]),
    [0, 3e6, 1, 20_000].map((bytes) => [200, bytes]),
  );
  t.same(next.urls.toSorted(), ["/get", "/large", "/post", "/upload"]);
  t.match((await world.proxy.counts()).get("a.test"), { serverErrors: 0 });
});

test("a hold outlasts a reload and a restart of the agent", async (t) => {
  await change(site([], long));
  const reply = request("http://a.test/reload", { method: "POST", body: "x" });
  await waiting(1);
  await world.serve([site([], long), other]);
  await waiting(1);
  await world.close();
  await world.open();
  await change(site([], long));
  await waiting(1);
  await change(site([next]));
  t.equal((await reply).status, 200);
  t.equal(next.urls.filter((url) => url === "/reload").length, 1);
});

test("a request that has waited for too long gets 503", async (t) => {
  let rejected = 0;
  world.proxy.onRequests((added) => {
    for (const [key, { failures }] of added) if (key.startsWith(rejectionsKey(""))) rejected += failures;
  });
  await change(site([], { ms: 300, callers: [] }));
  t.match(await request("http://a.test/"), { status: 503, headers: { "retry-after": "5" } });
  t.match((await world.proxy.counts()).get("a.test"), { serverErrors: 0 });
  await change(site([next]));
  await until("it is counted for the record of outages", () => rejected > 0);
  t.equal(rejected, 1);
});

test("the request of a client that has left is not sent", async (t) => {
  await change(site([], long));
  const head = (path) => `POST ${path} HTTP/1.1\r\nhost: a.test\r\ncontent-length: 1\r\n\r\n`;
  const plain = () => connect(80, "127.0.0.1");
  const secure = () =>
    connectTls({ port: 443, host: "127.0.0.1", servername: "a.test", rejectUnauthorized: false });
  const clients = Array.from({ length: 20 }, (_, index) => {
    const socket = (index % 2 === 0 ? plain() : secure()).on("error", () => {}).resume();
    const isBodyLate = index % 4 < 2;
    socket.write(head(`/left-${index}`) + (isBodyLate ? "" : "x"));
    return { socket, rest: isBodyLate ? "x" : "" };
  });
  const session = connectH2();
  const overH2 = requestH2(session, { ":path": "/left-h2" }, "x").catch(() => {});
  await waiting(clients.length + 1);
  await Promise.all(clients.map(({ socket, rest }) => new Promise((resolve) => socket.write(rest, resolve))));
  // This request also gives the proxy the time to read the bodies.
  const staying = request("http://a.test/stays", { method: "POST", body: "x" });
  await waiting(clients.length + 2);
  await Promise.all(clients.map(({ socket }) => new Promise((resolve) => socket.end(resolve))));
  session.destroy();
  await overH2;
  await change(site([next]));
  t.equal((await staying).status, 200);
  await until("the proxy has ended all requests", async () => {
    const sessions = await new RuntimeApi(runDirectory).worker("show sess");
    return !/fe=Https? /.test(sessions);
  });
  for (const { socket } of clients) socket.destroy();
  t.same(
    next.urls.filter((url) => url.startsWith("/left")),
    [],
  );
});

test("a route that has replicas waits only for the first part of a hold, and its callers not at all", async (t) => {
  await change(site([next], { ms: 300, callers: [] }));
  t.equal((await request("http://a.test/")).status, 200);
  await change(site([next]));
  await world.serve([site([next], { ...long, callers: ["192.0.2.7"] }), other], {
    settings: { trustedProxies: ["127.0.0.1"], proxyProtocol: true },
  });
  const caller = connect(80, "127.0.0.1");
  caller.write("PROXY TCP4 192.0.2.7 127.0.0.1 1000 80\r\nGET / HTTP/1.0\r\nhost: a.test\r\n\r\n");
  t.match((await caller.toArray()).join(""), /^HTTP\S+ 200/);
  await world.serve([site([next], { ...long, callers: ["127.0.0.1"] }), other], { settings: {} });
  t.equal((await request("http://a.test/", { localAddress: "127.0.5.1" })).status, 200, "the host itself");
  await change(site([next]));
});

test("requests that a rate limit would have let through are not rejected at their release", async (t) => {
  const limited = (targets, hold = undefined) => ({
    ...to(targets, { http: "allow", rateLimit: { requests: 10, periodMs: 1000, burst: 1 } }),
    hold,
  });
  await world.serve([limited([], long), other]);
  const replies = [];
  for (let count = 1; count <= 5; count++) {
    replies.push(request("http://a.test/"));
    await waiting(count);
    await pause(200);
  }
  await change(limited([next]));
  t.same(
    (await Promise.all(replies)).map(({ status }) => status),
    Array(5).fill(200),
  );
  await world.serve([site([next]), other]);
});

test("the number of held requests is limited", async (t) => {
  const [script] = readFileSync(`${runDirectory}/haproxy.cfg`, "utf8")
    .match(/\S+script-\w+/g)
    .map((path) => readFileSync(path, "utf8"))
    .filter((text) => text.includes("route_max"));
  const limit = Number(/route_max or (\d+)/.exec(script)[1]);
  await change(site([], long));
  const replies = [];
  let rejected: Awaited<ReturnType<typeof request>> | undefined;
  while (!rejected && replies.length <= 2 * limit) {
    for (let count = 0; count < 50; count++)
      replies.push(
        request("http://a.test/").then((reply) => {
          if (reply.status === 503) rejected = reply;
          return reply.status;
        }),
      );
    await request("http://other.test/");
  }
  await until("a request is rejected", () => rejected);
  t.match(rejected, { headers: { "retry-after": "5" } });
  await change(site([next]));
  t.same([...new Set(await Promise.all(replies))].sort(), [200, 503]);
});

test("a held route is busy while it has open requests, but not for a WebSocket", async (t) => {
  const socket = new WebSocket("ws://127.0.0.1/", { headers: { host: "a.test" } });
  t.teardown(() => socket.terminate());
  await once(socket, "open");
  const open = request("http://a.test/hold");
  await until("the request has arrived", () => next.held.length > 0);
  t.same(await world.proxy.busyAddresses(), []);
  await change(site([next], long));
  t.same(await world.proxy.busyAddresses(), [next.address]);
  next.held.pop().end();
  t.equal((await open).status, 200);
  await until("the route is idle", async () => (await world.proxy.busyAddresses()).length === 0);
});

test("a proxy that starts during a hold has it from its first request", async (t) => {
  const { state } = world;
  await world.proxy.apply(null);
  const loads = world.loads;
  await world.apply({ ...state, routes: [site([next], long), other] });
  await until("the proxy has started", () => world.loads > loads);
  t.match(readFileSync(`${runDirectory}/${holdsFile}`, "utf8"), /^a.test \d+\/300000\//);
  const reply = request("http://a.test/");
  await waiting(1);
  await change(site([next]));
  t.equal((await reply).status, 200);
});

tap.teardown(async () => {
  await world.unit.leave();
  await world.close();
});
