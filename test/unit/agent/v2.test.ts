/** The v2 API around the keys: who passes it on, how waiting requests end, TLS, and how to turn it off. */
import { once } from "node:events";
import { Agent, get, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { text as textOf } from "node:stream/consumers";
import { test } from "tap";
import { parseProxy } from "../../../src/agent/config/proxy.ts";
import { openProxy } from "../../../src/agent/open-proxy.ts";
import { silent } from "../../../src/base/ports.ts";
import { systemClock } from "../../../src/host/clock.ts";
import { freePorts, startCluster, testAgent } from "../../support/agents.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { until } from "../../support/until.ts";

const cluster = await startCluster(1);
const { endpoint, agent } = cluster.agents[0]!;
const keys = `http://${endpoint}/v2/keys`;
const form = { "content-type": "application/x-www-form-urlencoded" };
const set = (url: string, body: string): Promise<Response> =>
  fetch(url, { method: "PUT", headers: form, body });
const watchers = (): number => agent.server!.store.treeWatches.size;

/** Resolves with the headers. */
async function wait(url: string): Promise<IncomingMessage> {
  const request = get(url, { agent: new Agent() });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  response.on("error", () => {});
  return response;
}

async function text(response: IncomingMessage): Promise<string> {
  let body = "";
  for await (const piece of response.setEncoding("utf8")) body += piece;
  return body;
}

test("a client that goes away frees its watcher", async (t) => {
  const waiting = await Promise.all(Array.from({ length: 20 }, () => wait(`${keys}/gone?wait=true`)));
  t.equal(watchers(), 20);
  for (const response of waiting) response.destroy();
  await until("the watchers are gone", () => watchers() === 0);
});

test("unescaped characters are accepted in every URL of a connection, and bodies are left alone", async (t) => {
  const socket = connect(Number(endpoint.split(":")[1]), "127.0.0.1").setEncoding("utf8");
  t.teardown(() => socket.destroy());
  const exchange = async (text: string): Promise<string> => {
    socket.write(text);
    return (await once(socket, "data"))[0];
  };
  const head = `PUT /v2/keys/ü HTTP/1.1\r\nHost: h\r\nContent-Type: ${form["content-type"]}\r\n`;
  t.match(await exchange(`${head}Expect: 100-continue\r\nContent-Length: 9\r\n\r\n`), "100 Continue");
  t.match(await exchange("value=é\n"), '"key":"/ü","value":"é\\n"');
  t.match(await exchange("GET /v2/keys/ü HTTP/1.1\r\nHost: h\r\n\r\n"), '"key":"/ü"');
});

test("requests that come together are answered in order", async (t) => {
  await set(`${keys}/p`, "value=1");
  const socket = connect(Number(endpoint.split(":")[1]), "127.0.0.1");
  const request = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: h\r\n\r\n`;
  socket.write(
    request("/v2/keys/p") + request("/v2/keys/none") + request("/v2/keys/p") + request("/version"),
  );
  let answer = "";
  socket.setEncoding("utf8").on("data", (piece: string) => {
    answer += piece;
  });
  await until("all answers are there", () => answer.includes("etcdserver"));
  socket.destroy();
  t.same(answer.match(/HTTP\/1.1 \d+/g), ["HTTP/1.1 200", "HTTP/1.1 404", "HTTP/1.1 200", "HTTP/1.1 200"]);
});

test("a value that is no text keeps its bytes: for comparisons, and for v3", async (t) => {
  await set(`${keys}/binary`, "value=%FF%00");
  t.match(await (await set(`${keys}/binary?prevValue=%FE%00`, "value=1")).json(), { errorCode: 101 });
  const body = JSON.stringify({ key: btoa("/binary") });
  const range = await fetch(`http://${endpoint}/v3/kv/range`, { method: "POST", body });
  t.match(await range.json(), { kvs: [{ value: btoa("\xff\0") }] });
});

test("what would cost far more than its bytes is refused", async (t) => {
  const refusal = async (path: string, form: string): Promise<unknown> =>
    (await set(keys + path, form)).json();
  t.match(await refusal(`/${"b".repeat(17_000)}/a/a`, "value=1"), { errorCode: 210, cause: /16384 bytes/ });
  t.match(await refusal("/a", "&".repeat(1_000_000)), { errorCode: 210, cause: /1000 parameters/ });
  t.match(await refusal("/a", `ttl=${"0".repeat(65)}`), { errorCode: 202 });
});

test("a TTL does not start over with a restart", async (t) => {
  const own = await startCluster(1);
  t.teardown(() => own.close());
  const member = own.agents[0]!;
  await set(`http://${member.endpoint}/v2/keys/lock`, "value=1&ttl=200");
  const ID = (await member.agent.kv.range({ key: Buffer.from("/lock") })).kvs[0]!.lease;
  const left = async (): Promise<number> => (await member.agent.kv.leaseTimeToLive({ ID })).TTL;
  await until("some of it is over", async () => (await left()) <= 197);
  await member.stop();
  await member.start();
  const after = await left();
  t.ok(after > 0 && after <= 198, `${after} seconds are left`);
});

test("no end is announced for an idle connection", async (t) => {
  t.equal((await fetch(`http://${endpoint}/version`)).headers.get("keep-alive"), null);
});

test("a key of v3 at or above an empty directory is a directory", async (t) => {
  await set(`${keys}/made/a/b`, "dir=true");
  for (const key of ["/made/a", "/made/c", "/made/d"]) await agent.server!.kv.put({ key: Buffer.from(key) });
  t.match(await (await fetch(`${keys}/made/a`)).json(), { node: { dir: true } });
  await agent.server!.kv.put({ key: Buffer.from("/made/a/b") });
  t.match(await (await fetch(`${keys}/made/a/b`)).json(), { node: { dir: true } });
});

test("a large directory comes whole", async (t) => {
  const value = "é".repeat(2000);
  await Promise.all(Array.from({ length: 300 }, (_, i) => set(`${keys}/large/${i}`, `value=${value}`)));
  for (const query of ["", "&recursive=true"]) {
    const response = await fetch(`${keys}/large?sorted=true${query}`);
    const { node } = (await response.json()) as { node: { nodes: { value: string }[] } };
    t.ok(node.nodes.length === 300 && node.nodes.every((each) => each.value === value));
  }
});

test("a value of a megabyte", async (t) => {
  const value = "x".repeat(1_000_000);
  t.equal((await set(`${keys}/mega`, `value=${value}`)).status, 201);
  t.match(await (await fetch(`${keys}/mega`)).json(), { node: { value } });
  t.equal((await set(`${keys}/mega`, `value=${value}${value}`)).status, 500, "beyond --max-request-bytes");
});

test("a worker and a proxy pass it on, also what waits", async (t) => {
  const [proxyPort, workerPort] = (await freePorts(2)) as [number, number];
  const flags = { endpoints: endpoint, "listen-addr": `127.0.0.1:${proxyPort}` };
  const proxy = await openProxy(parseProxy(flags, null), { clock: systemClock, logger: silent });
  t.teardown(() => proxy.close());
  const directory = testDirectory(t);
  const worker = testAgent("w", workerPort, {
    ...{ role: "worker", servers: `http://${endpoint}`, "data-dir": directory, units: "off", network: "off" },
    "listen-client-urls": `http://127.0.0.1:${workerPort}`,
  });
  await worker.start();
  t.teardown(() => worker.stop());
  for (const port of [proxyPort, workerPort]) {
    const by = `http://127.0.0.1:${port}/v2/keys`;
    t.match(await (await set(`${by}/passed?ttl=1000`, "value=1")).json(), {
      node: { value: "1", ttl: 1000 },
    });
    const compared = await set(`${by}/passed?prevValue=${"v".repeat(100_000)}`, "value=2");
    t.match(await compared.json(), { errorCode: 101 }, "a long query arrives");
    const response = await wait(`${by}/passed?wait=true`);
    t.ok(response.rawHeaders.includes("X-Etcd-Index"), "the headers come at once, under their own names");
    await set(`${keys}/passed`, "value=2");
    t.match(await text(response), '"value":"2"');
    const together = connect(port, "127.0.0.1");
    together.write("PUT /v2/keys/passed?value=3 HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n");
    together.write("GET /v2/keys/passed HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
    t.match(await textOf(together), /"action":"get".*"value":"3"/, "a get sees the set before it");
    const gone = await wait(`${by}/passed?wait=true`);
    t.equal(watchers(), 1);
    gone.destroy();
    await until("the watcher is gone at the server, too", () => watchers() === 0);
  }
});

test("the end of a server ends what waits, without an event", async (t) => {
  t.teardown(() => cluster.close());
  // A busy machine may need longer than the two seconds that others are given to end, but not every time.
  await until("nobody waited for them", async () => {
    const ending = await startCluster(1);
    const url = `http://${ending.agents[0]!.endpoint}/v2/keys/end?wait=true`;
    const texts = (await Promise.all([wait(url), wait(url)])).map(text);
    const startedAt = performance.now();
    await ending.close();
    t.same(await Promise.all(texts), ["", ""]);
    return performance.now() - startedAt < 2000;
  });
});

test("auth is turned on for a root that was made through v3, without its role", async (t) => {
  const own = await startCluster(1, { "bcrypt-cost": "4" });
  t.teardown(() => own.close());
  const server = own.agents[0]!;
  const root = { name: "root", password: "pw", options: undefined, hashedPassword: "" };
  await server.agent.server!.admin.call("UserAdd", root);
  const answer = await fetch(`http://${server.endpoint}/v2/auth/enable`, { method: "PUT" });
  t.equal(answer.status, 200);
  t.ok(server.agent.server!.store.auth.table.enabled);
});

test("--enable-v2=false", async (t) => {
  const off = await startCluster(1, { "enable-v2": "false" });
  t.teardown(() => off.close());
  t.equal((await fetch(`http://${off.agents[0]!.endpoint}/v2/keys`)).status, 404);
});
