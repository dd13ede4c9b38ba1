/** Started by proxy.test.ts: what a client cannot make the proxy do. */
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createH2Server } from "node:http2";
import { Agent, request as httpsRequest } from "node:https";
import { syncBuiltinESMExports } from "node:module";
import { connect } from "node:net";
import os from "node:os";
import { hashSync } from "bcryptjs";
import tap, { test } from "tap";
import { openFilesLimit } from "../../../../../src/apps/traffic/ingress/host/program.ts";
import { RuntimeApi } from "../../../../../src/apps/traffic/ingress/host/runtime-api.ts";
import { seededRandom } from "../../../../support/random.ts";
import { repetitions } from "../../../../support/repetitions.ts";
import { until } from "../../../../support/until.ts";
import { missingReader, ports, readingsOf, startReaders } from "./path-readers.ts";
import { connectH2, replica, request, requestH2, runDirectory, to, World } from "./proxy-world.ts";

tap.setTimeout(1_200_000);
os.totalmem = () => 256 * 2 ** 20;
syncBuiltinESMExports();
const world = new World();
await world.open();
const one = await replica("127.0.1.1");
await world.serve([to([one], {})], { certificates: [world.certificate(".a", 1, ["a.test"])] });
const status = async (...given) => (await request(...given)).status;

async function targetOf(server) {
  await once(server.listen(0, "127.0.1.2").unref(), "listening");
  return { address: "127.0.1.2", port: server.address().port };
}

function spelling(random): string {
  const separators = "/ / / / / / // // /// \\ /\\ %2f /%2F %5c %252f".split(" ");
  const segments = "x x x . .. %2e .%2E %252e%252e ..; ;x x;y a@b x:1 %3f % %09 public".split(" ");
  const words = "admin admin admin admin %61dmin %2561dmin Admin ad%09min ad\tmin".split(" ");
  const endings = ",,,,/,/x,?,#,;,%3f,%23,%20,%00,\xa0,\x85,%a0,\x1f,\\,/.,/%,%3f%,/public/..".split(",");
  const before = Array.from(
    { length: random.below(3) },
    () => random.pick(separators) + random.pick(segments),
  );
  return `${before.join("")}${random.pick(separators)}${random.pick(words)}${random.pick(endings)}`.replace(
    /^(?!\/)/,
    "/",
  );
}

test("no spelling of a path passes its protection", {
  skip: missingReader() && `needs ${missingReader()}`,
}, async (t) => {
  await startReaders();
  const login = await targetOf(createServer((_, response) => response.writeHead(401).end()));
  await world.serve([
    { ...to([login], { host: "login.test" }), service: "login" },
    ...Object.entries(ports).flatMap(([host, port]) =>
      [
        {},
        { path: "/admin", forwardAuth: { service: "login", port: 8080, path: "/" } },
        { path: "/app", stripPrefix: true },
        { path: "/app/admin", allow: [] },
      ].map((more) => to([{ address: "127.0.0.1", port }], { host, http: "only", ...more })),
    ),
  ]);
  const random = seededRandom(1);
  const paths = new Set(["//x/admin", "/\\x/admin", "/admin\xa0", "/admin%3f"]);
  while (paths.size < repetitions(1500)) paths.add(spelling(random));
  const isAdmin = async (...given) =>
    (await readingsOf(...given)).some((path) => /^\/admin(\/|$)/.test(path));
  for (const [host, port] of Object.entries(ports)) {
    const [spellings, passed] = [[], []];
    for (const path of paths) if (await isAdmin(port, host, path)) spellings.push(path);
    for (const path of spellings.flatMap((each) => [each, `/app${each}`]))
      if (await isAdmin(80, host, path)) passed.push(path);
    t.ok(spellings.length > 20, `${host} reads ${spellings.length} of ${paths.size} as /admin`);
    t.same(passed, [], host);
  }
  for (const path of "//static/a.css /a//admin /100%25 /a%3Fb /a%20b /%2525 /app//a/b /voil%C3%A0".split(" "))
    t.equal(await status(`http://node${path}`), 200, path);
});

test("partial protects the rest of a segment, and strip-auth hides the password", async (t) => {
  world.secrets.set("plain@1", "bob:pw");
  await world.serve(
    [
      {},
      { path: "/admin", partial: true, basicAuth: "plain", usersVersion: 1, stripAuth: true },
      { path: "/admin-help" },
      { path: "/app", partial: true, stripPrefix: true },
    ].map((more) => to([one], more)),
  );
  for (const [expected, paths] of [
    [401, "/admin /admin/x /admin.php /administrator /admin-helper"],
    [400, "/%61dmin.php //x/admin.php /Admin.php /admin-help/../admin.php"],
    [200, "/admi /admin-help /app /app/x"],
    [404, "/appadmin /app../x"],
  ])
    for (const path of paths.split(" ")) t.equal(await status(`https://a.test${path}`), expected, path);
  const { seen } = await request("https://a.test/admin.php", { auth: "bob:pw" });
  t.same([seen.url, seen.headers.authorization], ["/admin.php", undefined]);
});

