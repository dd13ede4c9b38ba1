/** Started by proxy.test.ts: responses that wait until the project's standby has their writes. */
import { once } from "node:events";
import { statSync } from "node:fs";
import * as http from "node:http";
import * as http2 from "node:http2";
import { type AddressInfo, connect, createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import tap, { test } from "tap";
import { WebSocket } from "ws";
import { parseTallies } from "../../../../../src/apps/traffic/ingress/core/output.ts";
import { proxyUid } from "../../../../../src/apps/traffic/ingress/core/unit.ts";
import { RuntimeApi } from "../../../../../src/apps/traffic/ingress/host/runtime-api.ts";
import { HostGate } from "../../../../../src/apps/traffic/ingress/shell/host-gate.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { until } from "../../../../support/until.ts";
import { FakePrimaries, FakeView } from "./gate-world.ts";
import { connectH2, replica, request, requestH2, runDirectory, to, World } from "./proxy-world.ts";

tap.setTimeout(1_200_000);
const world = new World();
await world.open();
const [view, primaries] = [new FakeView(), new FakePrimaries()];
const { calls } = primaries;
const gateWith = (view: FakeView): HostGate =>
  new HostGate(runDirectory, {
    view,
    clock,
    logger: silent,
    peers: async () => primaries,
    proxyUpdated: async () => {},
    observe: () => {},
  });
let gate = gateWith(view);
view.setStandby();
await gate.start();

const listen = async (server, address: string) => {
  await once(server.listen(0, address).unref(), "listening");
  return { address, port: (server.address() as AddressInfo).port };
};
const web = await replica("127.0.1.1");
const page = "x".repeat(3e6);
/** It responds before it has read the request's body. */
const eager = await listen(
  http.createServer((request, response) => {
    response.writeHead(request.url === "/error" ? 500 : 200, {
      "content-type": "text/plain",
      "set-cookie": "session=1",
      ...(request.url === "/close" && { connection: "close" }),
    });
    response.end(request.url === "/large" ? page : "done");
  }),
  "127.0.1.2",
);
const grpc = await listen(
  http2.createServer().on("stream", (stream) => {
    stream.resume().respond({ ":status": 200 }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end("message");
  }),
  "127.0.1.3",
);
/** Its response and its FIN arrive together, because the proxy is paused while they are sent. */
const closing = await listen(
  createServer((socket) => {
    const response = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 4\r\n\r\ndone";
    socket.on("error", () => {});
    socket.on("data", async (chunk) => {
      if (!`${chunk}`.endsWith("x")) return;
      const { current } = await new RuntimeApi(runDirectory).processes();
      process.kill(current, "SIGSTOP");
      socket.end(response, () => process.kill(current, "SIGCONT"));
    });
  }),
  "127.0.1.4",
);
const site = to([web], { http: "allow", gate: "shop" });
const routes = [
  site,
  to([eager], { path: "/", host: "eager.test", http: "only", gate: "shop", compress: true, timeoutMs: 1000 }),
  to([grpc], { path: "/grpc", h2c: true, gate: "shop" }),
  to([web], { path: "/private", gate: "shop", forwardAuth: { service: "web", port: 8080, path: "/check" } }),
  to([closing], { path: "/closing", gate: "shop" }),
  to([closing], { path: "/compressed", gate: "shop", compress: true }),
  to([web], { path: "/async", http: "allow" }),
];
await world.serve(routes, { certificates: [world.certificate(".a", 1, ["a.test"])] });

const post = (url: string, options = {}) => request(url, { method: "POST", body: "x", ...options });
const nextCall = async () => {
  await until("the primary is called", () => calls.length > 0);
  return calls.shift()!;
};
/** Confirms the next call, and asserts that the reply has waited for that. */
const confirmed = async <Reply>(t, reply: Promise<Reply>): Promise<Reply> => {
  let hasArrived = false;
  void reply.finally(() => (hasArrived = true));
  const call = await nextCall();
  await request("http://a.test/read");
  t.notOk(hasArrived, "the response waits");
  call.resolve();
  return reply;
};
const failures = async (): Promise<number> => {
  const tallies = parseTallies(await new RuntimeApi(runDirectory).worker("show stat -1 6 -1"));
  return [...tallies.values()].reduce((sum, tally) => sum + tally.failures, 0);
};
let failoverTime = 0;
const failOver = (): void => view.setStandby({ failoverTime: ++failoverTime });

test("only root and the proxy can use the socket, and it rejects other lines", async (t) => {
  const path = `${runDirectory}/gate.socket`;
  t.match(statSync(path), { uid: 0, gid: proxyUid, mode: 0o140660 });
  const send = async (text: string): Promise<string> => {
    const socket = connect(path);
    socket.write(text);
    return (await socket.toArray().catch(() => [])).join("");
  };
  t.same([await send("GET / HTTP/1.1\n"), await send("x".repeat(200))], ["no\n", ""]);
});

test("reads, and the writes of other routes, do not wait", async (t) => {
  for (const method of ["GET", "HEAD", "OPTIONS"])
    t.equal((await request("http://a.test/", { method })).status, 200);
  t.equal((await request("http://a.test/", { headers: { upgrade: "other" } })).status, 200);
  t.equal((await post("http://a.test/async")).status, 200);
  t.same(calls, []);
});

test("the response to a write waits for one call", async (t) => {
  const session = connectH2();
  t.teardown(() => session.destroy());
  for (const method of ["POST", "PUT", "PATCH", "DELETE"])
    t.equal((await confirmed(t, request("http://a.test/", { method }))).status, 200);
  const upload = await confirmed(t, requestH2(session, { ":path": "/" }, page));
  t.equal(upload.seen.bytes, page.length, "an upload passes the proxy twice");
  t.equal((await confirmed(t, requestH2(session, { ":path": "/grpc" }, "x"))).text, "message");
  t.equal((await confirmed(t, post("http://eager.test/large"))).text.length, page.length);
  t.equal((await confirmed(t, post("http://eager.test/close"))).text, "done");
  t.equal((await confirmed(t, post("https://a.test/private"))).status, 200, "its login check does not wait");
  const early = { headers: { "content-length": 100_000 } };
  t.equal((await confirmed(t, post("http://eager.test/", early))).text, "done");
  t.same(calls, []);
});

test("a replica that closes its connection does not make a client repeat its request", async (t) => {
  const session = connectH2();
  t.teardown(() => session.destroy());
  for (const path of ["/closing", "/compressed", "/closing"]) {
    const reply = requestH2(session, { ":path": path, "content-length": 1 }, "x").catch((error) => error);
    t.match(await confirmed(t, reply), { text: "done" }, path);
  }
});

test("a wait outlasts timeout=, a reload and a restart of the agent without the registry", async (t) => {
  const replies = Promise.all([post("http://eager.test/"), post("http://eager.test/large")]);
  await nextCall();
  await world.serve(routes);
  await world.apply({
    routes: world.state.routes.map((each) => ({ ...each, hold: { ms: 1, callers: [] } })),
  });
  t.ok((await world.proxy.busyAddresses()).includes(eager.address), "a planned stop waits for it");
  await world.apply({ routes: world.state.routes.map(({ hold: _hold, ...each }) => each) });
  await gate.stop();
  await pause(1200);
  primaries.confirmsAtOnce = true;
  const restarted = gateWith(new FakeView());
  await restarted.resume();
  t.same(
    (await replies).map(({ text }) => text.length),
    [4, page.length],
  );
  await restarted.stop();
  primaries.confirmsAtOnce = false;
  calls.length = 0;
  gate = gateWith(view);
  await gate.resume();
});

test("a write from before a failover gets 504, which is no failure of the replica", async (t) => {
  const before = await failures();
  const slow = post("http://a.test/hold");
  await until("the replica has the request", () => web.held.length > 0);
  const waiting = post("http://eager.test/large", { headers: { "accept-encoding": "gzip" } });
  const call = await nextCall();
  failOver();
  t.ok(call.signal.aborted);
  await pause(50);
  web.held.pop()!.end();
  for (const { status, headers, text } of [await waiting, await slow]) {
    t.equal(status, 504);
    t.match(text, /^The request may have been processed/);
    for (const name of ["set-cookie", "retry-after", "content-encoding"]) t.notOk(headers[name], name);
  }
  t.same(calls, []);
  t.equal(await failures(), before);
});

test("a write that was held during a failover succeeds", async (t) => {
  const change = (route) => world.apply({ routes: [route, ...world.state.routes.slice(1)] });
  await change({ ...site, targets: [], hold: { ms: 300_000, callers: [] } });
  const reply = post("http://a.test/held");
  await until("the request is held", async () =>
    /fe=Http be=(<NONE>|Http) /.test(await new RuntimeApi(runDirectory).worker("show sess")),
  );
  failOver();
  await change(site);
  t.equal((await confirmed(t, reply)).status, 200);
});

test("a client that leaves is no failure, and an error waits too", async (t) => {
  const before = await failures();
  const client = connect(80, "127.0.0.1").resume();
  client.write("POST / HTTP/1.1\r\nhost: a.test\r\ncontent-length: 0\r\n\r\n");
  const call = await nextCall();
  client.resetAndDestroy();
  await request("http://a.test/read");
  call.resolve();
  await until("the request has ended", async () => {
    return !(await new RuntimeApi(runDirectory).worker("show sess")).includes("be=a.test");
  });
  t.equal(await failures(), before);
  t.equal((await confirmed(t, post("http://eager.test/error"))).status, 500);
});

test("an upgraded connection is a bypass for as long as it is open, also in an old worker", async (t) => {
  const socket = new WebSocket("ws://127.0.0.1/", { headers: { host: "a.test" } });
  const opened = once(socket, "open");
  await until("the primary is called", () => calls.length > 0);
  t.match(calls, [{ primary: "h1", project: "shop", subvolume: 1, isBypass: true }]);
  await confirmed(t, opened);
  await world.serve(routes);
  view.setStandby({ primary: "h2", failoverTime });
  // The proxy reports the connection every two seconds, so the old primary may have been called again during the reload.
  const call = await until("the new primary is called", () => calls.find(({ primary }) => primary === "h2"));
  t.match(call, { isBypass: true });
  socket.close();
});

test("a request that cannot connect waits for the next replica, but one without a replica fails at once", async (t) => {
  const change = (targets, hold = undefined) =>
    world.apply({ routes: [{ ...site, targets, hold }, ...world.state.routes.slice(1)] });
  const usesServer = (name: string) =>
    until(`the request tries ${name}`, async () =>
      (await new RuntimeApi(runDirectory).worker("show sess")).includes(`be=a.test srv=${name}`),
    );
  primaries.confirmsAtOnce = true;
  await change([{ ...site.targets[0], address: "127.0.1.9" }]);
  const reply = post("http://a.test/reconnects");
  await usesServer("127.0.1.9");
  await change([], { ms: 300_000, callers: ["127.0.0.1"] });
  await usesServer("pause");
  t.equal((await request("http://a.test/caller")).status, 503);
  await change(site.targets);
  t.equal((await reply).status, 200);
  t.equal(web.urls.filter((url) => url === "/reconnects").length, 1);
});

test("the proxy stops", async (t) => {
  t.notOk(world.proxy.status.lacksGate);
  await gate.stop();
  await world.unit.leave();
  await world.close();
});
