/** Over TLS, a client that speaks only HTTP/2 gets the whole HTTP API, on the same connection as gRPC. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, constants } from "node:http2";
import { text } from "node:stream/consumers";
import { test } from "tap";
import { base64 } from "../support/built-agent.ts";
import { securedServer } from "../support/secured.ts";
import { until } from "../support/until.ts";

test("HTTP/2 requests that are not gRPC", async (t) => {
  const server = await securedServer(t);
  const sessionOf = (user: string) => {
    const { cert, key } = server.own.issue(user);
    const session = connect(server.url, {
      ca: readFileSync(server.own.ca),
      cert: readFileSync(cert),
      key: readFileSync(key),
    });
    t.teardown(() => session.destroy());
    return session;
  };
  const root = sessionOf("root");
  const ask = async (method: string, path: string, body?: string | Buffer, more = {}, session = root) => {
    const stream = session.request({ ":method": method, ":path": path, ...more });
    if (!stream.writableEnded) stream.end(body);
    const [headers] = await once(stream, "response");
    return { status: headers[":status"], headers, text: await text(stream) };
  };

  t.match(await ask("GET", "/version"), { status: 200, text: /^\{"etcdserver"/ });
  t.match(await ask("GET", "/nothing"), { status: 404 });
  t.match(await ask("HEAD", "/metrics"), { status: 200, text: /^$/ });
  const form = { "content-type": "application/x-www-form-urlencoded" };
  t.match(await ask("PUT", "/v2/keys/a", "value=1", form), {
    status: 201,
    headers: { "x-etcd-index": /\d/ },
  });
  t.match(await ask("PUT", "/v2/keys/a", "value=2", { ...form, "content-length": 7 }), {
    status: 200,
    text: '"value":"2"',
  });
  t.match(
    await ask("PUT", "/v2/keys/a", "value=3", { ...form, origin: "https://other.example" }),
    { status: 403 },
    "guards apply",
  );
  const grpc = await ask("POST", "/etcdserverpb.Maintenance/Status", Buffer.alloc(5), {
    "content-type": "application/grpc",
  });
  t.match(grpc, { status: 200, text: "3.5." }, "gRPC on the same connection");

  const [key, value] = [base64("large"), base64("x".repeat(1_400_000))];
  t.match(await ask("POST", "/v3/kv/put", JSON.stringify({ key, value })), { status: 200 });
  const ranges = await Promise.all(
    Array.from({ length: 5 }, () => ask("POST", "/v3/kv/range", JSON.stringify({ key }))),
  );
  t.ok(
    ranges.every((range) => JSON.parse(range.text).kvs[0].value === value),
    "bodies larger than the flow-control windows",
  );

  const watchers = async () =>
    /^etcd_debugging_mvcc_watcher_total (\d+)/m.exec((await ask("GET", "/metrics")).text)![1];
  const before = await watchers();
  const watch = root.request({ ":method": "POST", ":path": "/v3/watch" }).on("error", () => {});
  let events = "";
  watch.setEncoding("utf8").on("data", (chunk) => {
    events += chunk;
  });
  watch.write(JSON.stringify({ create_request: { key: base64("w") } }));
  await until("the watch is created", () => events.includes('"created":true'));
  await ask("POST", "/v3/kv/put", JSON.stringify({ key: base64("w") }));
  await until("the event arrives", () => events.includes('"events"'));
  watch.close(constants.NGHTTP2_CANCEL);
  await until("resetting the stream ends the watch", async () => (await watchers()) === before);

  const redirect = await ask("GET", `/v2/keys//${"a".repeat(20_000)}`);
  t.ok(redirect.headers.location.length > 20_000, "a response header above 16 KiB");

  const greedy = sessionOf("root");
  const unfinished = Array.from({ length: 513 }, () =>
    greedy.request({ ":method": "POST", ":path": "/v3/kv/range" }).on("error", () => {}),
  );
  await until(
    "one stream too many is refused",
    () => unfinished.at(-1).rstCode === constants.NGHTTP2_REFUSED_STREAM,
  );
  t.match(await ask("GET", "/version"), { status: 200 }, "other connections are still served");
  greedy.destroy();

  await server.enableAuth();
  t.match(await ask("GET", "/fleet/v1/units"), { status: 200 }, "the certificate names the user");
  t.match(await ask("GET", "/fleet/v1/units", undefined, {}, sessionOf("other")), { status: 401 });
  t.match(await ask("POST", "/v3/kv/range", "{}"), { status: 400, text: "CommonName" }, "as over HTTP/1.1");
});
