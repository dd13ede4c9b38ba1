/** Started by proxy.test.ts: compress, rate-limit and forward-auth. */
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createH2Server } from "node:http2";
import { Agent, get } from "node:https";
import { createGunzip, gunzipSync } from "node:zlib";
import tap, { test } from "tap";
import { probeRequest } from "../../../../../src/apps/traffic/ingress/core/probes.ts";
import { RuntimeApi } from "../../../../../src/apps/traffic/ingress/host/runtime-api.ts";
import { sendProbe } from "../../../../../src/apps/traffic/ingress/host/send-probe.ts";
import { launchBrowser, noBrowser, openPage } from "../../../../support/browser.ts";
import { until } from "../../../../support/until.ts";
import { noOauth2Proxy, startOauth2Proxy } from "./oauth2-proxy.ts";
import { connectH2, replica, request, requestH2, runDirectory, to, World } from "./proxy-world.ts";

tap.setTimeout(1_200_000);
const world = new World();
await world.open();
const one = await replica("127.0.1.1");
await world.serve([to([one], {})], { certificates: [world.certificate(".a", 1, ["a.test"])] });
const status = async (...given) => (await request(...given)).status;

async function serving(listener) {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.1.2").unref(), "listening");
  return { address: "127.0.1.2", port: server.address().port };
}

test("compress leaves event streams and compressed responses alone", async (t) => {
  const body = "text ".repeat(2000);
  const target = await serving(({ url }, response) => {
    response.writeHead(200, Object.fromEntries(new URL(url, "http://a").searchParams));
    if (url.includes("event-stream")) response.write("data: 1\n\n");
    else response.end(body);
  });
  await world.serve([
    to([target], { compress: true, maxBodyBytes: 1e6, streamBody: true }),
    to([target], { path: "/plain" }),
  ]);
  const open = async (path, encodings = "gzip, br") => {
    const headers = { host: "a.test", "accept-encoding": encodings };
    const options = { path, headers, servername: "a.test", rejectUnauthorized: false, agent: false };
    return (await once(get("https://127.0.0.1", options), "response"))[0];
  };
  for (const type of ["text/html;charset=utf-8", "application/json", "image/svg%2Bxml"]) {
    const response = await open(`/?content-type=${type}`);
    t.match(response.headers, { "content-encoding": "gzip", vary: /accept-encoding/i }, type);
    t.equal(`${gunzipSync(Buffer.concat(await response.toArray()))}`, body);
  }
  for (const [path, encodings] of [
    ["/?content-type=image/png"],
    ["/?content-type=text/html&content-encoding=br"],
    ["/?content-type=text/html&cache-control=no-transform"],
    ["/?content-type=text/html", "identity"],
    ["/plain?content-type=text/html"],
  ])
    t.equal((await (await open(path, encodings)).toArray()).join(""), body, path);
  const events = await open("/?content-type=text/event-stream");
  t.equal(`${await once(events, "data")}`, "data: 1\n\n");
  events.destroy();
});

test("compress keeps conditional requests and streamed pages working", async (t) => {
  const body = "text ".repeat(2000);
  const seen = [];
  const target = await serving(({ url, headers }, response) => {
    seen.push(headers["if-match"] ?? headers["if-none-match"]);
    const etag = url === "/weak" ? 'W/"v1"' : '"v1"';
    response.setHeader("content-type", "text/html").setHeader("etag", etag);
    if (url === "/stream") response.write("<p>first part</p>");
    else if (url === "/chunked") response.write(body, () => response.end());
    else if (headers["if-none-match"] === etag) response.writeHead(304).end();
    else response.end(body);
  });
  await world.serve([to([target], { compress: true })]);
  const send = (path, headers = {}, method = "GET") =>
    request(`https://a.test${path}`, { method, headers: { "accept-encoding": "gzip", ...headers } });
  for (const [path, own] of [
    ["/", '"v1"'],
    ["/weak", 'W/"v1"'],
  ]) {
    const { headers } = await send(path);
    t.equal(headers["content-encoding"], "gzip");
    const again = await send(path, { "if-none-match": headers.etag });
    t.same([again.status, again.headers.etag], [304, headers.etag], path);
    await send(path, { "if-match": `"other", ${headers.etag}` }, "PUT");
    t.equal(seen.at(-1), `"other", ${own}`);
  }
  t.equal((await send("/", { "accept-encoding": "identity" })).headers.etag, '"v1"');
  t.equal((await send("/chunked")).headers["content-encoding"], "gzip");
  const headers = { host: "a.test", "accept-encoding": "gzip" };
  const options = { path: "/stream", headers, servername: "a.test", rejectUnauthorized: false, agent: false };
  const [response] = await once(get("https://127.0.0.1", options), "response");
  const stream = response.headers["content-encoding"] ? response.pipe(createGunzip()) : response;
  t.equal(`${await once(stream, "data")}`, "<p>first part</p>");
  response.destroy();
});