test("stream-body passes a body without a length, and never completes one above the limit", async (t) => {
  const [limit, completed] = [1e6, []];
  const server = createServer((incoming, response) =>
    incoming.toArray().then(
      (chunks) => {
        completed.push(Buffer.concat(chunks).length);
        response.end();
      },
      () => {},
    ),
  );
  await world.serve([to([await targetOf(server)], { maxBodyBytes: limit, streamBody: true })]);
  const session = connectH2();
  t.teardown(() => session.destroy());
  for (const method of ["POST", "PUT"])
    for (const bytes of [100, 100_000, limit + 1, 5 * limit, limit]) {
      const body = "x".repeat(bytes);
      const upload = httpsRequest("https://127.0.0.1", {
        method,
        servername: "a.test",
        rejectUnauthorized: false,
        headers: { host: "a.test" },
      });
      for (let at = 0; at < bytes; at += 9000) upload.write(body.slice(at, at + 9000));
      if (method === "PUT") upload.addTrailers({ checksum: "1" });
      const statuses = [
        (await once(upload.end(), "response"))[0].resume().statusCode,
        (await requestH2(session, { ":method": method }, body)).status,
      ];
      t.same(
        [statuses, completed.splice(0)],
        bytes > limit
          ? [[413, 413], []]
          : [
              [200, 200],
              [bytes, bytes],
            ],
        `${method} of ${bytes} bytes`,
      );
    }
});

test("a POST that a replica leaves unanswered runs once, and counts as an error", async (t) => {
  const rpc = await targetOf(
    createH2Server(({ url, stream }) => one.urls.push(url) && stream.session.destroy()),
  );
  await world.serve([to([one], {}), to([rpc], { path: "/rpc", h2c: true })]);
  const [session, agent] = [connectH2(), new Agent({ keepAlive: true })];
  t.teardown(() => [session, agent].map((each) => each.destroy()));
  const before = (await world.proxy.counts()).get("a.test");
  for (const method of ["POST", "PATCH", "LOCK"])
    for (const [path, expected] of [
      ["/", 200],
      ["/", 200],
      ["/drop", 502],
      ["/rpc", 502],
    ]) {
      one.urls.length = 0;
      const statuses = [
        await status(`https://a.test${path}`, { method, agent, body: "x" }),
        (await requestH2(session, { ":method": method, ":path": path }, "x")).status,
      ];
      t.same(
        [statuses, one.urls],
        [
          [expected, expected],
          [path, path],
        ],
        `${method} ${path}`,
      );
    }
  t.match((await world.proxy.counts()).get("a.test"), {
    requests: before.requests + 18,
    serverErrors: before.serverErrors + 6,
  });
  t.match((await requestH2(session, {}, "x")).seen.headers, {
    "x-forwarded-for": /^127.0.0.1$/,
    "x-forwarded-proto": /^https$/,
  });
});

test("a small POST shares connections, and a replica that leaves it unanswered gets the failure", async (t) => {
  const server = createServer(({ url, socket }, response) => {
    one.urls.push(url);
    if (url === "/reset") socket.resetAndDestroy();
    else if (url === "/drop") socket.destroy();
    else if (url !== "/hold") response.end(JSON.stringify({ port: socket.remotePort }));
  });
  const target = await targetOf(server);
  await world.serve([to([target], { timeoutMs: 1000 })]);
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const post = (path, more = {}) =>
    request(`https://a.test${path}`, { method: "POST", agent, body: "x", ...more });
  const ports = new Set();
  for (let i = 0; i < 20; i++) ports.add((await post("/")).seen.port);
  t.ok(ports.size < 20, `${ports.size} connections`);

  let failures = 0;
  world.proxy.onRequests((added) => {
    for (const [key, tally] of added) if (key.endsWith(`:${target.port}`)) failures += tally.failures;
  });
  for (const [path, expected, more] of [
    ["/drop", 502],
    ["/reset", 502],
    ["/hold", 504],
    ["/drop", 502, { body: undefined }],
    ["/drop", 502, { headers: { "transfer-encoding": "chunked" } }],
  ]) {
    await post("/");
    one.urls.length = 0;
    t.same([(await post(path, more)).status, one.urls], [expected, [path]], path);
  }
  await until("the replica's failures are counted", () => failures >= 5);

  one.urls.length = 0;
  const flags = "-sk --noproxy * --http1.1 --resolve a.test:443:127.0.0.1 -d x".split(" ");
  await new Promise((resolve) =>
    execFile("curl", [...flags, "https://a.test/", "https://a.test/drop"], resolve),
  );
  t.same(one.urls, ["/", "/drop"], "curl would repeat it after a closed connection");

  const before = (await world.proxy.counts()).get("a.test").serverErrors;
  await post("/");
  await t.rejects(post("/hold", { signal: AbortSignal.timeout(200) }));
  await post("/");
  t.equal(
    (await world.proxy.counts()).get("a.test").serverErrors,
    before,
    "a client that leaves is no error",
  );
});

