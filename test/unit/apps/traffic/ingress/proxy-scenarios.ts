/** Started by proxy.test.ts. The tests share one proxy, and run in order. */
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { createServer as createH2Server } from "node:http2";
import { Agent } from "node:https";
import { type AddressInfo, connect, createServer } from "node:net";
import { connect as connectTls } from "node:tls";
import { hashSync } from "bcryptjs";
import tap, { test } from "tap";
import { WebSocket } from "ws";
import { LogFilesReader } from "../../../../../src/apps/monitoring/logs/shell/log-files.ts";
import { ingressUnit } from "../../../../../src/apps/spec/model/ingress.ts";
import { checkName } from "../../../../../src/apps/traffic/certificates/shell/name-check.ts";
import { parseServers } from "../../../../../src/apps/traffic/ingress/core/output.ts";
import { proxyUid } from "../../../../../src/apps/traffic/ingress/core/unit.ts";
import { RuntimeApi } from "../../../../../src/apps/traffic/ingress/host/runtime-api.ts";
import { HttpClient } from "../../../../../src/host/outgoing/http-client.ts";
import { until } from "../../../../support/until.ts";
import { connectH2, embedded, replica, request, requestH2, runDirectory, to, World } from "./proxy-world.ts";

tap.setTimeout(1_200_000);
// As after a backup that ran before the first route.
mkdirSync("/run/replicas", { mode: 0o700 });
const world = new World();
await world.open();
const api = new RuntimeApi(runDirectory);
const [one, two] = [await replica("127.0.1.1"), await replica("127.0.1.2")];
const main = world.certificate(".a", 1, ["a.test"]);
const status = async (...given: Parameters<typeof request>): Promise<number> =>
  (await request(...given)).status;

async function presented(servername: string): Promise<string | null> {
  const socket = connectTls({ host: "127.0.0.1", port: 443, servername, rejectUnauthorized: false });
  const name = await once(socket, "secureConnect").then(
    () => String(socket.getPeerCertificate().subject.CN),
    () => null,
  );
  socket.destroy();
  return name;
}

async function raw(text: string): Promise<string> {
  const socket = connect(80, "127.0.0.1");
  socket.write(text);
  return (await socket.toArray()).join("");
}

test("a busy port is a problem until it is free, and the processes are unprivileged", async (t) => {
  const other = createServer().listen(443, "0.0.0.0");
  const serving = world.serve([to([one], {})]);
  await until(() => world.proxy.status.problem?.startsWith("port 443 is in use"));
  other.close();
  await serving;
  await until(() => world.proxy.status.program?.startsWith("haproxy ") && !world.proxy.status.problem);
  const processes = readdirSync("/proc")
    .flatMap((pid) => (/^\d+$/.test(pid) ? readFileSync(`/proc/${pid}/status`, "utf8") : []))
    .filter((text) => text.includes(`Uid:\t${proxyUid}\t${proxyUid}`));
  t.equal(processes.length, 2);
  for (const text of processes) t.match(text, /CapEff:\t0+400\nCapBnd:\t0+400\n/);
  t.same(await world.driver.inventory(), []);
  t.notOk(world.events.includes("driver event"));
  await t.rejects(world.driver.load(ingressUnit, "[Service]\nExecStart=/bin/true\n", false), /reserved/);
});

test("certificates change without a reload, and a bad one replaces nothing", async (t) => {
  const { loads } = world;
  const use = (other: ReturnType<World["certificate"]>) => world.apply({ certificates: [main, other] });
  await use(world.certificate(".b", 1, ["*.b.test"]));
  await until(async () => (await presented("x.b.test")) === ".b-1");
  t.same(await Promise.all(["a.test", "other.test", "x.y.b.test", ""].map(presented)), [
    ".a-1",
    null,
    null,
    null,
  ]);
  await use(world.certificate(".b", 2, ["*.b.test"]));
  await until(async () => (await presented("x.b.test")) === ".b-2");
  await use(world.certificate(".c", 1, ["*.b.test"]));
  await until(async () => (await presented("x.b.test")) === ".c-1");

  const mismatched = world.certificate(".a", 2, ["a.test"]);
  const part = (key: string, index: number): string => world.secrets.get(key)!.split("\n\n\n")[index]!;
  world.secrets.set(".a@2", `${part(".a@2", 0)}\n${part(".b@1", 1)}`);
  await world.apply({ certificates: [mismatched, world.certificate(".d", 1, ["d.test"])] });
  t.match(
    await until(() => world.proxy.status.routeProblems.get("a.test")),
    /cannot load the new certificate/,
  );
  t.same(await Promise.all(["a.test", "d.test", "x.b.test"].map(presented)), [".a-1", ".d-1", null]);
  await world.apply({ certificates: [{ ...main, version: 3 }] });
  await until(() => world.proxy.status.routeProblems.get("a.test")?.includes("no longer exists"));
  t.equal(await presented("a.test"), ".a-1");
  await world.apply({ certificates: [main] });
  await until(() => world.proxy.status.routeProblems.size === 0);
  t.equal(world.loads, loads);
});