test("a rate limit outlasts a change of other routes", async (t) => {
  const limited = to([one], { path: "/kept", rateLimit: { requests: 2, periodMs: 3_600_000 } });
  await world.serve([limited]);
  const api = new RuntimeApi(runDirectory);
  // A worker without a predecessor waits 10 seconds for one, and hands nothing on meanwhile.
  await until("the worker has stopped waiting", async () =>
    /resync_timeout=<PAST>/.test(await api.worker("show peers")),
  );
  const statuses = [];
  for (let count = 0; count < 2; count++) statuses.push(await status("https://a.test/kept"));
  for (const host of ["b.test", "c.test"]) {
    await world.serve([limited, to([one], { host })]);
    await until("the new worker has the counts", async () =>
      /key=/.test(await api.worker("show table Rates")),
    );
    statuses.push(await status("https://a.test/kept"));
  }
  t.same(statuses, [200, 200, 429, 429]);
});

test("the large cookies of a login fit beside a large page", async (t) => {
  const cookies = [0, 1, 2, 3].map((part) => `session_${part}=${"x".repeat(4000)}`);
  const login = await serving((_, response) => response.setHeader("set-cookie", cookies).end());
  const page = await serving((_, response) => response.end("x".repeat(200_000)));
  await world.serve([
    to([page], { forwardAuth: { service: "login", port: 8080, path: "/" } }),
    { ...to([login], { host: "login.test" }), service: "login" },
  ]);
  for (let count = 0; count < 20; count++) {
    const { status, headers, text } = await request("https://a.test/", { maxHeaderSize: 65_536 });
    t.same([status, text.length, headers["set-cookie"]?.length], [200, 200_000, 4]);
  }
});

test("response times are summed across a reload", async (t) => {
  const slow = await serving(({ url }, response) => setTimeout(() => response.end(), Number(url.slice(1))));
  for (const delayMs of [300, 0]) {
    await world.serve([to([slow], { host: "slow.test", http: "only" })]);
    await request(`http://slow.test/${delayMs}`);
  }
  const { waitedMs, timed } = (await world.proxy.counts()).get("slow.test");
  t.same([timed, waitedMs >= 290], [2, true], `${waitedMs} ms`);
});

test("rate-limit counts each client on each route", async (t) => {
  const rateLimit = { requests: 5, periodMs: 3_600_000 };
  world.secrets.set("plain@1", "bob:pw");
  await world.serve(
    [
      to([one], {}),
      to([one], { path: "/login", rateLimit }),
      to([one], { path: "/other", rateLimit, basicAuth: "plain", usersVersion: 1 }),
      to([one], { path: "/fast", rateLimit: { requests: 1, periodMs: 2000 } }),
      to([one], { path: "/burst", rateLimit: { ...rateLimit, burst: 2 } }),
    ],
    { settings: { trustedProxies: ["127.0.9.0/24"] } },
  );
  const passing = async (send) => {
    const statuses = [];
    for (let i = 0; i < 8; i++) statuses.push((await send(i)).status);
    return statuses.filter((each) => each !== 429).length;
  };
  const from = (localAddress, more = {}, path = "/login") =>
    request(`https://a.test${path}`, { localAddress, ...more });
  const forwarded = (client) => ({ headers: { "x-forwarded-for": client } });
  t.equal(
    await passing((i) => from("127.0.5.1", forwarded(`192.0.2.${i}`))),
    5,
    "a client cannot name itself",
  );
  const wait = Number((await from("127.0.5.1")).headers["retry-after"]);
  t.ok(wait > 600 && wait <= 720, `Retry-After is ${wait}`);
  t.equal(await passing(() => from("127.0.5.1", { auth: "bob:no" }, "/other")), 5, "wrong passwords count");
  t.equal(await passing(() => from("127.0.5.1", {}, "/burst")), 2);
  t.equal((await from("127.0.5.1", {}, "/")).status, 200);
  t.equal((await from("127.0.5.1", {}, "/%6cogin")).status, 400);
  t.equal(
    await passing((i) => from("127.0.9.1", forwarded(`192.0.2.${i}`))),
    8,
    "clients of a trusted proxy",
  );
  t.equal(await passing((i) => from(`127.0.9.${i + 1}`, forwarded(`2001:db8::${i}`))), 5, "one IPv6 network");

  const [session, agent] = [connectH2({ localAddress: "127.0.5.2" }), new Agent({ keepAlive: true })];
  t.teardown(() => [session, agent].map((each) => each.destroy()));
  t.equal(await passing(() => requestH2(session, { ":path": "/login" }, "x")), 5, "HTTP/2");
  const upload = { agent, method: "POST", body: "x", headers: { "transfer-encoding": "chunked" } };
  t.equal(await passing(() => from("127.0.5.3", upload)), 5, "a request that passes the proxy twice");

  await until("it is limited", async () => (await from("127.0.5.4", {}, "/fast")).status === 429);
  await until(
    "rejected requests take no token",
    async () => (await from("127.0.5.4", {}, "/fast")).status === 200,
  );
});