test("a response that comes before the end of an upload reaches the client", async (t) => {
  const early = await targetOf(createServer((_, response) => response.writeHead(409).end("no")));
  await world.serve([to([early], {})]);
  const seen = new Set();
  for (let i = 0; i < repetitions(30); i++) {
    const session = connectH2();
    seen.add((await requestH2(session, {}, "x".repeat(1e6))).status);
    session.destroy();
  }
  t.same([...seen], [409]);
});

test("an upload that a replica breaks off is not repeated", async (t) => {
  const urls = [];
  const server = createServer((request) => {
    urls.push(request.url);
    request.once("readable", () => request.socket.resetAndDestroy());
  });
  await world.serve([to([await targetOf(server)], {}), to([one], { path: "/good" })]);
  writeFileSync("/run/body", Buffer.alloc(5e6));
  const flags =
    "-sk --noproxy * -m 60 -o /dev/null -w %{http_code} --resolve a.test:443:127.0.0.1 --data-binary @/run/body".split(
      " ",
    );
  const upload = (path) =>
    new Promise((resolve) =>
      execFile("curl", [...flags, `https://a.test${path}`], (_, code) => resolve(code)),
    );
  const paths = Array.from({ length: repetitions(10) }, (_, index) => `/${index}`);
  for (const path of paths) await upload(path);
  t.same(urls, paths);
  for (const round of [1, 2])
    t.same(
      await Promise.all(Array(3).fill("/good").map(upload)),
      ["200", "200", "200"],
      `equal uploads, round ${round}`,
    );
});

test("a POST that the proxy rejects reaches no replica", async (t) => {
  await world.serve([to([one], { maxBodyBytes: 100 }), to([one], { path: "/closed", allow: [] })]);
  one.urls.length = 0;
  for (const [path, expected] of [
    ["/", /^413$|REFUSED_STREAM/],
    ["/closed", /^403$|REFUSED_STREAM/],
  ]) {
    const session = connectH2();
    t.match(
      await requestH2(session, { ":path": path }, "x".repeat(50_000)).then(
        ({ status }) => `${status}`,
        String,
      ),
      expected,
    );
    session.destroy();
  }
  t.same(one.urls, []);
});

test("gRPC streams in both directions, and keeps its trailers", async (t) => {
  const open = new Set();
  const server = createH2Server().on("stream", (stream, headers) => {
    open.add(stream.on("error", () => {}).on("close", () => open.delete(stream)));
    if (headers[":path"] === "/fail")
      return stream.resume().respond({ "grpc-status": "5" }, { endStream: true });
    stream.respond(
      { "x-te": headers.te, ...(headers[":path"] === "/sized" && { "content-length": 1 }) },
      { waitForTrailers: true },
    );
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream
      .on("data", (chunk) => (`${chunk}` === "bye" ? stream.end() : stream.write(chunk)))
      .on("end", () => stream.end());
  });
  await world.serve([to([await targetOf(server)], { h2c: true })]);
  const session = connectH2();
  t.teardown(() => session.destroy());
  const signal = AbortSignal.timeout(30_000);
  const call = (path) =>
    session.request({ ":authority": "a.test", ":path": path, ":method": "POST", te: "trailers" });
  for (const ending of ["client", "server", "cancel"]) {
    const stream = call("/");
    t.match((await once(stream, "response", { signal }))[0], { "x-te": "trailers" });
    for (const message of ["one", "two"]) {
      stream.write(message);
      t.equal(`${await once(stream, "data", { signal })}`, message);
    }
    if (ending === "client") stream.end();
    if (ending === "server") stream.write("bye");
    if (ending !== "cancel")
      t.match((await once(stream.resume(), "trailers", { signal }))[0], { "grpc-status": "0" }, ending);
    stream.destroy();
    await until("the replica's stream ends", () => open.size === 0);
  }
  if (world.proxy.status.program.startsWith("haproxy 2.6"))
    t.match((await once(call("/sized").end("x").resume(), "trailers", { signal }))[0], {
      "grpc-status": "0",
    });
  const [headers, flags] = await once(call("/fail").end("x"), "response", { signal });
  t.same(
    [headers[":status"], headers["grpc-status"], flags & 1],
    [200, "5", 1],
    "a response of only trailers ends the stream",
  );
});