test("routing, redirects and headers", async (t) => {
  const odd = `a'b"c  $HOME \${X} %[src] 100% # \\n\\`;
  await world.serve([
    to([one], {}),
    to([two], { path: "/api", stripPrefix: true }),
    to([two], { path: "/only", exact: true }),
    to([two], { path: "/$a'(b),%2F", stripPrefix: true }),
    to([], { path: "/old", redirect: "https://new.test/x%20'$y/" }),
    to([], { host: "www.test", redirect: "https://a.test", temporary: true }),
    to([], { host: "query.test", redirect: "https://a.test/p?a=1#top" }),
    to([two], { host: "*.w.test", http: "allow" }),
    to([one], { host: "own.w.test", path: "/x" }),
    to([one], { host: "plain.test", http: "only" }),
    to([one], { host: "*.private.test", privateCertificate: true }),
    to([], { host: "xn--bcher-kva.test" }),
    to([one], {
      host: "headers.test",
      headers: [
        { name: "X-Odd", value: odd },
        { name: "X-Powered-By", value: "" },
      ],
    }),
  ]);
  const challenge = "/.well-known/acme-challenge/";
  for (const [url, expected] of Object.entries({
    "https://A.Test.:443/x%2Fy//z?q": "1 /x%2Fy//z?q",
    "https://a.test/api": "2 /",
    "https://a.test/api?q": "2 /?q",
    "https://a.test/api/v1/": "2 /v1/",
    "https://a.test/api/a%2Fb%20c/..d?x=/../": "2 /a%2Fb%20c/..d?x=/../",
    "https://a.test/api/../x": "400",
    "https://a.test/api/%2e%2E%2fx": "400",
    "https://a.test/api/..;/x": "400",
    "https://a.test/apix": "1 /apix",
    "https://a.test/only?q": "2 /only?q",
    "https://a.test/only/": "1 /only/",
    "https://a.test/$a'(b),%2F/c": "2 /c",
    "http://x.w.test/": "2 /",
    "http://x.y.w.test/": "404",
    "http://w.test/": "404",
    "https://own.w.test/y": "404",
    "http://127.0.0.1/": "404",
    "https://xn--bcher-kva.test/": "503",
    "http://plain.test/": "1 /",
    "https://plain.test/": "404",
    "http://a.test:80/x?q=%20": "308 https://a.test/x?q=%20",
    "https://a.test/old": "308 https://new.test/x%20'$y/",
    "https://a.test/old/z?q": "308 https://new.test/x%20'$y/z?q",
    "https://www.test/z?q": "307 https://a.test/z?q",
    "https://query.test/?b=2": "308 https://a.test/p?a=1&b=2#top",
    [`http://a.test${challenge}a-_1`]: "200 a-_1.THUMB",
    [`https://a.test${challenge}a`]: "200 a.THUMB",
    [`http://www.test${challenge}a`]: "200 a.THUMB",
    [`http://unknown.test${challenge}a`]: "200 a.THUMB",
    [`http://unknown.test${challenge}<b>`]: "404",
    [`http://plain.test${challenge}a`]: `1 ${challenge}a`,
    [`http://x.private.test${challenge}a`]: `308 https://x.private.test${challenge}a`,
  })) {
    const { status, headers, seen, text } = await request(url);
    const rest = headers.location ?? (status === 200 ? text : "");
    t.equal(seen.url ? `${seen.address!.at(-1)} ${seen.url}` : `${status} ${rest}`.trim(), expected, url);
  }
  const { headers } = await request("https://headers.test/");
  t.same([headers["x-odd"], headers["x-powered-by"]], [odd, undefined]);
  const forged = ["X-Forwarded-For", "X_Forwarded_For", "X-Forwarded-Proto", "X-Real-IP", "Forwarded"];
  const { seen } = await request("https://a.test/api/x?token=hidden", {
    localAddress: "127.0.0.5",
    headers: Object.fromEntries(forged.map((name) => [name, "192.0.2.1"])),
  });
  t.equal(seen.from, "127.0.0.9");
  t.same(seen.headers, {
    host: "a.test",
    "x-forwarded-for": "127.0.0.5",
    "x-real-ip": "127.0.0.5",
    "x-forwarded-proto": "https",
    "x-forwarded-host": "a.test",
    "x-forwarded-prefix": "/api",
    ...(seen.headers?.connection && { connection: "close" }),
  });
  if (existsSync("/proc/net/if_inet6"))
    t.equal((await request("https://a.test/", { host: "::1" })).seen.headers?.["x-real-ip"], "::1");
  const session = connectH2();
  t.match(await requestH2(session, { ":authority": "x.w.test" }), { status: 200 }, "a coalesced connection");
  t.equal((await requestH2(session, { ":path": "/api/x" })).seen.url, "/x");
  session.close();
  const log = new LogFilesReader({
    directory: embedded.logDirectory,
    target: { unit: ingressUnit },
    since: 0,
  });
  const line = await until(async () =>
    (await log.read({ lines: 100, bytes: 1e6 })).lines.find(({ text }) => text.startsWith("127.0.0.5")),
  );
  t.match(
    line.text,
    /^127.0.0.5 GET https:\/\/a.test\/api\/x 200 bytes=\d+ ms=\d+ end=-- route=a.test\/api replica=127.0.1.2:/,
  );
});