test("forward-auth passes only what the login service approves", async (t) => {
  const checks = [];
  const login = await serving(({ method, url, headers, socket }, response) => {
    checks.push({ method, url, headers });
    if (headers.cookie === "drop") socket.destroy();
    else if (headers.cookie === "garbage") socket.end("200 OK\r\n\r\n");
    else if (headers.cookie === "large") response.writeHead(403).end("x".repeat(100_000));
    else if (headers.cookie === "ann")
      response.writeHead(200, { "x-user": "ann", "x-other": "1", "set-cookie": ["a=1", "b=2"] }).end("ok");
    else if (headers.cookie === "groups")
      response.writeHead(200, { "x-role": Array(2).fill("x".repeat(11_000)) }).end();
    else if (headers.cookie === "hints") {
      response.writeEarlyHints({ link: "</a.css>; rel=preload" });
      response.end();
    } else if (headers.cookie !== "hang")
      response.writeHead(302, { location: "/login", "set-cookie": ["c=3", "d=4"] }).end("log in");
  });
  const forwardAuth = { service: "login", port: 8080, path: "/check?a='%$x", headers: ["X-User", "X-Role"] };
  const routes = (targets) => [
    { ...to([one], { forwardAuth }), service: "tool.shop" },
    { ...to([one], { path: "/public" }), service: "tool.shop" },
    { ...to([one], { path: "/foreign", forwardAuth }), service: "tool.other" },
    { ...to(targets, { host: "login.test", allow: [] }), service: "login.shop" },
  ];
  await world.serve(routes([login]), { settings: { trustedProxies: ["127.0.0.1"] } });
  const hanging = request("https://a.test/", { headers: { cookie: "hang" } });
  await until("the check has arrived", () => checks.length === 1);
  const forged = {
    "x-user": "root",
    x_user: "root",
    "X-Role": "admin",
    "remote-user": "root",
    "x-forwarded-uri": "/public",
    "x-forwarded-host": "b.test",
    "x-original-url": "https://b.test/",
    "x-argosy-backend": "a.test:public",
    connection: "x-user",
  };
  one.urls.length = 0;
  t.match(await request("https://a.test/a?b", { method: "POST", body: "x", headers: forged }), {
    status: 302,
    text: "log in",
    headers: { location: "/login", "set-cookie": ["c=3", "d=4"] },
  });
  t.strictSame(checks.at(-1), {
    method: "GET",
    url: forwardAuth.path,
    headers: {
      host: "a.test",
      "x-forwarded-method": "POST",
      "x-forwarded-uri": "/a?b",
      "x-forwarded-host": "a.test",
      "x-forwarded-proto": "https",
      "x-forwarded-for": "127.0.0.1",
      "x-real-ip": "127.0.0.1",
      connection: "keep-alive",
    },
  });
  for (const [cookie, expected] of Object.entries({ drop: 502, garbage: 502, large: 403 }))
    t.equal(await status("https://a.test/", { headers: { cookie } }), expected, cookie);
  t.equal(await status("https://a.test/foreign", { headers: { cookie: "ann" } }), 503, "another project");
  t.match(world.proxy.status.routeProblems.get("a.test/foreign"), /login has no route to port 8080/);
  t.equal((await hanging).status, 503);
  const crowded = { cookie: "groups", "x-padding": "x".repeat(15_000) };
  t.equal(await status("https://a.test/", { headers: crowded }), 431, "no room for the identity");
  const counts = async () => (await world.proxy.counts()).get("a.test");
  const [before, checked] = [await counts(), checks.length];
  const leaving = connectH2();
  leaving
    .request({ ":authority": "a.test", cookie: "hang" })
    .on("error", () => {})
    .end();
  await until("its check has arrived", () => checks.length > checked);
  leaving.destroy();
  await until("the request is counted", async () => (await counts()).requests > before.requests);
  t.equal(
    (await counts()).serverErrors,
    before.serverErrors,
    "a client that leaves is no error of the route",
  );
  t.same(one.urls, []);

  const identity = ({ seen }) =>
    Object.entries(seen.headers).filter(([name]) => /user|role|other|connection/.test(name));
  const approved = await request("https://a.test/", {
    method: "POST",
    body: "x".repeat(1e6),
    headers: { ...forged, cookie: "ann" },
  });
  t.same(
    [identity(approved), approved.seen.bytes, approved.headers["set-cookie"]],
    [[["x-user", "ann"]], 1e6, ["a=1", "b=2"]],
  );
  t.same(identity(await request("https://a.test/public", { headers: forged })), [], "its open route");

  t.equal(await status("https://a.test/", { headers: { cookie: "hints" } }), 200, "an interim response");

  const session = connectH2();
  t.teardown(() => session.destroy());
  const cookies = Array.from({ length: 60 }, (_, index) => (index % 2 ? "ann" : "no"));
  t.same(
    await Promise.all(cookies.map(async (cookie) => (await requestH2(session, { cookie }, "x")).status)),
    cookies.map((cookie) => (cookie === "ann" ? 200 : 302)),
  );
  await world.serve(routes([]));
  t.equal(await status("https://a.test/", { headers: { cookie: "ann" } }), 503, "no replica");
});