test("wrong passwords are limited for each route and for all routes, and long ones are not hashed", async (t) => {
  const long = "x".repeat(73);
  const sha = (rounds) =>
    execFileSync("openssl", ["passwd", "-5", "-salt", `rounds=${rounds}$salt`, long], { encoding: "utf8" });
  // A route counts as its slowest hash, although the guesses below are for the fast one.
  const users = { fast: "", usual: `ann:${sha(5000)}`, slow: `ann:${sha(100_000)}` };
  for (const [name, line] of Object.entries(users))
    world.secrets.set(`${name}@1`, `bob:${hashSync("pw", 4)}\n${line}`);
  const hosts = ["fast", "usual", ...Array.from({ length: 8 }, (_, i) => `slow${i}`)];
  await world.serve(
    hosts.map((host) =>
      to([one], { host, http: "only", basicAuth: host.replace(/\d+/, ""), usersVersion: 1 }),
    ),
  );
  const login = (host, auth, client = 1) =>
    status(`http://${host}/`, { auth, localAddress: `127.0.2.${client}` });
  t.same(
    [
      await login("usual", `ann:${long}`),
      await login("slow0", `ann:${long}`),
      await login("slow0", "bob:pw"),
    ],
    [200, 401, 200],
  );
  const guesses = async (targets) =>
    new Set(await Promise.all(targets.map((host, i) => login(host, "bob:no", i + 1))));
  t.same(await guesses(Array(100).fill("fast")), new Set([401, 429]));
  const statuses = new Set();
  for (const host of hosts.slice(2))
    for (const each of await guesses(Array(15).fill(host))) statuses.add(each);
  t.same([...statuses], [401, 429]);
  t.same(
    [await login("slow0", "bob:pw"), await login("usual", "bob:pw")],
    [200, 200],
    "known logins and fast hashes still work",
  );
});

test("one address cannot take all connections", async (t) => {
  await world.serve([to([one], { http: "allow" })]);
  const sockets = [];
  t.teardown(() => sockets.map((socket) => socket.destroy()));
  for (let i = 0; i < 300; i++) {
    const socket = connect({ host: "127.0.0.1", port: 80, localAddress: "127.0.3.1" }).on("error", () => {});
    socket.write("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n");
    await new Promise((resolve) => socket.on("data", resolve).on("close", resolve));
    sockets.push(socket);
  }
  t.equal(
    sockets.filter(({ bytesRead }) => bytesRead > 0).length,
    Math.min(256, Math.ceil(Math.floor((await openFilesLimit()) / 5) / 2)),
  );
  t.equal(await status("http://a.test/"), 200);
});

test("clients that do not read take a bounded amount of memory", async (t) => {
  const body = Buffer.alloc(200_000);
  await world.serve([to([await targetOf(createServer((_, response) => response.end(body)))], {})]);
  const { current } = await new RuntimeApi(runDirectory).processes();
  const peakMiB = () =>
    Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${current}/status`, "utf8"))[1]) / 1024;
  const [sessions, statuses, before] = [[], [], peakMiB()];
  const stall = (localAddress) => {
    const session = connectH2({ localAddress, settings: { initialWindowSize: 0 } }).on("error", () => {});
    for (let i = 0; i < 100; i++)
      session
        .request({ ":authority": "a.test" })
        .on("error", () => {})
        .on("response", (headers) => statuses.push(headers[":status"]));
    sessions.push(session);
  };
  for (let i = 0; i < 5; i++) stall("127.0.4.1");
  await until("all have a response", () => statuses.length === 500);
  t.ok(statuses.filter((each) => each === 200).length <= 128, "one address gets a part of the buffers");
  t.equal(await status("https://a.test/"), 200);
  for (let i = 2; i < 40; i++) stall(`127.0.4.${i}`);
  await until("the buffers run out, so that a request gets no response", () =>
    status("https://a.test/", { signal: AbortSignal.timeout(2000) }).then(
      (code) => code !== 200,
      () => true,
    ),
  );
  t.ok(peakMiB() < before + 128, `it grew from ${before} to ${peakMiB()} MiB`);
  for (const session of sessions) session.destroy();
  await until("the proxy recovers", async () => (await status("https://a.test/").catch(() => 0)) === 200, {
    withinMs: 240_000,
  });
});

test("the proxy stops", async (t) => {
  await world.unit.leave();
  await world.close();
  await t.rejects(request("http://a.test/"), { code: "ECONNREFUSED" });
});