test("protected routes", async (t) => {
  world.secrets.set("plain@1", "ann:p'a \"$x#\r\n");
  world.secrets.set("hashed@1", `bob:${hashSync("secret", 4)}\n`);
  world.secrets.set("apache@1", "bob:$apr1$abc$def\n");
  const auth = (path: string) => to([one], { path, basicAuth: path.slice(1), usersVersion: 1 });
  await world.serve([
    to([one], {}),
    to([one], { path: "/admin", allow: ["127.0.0.4/31", "2001:db8::/32"] }),
    to([one], { path: "/admin/public" }),
    to([one], { path: "/metrics", exact: true, allow: [] }),
    to([one], { path: "/small", maxBodyBytes: 100 }),
    to([one], { path: "/large", maxBodyBytes: 100_000 }),
    to([one], { path: "/broken", allow: ["1.2.3.4/99"] }),
    ...["/plain", "/hashed", "/apache", "/missing"].map(auth),
  ]);
  const paths = {
    200: "/ /a%2Fb /a//b;c /Admins /admin/public/x /.well-known/x /caf%C3%A9 /metrics/x",
    400: String.raw`//admin /x/../admin /./admin /%61dmin /admin;x /;x/admin /ADMIN /admin%2Fx /x/%2e%2e/admin /x/..;/admin /\admin
      /admin/public/.. /%61dmin/PUBLIC /;%2Fx/admin /admin%00 /admin#x /admin%zz /metrics/`,
    403: "/admin /admin/x /metrics",
    503: "/apache /missing /broken",
  };
  for (const [expected, list] of Object.entries(paths))
    for (const path of list.split(/\s+/))
      t.equal(await status(`https://a.test${path}`), Number(expected), path);
  t.equal(await status("https://a.test/admin", { headers: { host: "a.test/x" } }), 400);
  t.equal(await status("https://a.test/admin", { localAddress: "127.0.0.5" }), 200);
  await until(() => world.proxy.status.routeProblems.size === 3);
  t.match(Object.fromEntries(world.proxy.status.routeProblems), {
    "a.test/apache": /line 1 has an Apache MD5 hash/,
    "a.test/missing": /no longer exists/,
    "a.test/broken": /HAProxy rejects the route/,
  });

  t.equal(await status("https://a.test/plain"), 401);
  t.equal(await status("https://a.test/plain", { auth: "ann:p'a \"$x#" }), 200);
  const logins: number[] = [];
  for (const password of ["secret", ..."123456", "secret"])
    logins.push(await status("https://a.test/hashed", { auth: `bob:${password}` }));
  t.same(logins, [200, 401, 401, 401, 401, 401, 429, 200]);

  const session = connectH2();
  // The proxy may refuse the stream of a POST that it rejects during the upload, so these are PUT requests.
  for (const [path, bytes, sized, unsized] of [
    ["/small", 100, 200, 200],
    ["/small", 101, 413, 413],
    ["/large", 15_000, 200, 200],
    ["/large", 50_000, 200, 411],
    ["/", 3_000_000, 200, 200],
  ] as const) {
    const post = { method: "PUT", body: "x".repeat(bytes), agent: new Agent({ keepAlive: true }) };
    const statuses = [
      await status(`https://a.test${path}`, post),
      await status(`https://a.test${path}`, { ...post, headers: { "transfer-encoding": "chunked" } }),
      (await requestH2(session, { ":method": "PUT", ":path": path }, post.body)).status,
    ];
    post.agent.destroy();
    t.same(statuses, [sized, unsized, unsized], `${bytes} bytes to ${path}`);
  }
  const padded = { ":method": "PUT", ":path": "/large", "x-forwarded-padding": "x".repeat(15_000) };
  t.equal((await requestH2(session, padded, "x".repeat(200_000))).status, 411);
  const upgrade = { ":method": "CONNECT", ":protocol": "websocket", "sec-websocket-version": "13" };
  const stream = session.request({ ...upgrade, ":authority": "a.test", ":path": "/small" });
  t.equal((await once(stream, "response"))[0][":status"], 200, "a WebSocket over HTTP/2");
  session.destroy();
});