test("a user logs in through oauth2-proxy", { skip: noBrowser || noOauth2Proxy }, async (t) => {
  const { target, stop } = await startOauth2Proxy();
  await world.serve(
    [
      to([one], { forwardAuth: { service: "login", port: 4180, path: "/" } }),
      { ...to([target], { path: "/oauth2", port: 4180 }), service: "login" },
    ],
    { settings: {} },
  );
  const browser = await launchBrowser(undefined, "MAP a.test 127.0.0.1, MAP * ~NOTFOUND");
  t.teardown(() => browser.close());
  const extraHTTPHeaders = { "x-auth-request-email": "root@example.com" };
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true, extraHTTPHeaders });
  one.urls.length = 0;
  await page.goto("https://a.test/report?year=2026");
  t.same(one.urls, []);
  await page.getByLabel("User").fill("ann");
  await page.getByRole("button").click();
  await page.waitForURL("https://a.test/report?year=2026");
  t.equal(JSON.parse(await page.textContent("pre")).headers["x-auth-request-email"], "ann@example.com");
  const statusOf = (path) =>
    page.evaluate(async (url) => (await fetch(url, { method: "POST", body: "x" })).status, path);
  t.equal(await statusOf("/save"), 200);
  one.urls.length = 0;
  t.equal(await statusOf("/drop"), 502);
  await stop();
  t.equal(await statusOf("/save"), 503);
  t.same(
    one.urls.filter((url) => url !== "/favicon.ico"),
    ["/drop"],
  );
});

test("a deploy's probe passes a route's protection and hold, and is not counted", async (t) => {
  const seen = [];
  const target = await serving(({ url, headers, socket }, response) => {
    seen.push({ url, headers, from: socket.remoteAddress });
    response.writeHead(500).end();
  });
  const options = { host: "*.probe.test", path: "/api", stripPrefix: true, allow: ["203.0.113.1"] };
  const guarded = { ...to([target], options), hold: { ms: 300_000, callers: [] } };
  await world.serve([guarded]);
  const probe = (route, own) => sendProbe(runDirectory, probeRequest(route, own));
  t.equal(await probe(guarded.route, target), 500);
  const headers = {
    host: "www.probe.test",
    "user-agent": "argosy-release-check",
    "x-forwarded-proto": "https",
  };
  t.match(seen, [{ url: /^\/$/, from: "127.0.0.9", headers }]);
  t.notMatch(Object.keys(seen[0].headers).join(), "x-argosy");
  t.match((await world.proxy.counts()).get("*.probe.test/api"), { requests: 0, serverErrors: 0 });
  t.equal(await probe(guarded.route, { ...target, port: 9 }), 503);

  const h2 = createH2Server((_request, response) => response.writeHead(415).end());
  await once(h2.listen(0, "127.0.1.2").unref(), "listening");
  t.equal(await probe({ ...guarded.route, h2c: true }, { ...target, port: h2.address().port }), 415);
  t.equal(await sendProbe("/run/absent", probeRequest(guarded.route, target)), null);
});

test("the proxy stops", async (t) => {
  await world.unit.leave();
  await world.close();
  await t.rejects(request("http://a.test/"), { code: "ECONNREFUSED" });
});