test("the replicas of a route that becomes protected wait for its rules", async (t) => {
  await world.serve([to([one], {})]);
  const routes = [to([two], { allow: ["192.0.2.1"] })];
  const { loads } = world;
  await world.apply({ routes });
  t.match(String(await status("https://a.test/")), /^[45]03$/);
  await until("the rules are loaded", () => world.loads > loads);
  t.equal(await status("https://a.test/"), 403);
});

test("streams, upgrades, timeouts and slow clients", async (t) => {
  await world.serve([
    to([one], { http: "allow" }),
    to([two], { host: "brief.test", timeoutMs: 1000, idleTimeoutMs: 1000 }),
    to([one], { host: "guarded.test", allow: [], basicAuth: "plain", usersVersion: 1 }),
  ]);
  const slow = raw("GET / HTTP/1.1\r\nHost: a.te");
  const quiet = new WebSocket("wss://127.0.0.1/", {
    servername: "a.test",
    rejectUnauthorized: false,
    headers: { host: "brief.test" },
  });
  await once(quiet, "open");
  t.match(await once(quiet, "close"), [1006], "a silent WebSocket is closed");
  t.equal(await status("http://guarded.test/.well-known/acme-challenge/a"), 200);
  t.equal(await status("https://a.test/", { headers: { cookie: `a=${"x".repeat(15_000)}` } }), 200);
  for (const headers of [
    { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c" },
    { connection: "keep-alive, X-Real-IP" },
  ]) {
    const { seen } = await request("http://a.test/", { headers });
    t.same([seen.url, seen.headers?.upgrade], ["/", undefined]);
    t.notMatch(seen.headers?.connection ?? "", /x-real-ip/i);
  }

  const client = connect(80, "127.0.0.1");
  client.write("GET /hold HTTP/1.1\r\nHost: a.test\r\n\r\n");
  const events = await until(() => one.held.pop());
  let received = "";
  client.on("data", (chunk) => {
    received += chunk;
  });
  events.write("data: first\n\n");
  await until("an event arrives before the response ends", () => received.includes("data: first"));
  client.end();
  await until("the replica sees that the client has left", () => events.destroyed);

  t.equal(await status("https://brief.test/hold"), 504);
  (await until(() => two.held.pop())).destroy();
  t.match(await slow, /^HTTP\/1.1 408/);
});

test("5,000 routes", async (t) => {
  await world.serve(Array.from({ length: 5000 }, (_, i) => to([i % 2 ? two : one], { host: `h${i}.test` })));
  t.equal((await request("https://h0.test/")).seen.address, one.address);
  t.equal((await request("https://h4999.test/")).seen.address, two.address);
});

test("connections to a replica that was added at run time are reused", async (t) => {
  await world.serve([to([one], {})]);
  await world.apply({ routes: [to([two], {}), world.state.routes.at(-1)!] });
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const ports = new Set();
  for (let i = 0; i < 30; i++) ports.add((await request("https://a.test/", { agent })).seen.port);
  t.ok(ports.size < 30 && !ports.has(undefined), `${ports.size} connections`);
});

test("trusted proxies", async (t) => {
  const routes = [to([one], {}), to([one], { host: "in.test", http: "allow", allow: ["192.0.2.1"] })];
  await world.serve(routes, { settings: { trustedProxies: ["127.0.0.5", "10.0.0.0/8"] } });
  const via = (localAddress: string, list: string) => ({
    localAddress,
    headers: { "x-forwarded-for": list, "x-forwarded-proto": "https" },
  });
  t.match(
    (await request("http://a.test/", via("127.0.0.5", "192.0.2.9, 192.0.2.1, 10.0.0.1"))).seen.headers,
    {
      "x-forwarded-for": /^192.0.2.1$/,
      "x-forwarded-proto": /^https$/,
    },
  );
  t.equal(await status("http://a.test/", via("127.0.0.6", "192.0.2.1")), 308);
  t.equal(await status("http://in.test/", via("127.0.0.5", "192.0.2.1")), 200);
  t.equal(await status("http://in.test/", via("127.0.0.5", "192.0.2.1, unknown")), 403);
  t.equal(await status("http://in.test/", via("127.0.0.6", "192.0.2.1")), 403);
  await world.serve(routes, { settings: { trustedProxies: ["127.0.0.1"], proxyProtocol: true } });
  const get = "GET / HTTP/1.1\r\nHost: in.test\r\nConnection: close\r\n\r\n";
  t.match(await raw(`PROXY TCP4 192.0.2.1 192.0.2.2 1000 80\r\n${get}`), '"x-real-ip":"192.0.2.1"');
  t.equal(await status("http://in.test/", { localAddress: "127.0.0.6" }), 403);
});

test("retries and sticky sessions", async (t) => {
  const routes = (sticky: (typeof one)[]) => [
    to([{ address: "127.0.1.3", port: 1 }, one], {}),
    to([one, two], { host: "drop.test" }),
    to(sticky, { host: "sticky.test", sticky: true }),
  ];
  await world.serve(routes([one]), { settings: {} });
  for (let i = 0; i < 4; i++) t.equal(await status("https://a.test/", { method: "POST", body: "x" }), 200);
  const drops = (): number => [...one.urls, ...two.urls].filter((url) => url === "/drop").length;
  t.equal(await status("https://drop.test/drop", { method: "POST", body: "x" }), 502);
  t.equal(drops(), 1, "a POST is sent once");

  await world.apply({ routes: [...routes([two]), world.state.routes.at(-1)!] });
  const cookie = (await request("https://sticky.test/")).headers["set-cookie"]![0]!;
  t.match(cookie, /^argosy_\w{8}=\w{16}; path=\/; HttpOnly; Secure; SameSite=Lax$/);
  await world.serve(routes([one, two]));
  for (let i = 0; i < 3; i++)
    t.equal((await request("https://sticky.test/", { headers: { cookie } })).seen.address, two.address);
});

test("no request fails across reloads and target changes", async (t) => {
  const grpc = createH2Server((_, response) => {
    response.addTrailers({ "grpc-status": "0" });
    response.end("reply");
  });
  await once(grpc.listen(0, "127.0.1.4").unref(), "listening");
  const h2c = to([{ address: "127.0.1.4", port: (grpc.address() as AddressInfo).port }], {
    path: "/rpc",
    h2c: true,
  });
  await world.serve([to([one], {}), h2c]);
  const socket = new WebSocket("wss://127.0.0.1/", {
    ...{ servername: "a.test", rejectUnauthorized: false },
    headers: { host: "a.test" },
  });
  await once(socket, "open");
  const idle = new Agent({ keepAlive: true });
  await request("https://a.test/", { agent: idle, localAddress: "127.0.0.5" });
  const idleH2 = connectH2();
  await requestH2(idleH2, {});

  const failures: unknown[] = [];
  let [sent, isLoading] = [0, true];
  const client = async (send: () => ReturnType<typeof request>): Promise<void> => {
    for (; isLoading; sent++)
      await send().then(
        ({ status }) => status === 200 || failures.push(status),
        (error) => failures.push(error),
      );
  };
  const agent = new Agent({ keepAlive: true });
  let session = connectH2();
  const open = () => (session = session.closed || session.destroyed ? connectH2() : session);
  // A stream that crosses a GOAWAY was not processed, and clients send it again (RFC 9113, section 8.7).
  const postH2 = (path: string, used = open()): ReturnType<typeof request> =>
    requestH2(used, { ":path": path }, "x").catch((error) =>
      /REFUSED_STREAM/.test(error.message) && used.closed ? postH2(path) : Promise.reject(error),
    );
  const clients = [1, 2].flatMap(() => [
    client(() => request("https://a.test/", { agent, method: "POST", body: "x" })),
    client(() => postH2("/")),
    client(() => postH2("/rpc")),
  ]);
  const traffic = async (): Promise<unknown> => {
    const goal = sent + 60;
    return until(() => sent > goal);
  };
  for (const [first, second] of [
    [one, two],
    [two, one],
    [one, two],
  ] as const) {
    await traffic();
    await world.serve([to([first], {}), h2c]);
    await traffic();
    await world.apply({ routes: [to([second], {}), ...world.state.routes.slice(1)] });
  }
  isLoading = false;
  await Promise.all(clients);
  t.same(failures, []);

  const { seen } = await request("https://a.test/", { agent: idle, localAddress: "127.0.0.5" });
  t.match(seen, {
    address: two.address,
    headers: { "x-real-ip": "127.0.0.5", "x-forwarded-proto": /^https$/ },
  });
  const call = open().request({ ":authority": "a.test", ":path": "/rpc", ":method": "POST", te: "trailers" });
  t.match((await once(call.end("x").resume(), "trailers"))[0], { "grpc-status": "0" });
  socket.send("still open");
  t.equal(String((await once(socket, "message"))[0]), "still open");
  t.same(await world.proxy.busyAddresses(), [one.address], "the WebSocket in an old worker");
  socket.close();
  await until(async () => (await world.proxy.busyAddresses()).length === 0);

  const held = request("https://a.test/hold");
  const response = await until(() => two.held.pop());
  await world.apply({ routes: [to([one], {}), ...world.state.routes.slice(1)] });
  t.same(await world.proxy.busyAddresses(), [two.address]);
  response.end("data: done\n\n");
  t.equal((await held).text, "data: done\n\n");
  await until(async () => (await world.proxy.busyAddresses()).length === 0);
  t.ok((await world.proxy.counts()).get("a.test")!.requests > sent / 3, "counts survive reloads");
  for (const each of [agent, idle, session, idleH2]) each.destroy();
});

test("requests are counted by route and replica, with retried connections and without repeats", async (t) => {
  const sums: Record<string, number[]> = {};
  let readings = 0;
  world.proxy.onRequests((added) => {
    readings++;
    for (const [key, tally] of added)
      sums[key] = Object.values(tally).map((count, index) => count + (sums[key]?.[index] ?? 0));
  });
  await world.serve([
    to([one], { host: "count.test" }),
    to([one, { ...two, port: 1 }], { host: "retry.test" }),
    ...["empty", "ab", "abc", "abcd", "clients"].map((name) => to([], { host: `${name}.test` })),
  ]);
  await until(() => readings > 0);
  for (const paths of ["ab", "abc", "abcd"])
    for (const path of paths.repeat(3)) await status(`https://${paths}.test/${path}`);
  for (const client of [7, 8, 7, 8])
    await status("https://clients.test/a", { localAddress: `127.0.0.${client}` });
  for (const path of ["/", "/drop", "/drop", "/fail", "/", "/fail"])
    for (const host of ["count", "empty"]) await status(`https://${host}.test${path}`);
  await status("https://count.test/fail", { localAddress: "127.0.0.7" });
  for (const host of ["empty", "empty", "retry", "retry"]) await status(`https://${host}.test/`);
  await until(() => sums["retry.test"]?.[0] === 2);
  t.has(sums, {
    "count.test": [7, 5, 3, 3],
    [`count.test/${one.address}:${one.port}`]: [7, 5, 0],
    "empty.test": [8, 8, 6, 0],
    "ab.test": [6, 6, 2],
    "abc.test": [9, 9, 3],
    "abcd.test": [12, 12, 12],
    "clients.test": [4, 4, 4],
    "retry.test": [2, 0, 0],
  });
  const [requests, failures] = sums[`retry.test/${two.address}:1`];
  t.ok(failures > 0 && failures === requests);
});

test("a request that hangs is a failure, and the proxy's own redirect is no success", async (t) => {
  const sum = { requests: 0, failures: 0 };
  world.proxy.onRequests((added) => {
    for (const field of ["requests", "failures"]) sum[field] += added.get("hang.test")?.[field] ?? 0;
  });
  await world.serve([to([one], { host: "hang.test" })]);
  let answered = 0;
  await until("the path is fast", async () => {
    await api.worker("clear table Paths");
    const reply = request("https://hang.test/hold");
    (await until(() => one.held.pop())).end();
    answered += Number((await reply).status === 200);
    return (await api.worker("show table Paths")).includes(" gpt0=1 ");
  });
  t.equal(await status("http://hang.test/hold"), 308);
  const reply = request("https://hang.test/hold");
  await until("the request hangs", () => sum.failures > 0, { withinMs: 60_000 });
  t.equal(sum.requests - sum.failures, answered);
  (await until(() => one.held.pop())).end();
  await reply;
  t.match(await api.worker("show table Paths"), / gpt0=\d{10} /, "the path is now known to be slow");
});

test("a replica that accepts no connection is avoided until it does", async (t) => {
  const closed = { address: "127.0.1.7", port: 8080 };
  await world.serve([to([one, closed], {})]);
  await until(
    "it is disabled",
    async () => {
      await request("https://a.test/");
      return parseServers(await api.worker("show servers state a.test")).some(({ isEnabled }) => !isEnabled);
    },
    { withinMs: 60_000 },
  );
  t.equal((await request("https://a.test/")).seen.address, one.address);
  await replica(closed.address, closed.port);
  await until(
    "it is used again",
    async () => (await request("https://a.test/")).seen.address === closed.address,
    { withinMs: 60_000 },
  );
});

test("removing a path fails no request that its parent can serve", async (t) => {
  await world.serve([to([one], {}), to([one], { path: "/api" })]);
  await until(() => world.proxy.status.pendingRoutes.length === 0);
  const [{ loads }, seen] = [world, new Set()];
  await world.apply({ routes: [to([one], {})] });
  await until("the reload", async () => seen.add(await status("https://a.test/api")) && world.loads > loads);
  t.same([...seen], [200]);
});

test("the name check passes from an address that must send the PROXY protocol", async (t) => {
  const { settings } = world.state;
  await world.serve([to([one], { host: "a.example.com" })], {
    settings: { trustedProxies: ["127.0.0.0/8"], proxyProtocol: true },
  });
  await t.rejects(request("http://a.example.com/"));
  const options = { client: new HttpClient({}), resolve: async () => [{ address: "127.0.0.1" }] };
  t.equal(await checkName("a.example.com", "THUMB", options), null);
  await world.serve([to([one], {})], { settings });
});

/** The master of HAProxy 2.6 has no socket for a moment after a start. */
const processes = () => until(() => api.processes().catch(() => null));

test("a stuck reload is reported, blocks neither targets nor counts, and ends with a restart", async (t) => {
  await world.serve([to([one], {})]);
  const master = Number(/^(\d+) +master/m.exec(await api.master("show proc"))[1]);
  process.kill(master, "SIGSTOP");
  const [{ loads }, added] = [world, to([one], { host: "new.test", http: "only" })];
  await world.apply({ routes: [to([one], {}), added] });
  t.same(world.proxy.status.pendingRoutes, ["new.test"]);
  await world.apply({ routes: [to([two], {}), added] });
  t.equal((await request("https://a.test/")).seen.address, two.address);
  t.ok((await world.proxy.counts()).has("a.test"));
  t.match(await until(() => world.proxy.status.problem), /restarted/);
  t.equal(world.loads, loads, "all this happened before the repair");
  await until(() => !world.proxy.status.problem);
  t.equal(await status("http://new.test/"), 200);
  t.same(world.proxy.status.pendingRoutes, []);
});

test("requests to a former primary end, also those from before a reload", async (t) => {
  const primary = (target) => ({ ...to([target], {}), primaryOnly: true as const });
  const other = to([one], { path: "/other" });
  const open = async (path: string): Promise<WebSocket> => {
    const options = { headers: { host: "a.test" }, servername: "a.test", rejectUnauthorized: false };
    const socket = new WebSocket(`wss://127.0.0.1${path}`, options);
    await once(socket, "open");
    return socket;
  };
  await world.serve([primary(one), other]);
  const [early, unrelated] = [await open("/"), await open("/other")];
  await world.serve([primary(one), other]);
  const late = await open("/");
  t.equal(early.readyState, WebSocket.OPEN);
  await world.apply({ routes: [primary(two), ...world.state.routes.slice(1)] });
  await until("the current worker closes its request", () => late.readyState === WebSocket.CLOSED);
  await until("the old worker closes its request", () => early.readyState === WebSocket.CLOSED);
  unrelated.send("still open");
  t.equal(String((await once(unrelated, "message"))[0]), "still open");
  unrelated.close();
  await once(unrelated, "close");
});

test("an old worker that misses its signal is reported and ended", async (t) => {
  const { current } = await processes();
  // Only an LSM can deny the signal, so the worker's responses are simulated.
  const { master } = RuntimeApi.prototype;
  t.teardown(() => Object.assign(RuntimeApi.prototype, { master }));
  RuntimeApi.prototype.master = async function (command) {
    if (command === `@!${current} show info`) return "Stopping: 0";
    return master.call(this, command);
  };
  const held = request("https://a.test/hold").catch((error) => error.code);
  await until(() => two.held.pop());
  await world.apply({ routes: [to([two], {})] });
  t.match(await until(() => world.proxy.status.problem), /restarted/);
  await world.apply({ routes: [to([one], {})] });
  await until(() => !world.proxy.status.problem);
  t.equal(await held, "ECONNRESET");
  t.same((await processes()).old, []);
  t.equal((await request("https://a.test/")).seen.address, one.address);
});

test("a worker that stops responding is replaced", async (t) => {
  process.kill((await processes()).current, "SIGSTOP");
  t.match(await until("a problem", () => world.proxy.status.problem, { everyMs: 5 }), /did not respond/);
  await until(() => !world.proxy.status.problem);
  t.equal(await status("https://a.test/"), 200);
});

test("a new agent adopts the proxy without a leader, a crash is repaired, and leaving removes it", async (t) => {
  const guarded = to([one], { path: "/plain", basicAuth: "plain", usersVersion: 1 });
  await world.serve([to([one], {}), guarded]);
  const [{ loads }, before] = [world, await api.processes()];
  await world.close();
  t.equal(await status("https://a.test/"), 200);
  world.hasLeader = false;
  await world.open();
  const renewed = { ...main, version: 9 };
  await world.apply({ routes: [to([two], {}), ...world.state.routes.slice(1)], certificates: [renewed] });
  t.equal((await request("https://a.test/")).seen.address, two.address);
  t.match(await until(() => world.proxy.status.routeProblems.get("a.test")), /no leader/);
  t.same([world.loads, (await api.processes()).current], [loads, before.current]);

  process.kill(before.current!, "SIGKILL");
  const reply = await until(() => request("https://a.test/").catch(() => null));
  t.equal(reply.seen.address, two.address);
  t.equal(await status("https://a.test/plain"), 401);
  await world.apply({ routes: [to([one], {}), ...world.state.routes.slice(1)] });
  t.equal((await request("https://a.test/")).seen.address, one.address);

  await world.unit.leave();
  await world.apply({});
  t.notOk(existsSync(runDirectory));
  t.equal(world.proxy.status.program, null);
  await t.rejects(request("http://a.test/"), { code: "ECONNREFUSED" });
  await world.close();
});
