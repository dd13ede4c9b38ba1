import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "tap";
import { NodePeerHttp } from "../../../../src/units/shell/peer-http.ts";
import { noPass } from "../../../support/no-pass.ts";
import { until } from "../../../support/until.ts";

test("the other agent gets path, query, body and pass", async (t) => {
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    const { method, url, headers } = request;
    response.end(JSON.stringify([method, url, headers.authorization, body]));
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const http = new NodePeerHttp({ pass: { ...noPass, header: () => "a pass" } });
  t.teardown(() => {
    http.close();
    server.close();
  });
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const ask = (method: "GET" | "POST", path: string, body?: unknown): Promise<unknown> =>
    http.request(`${origin}${path}`, { method, timeoutMs: 60_000, body });
  t.strictSame(await ask("GET", "/a?names=b.service%20c"), ["GET", "/a?names=b.service%20c", "a pass", ""]);
  t.strictSame(await ask("POST", "/b", { c: 1 }), ["POST", "/b", "a pass", '{"c":1}']);
});

test("a host that accepts or refuses a connection is reachable, and so is one without an address", async (t) => {
  const server = createServer();
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const http = new NodePeerHttp({ pass: noPass });
  t.equal(await http.isUnreachable(url, 60_000), false);
  const late = http.isUnreachable(url, 1);
  await new Promise((resolve) => process.nextTick(resolve));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  t.equal(await late, false, "a blocked event loop is no timeout");
  await new Promise((resolve) => server.close(resolve));
  for (const each of [url, "", "unix:///run/x"]) t.equal(await http.isUnreachable(each, 60_000), false, each);
});

test("an agent that is asked who it is makes its pass valid, once", async (t) => {
  const shown: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    shown.push(request.headers.authorization);
    response.statusCode = request.headers.authorization === "good" ? 200 : 401;
    response.end("{}");
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  let pass: string | undefined;
  const next = ["good", "bad"];
  const renew = async (): Promise<boolean> => {
    pass = next.shift();
    return pass !== undefined;
  };
  const http = new NodePeerHttp({ pass: { header: () => pass, renew } });
  t.teardown(() => {
    http.close();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const ask = (): Promise<unknown> => http.request(url, { method: "GET", timeoutMs: 60_000 });
  t.same(await ask(), {});
  t.same(await ask(), {});
  t.same(shown, [undefined, "good", "good"]);
  pass = "old";
  await t.rejects(ask(), { code: "peer.failed" }, "the new one is no better");
  await t.rejects(ask(), { code: "peer.failed" }, "and there is no other");
  t.same(shown.slice(3), ["old", "bad", "bad"]);
});

test("reports do not wait for questions that the other agent holds back until it has them", async (t) => {
  const held: ServerResponse[] = [];
  const server = createServer((request, response) => {
    if (request.method === "GET") held.push(response);
    else for (const each of [...held.splice(0), response]) each.end("{}");
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const http = new NodePeerHttp({ pass: noPass });
  t.teardown(() => {
    http.close();
    server.closeAllConnections();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const questions = [1, 2, 3, 4].map(() => http.request(url, { method: "GET", timeoutMs: 60_000 }));
  await until(() => held.length >= questions.length);
  t.same(await http.request(url, { method: "POST", timeoutMs: 60_000, body: {} }), {});
  t.same(await Promise.all(questions), [{}, {}, {}, {}]);
});

test("a request counts as unsent only until its connection is established", async (t) => {
  const server = createServer((request) => request.socket.destroy());
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const http = new NodePeerHttp({ pass: noPass });
  const isUnsent = (scheme: string) =>
    http
      .request(`${scheme}://127.0.0.1:${port}/`, { method: "POST", timeoutMs: 60_000, atMostOnce: true })
      .catch((error) => error.detail.isUnsent);
  t.equal(await isUnsent("http"), false, "reset after the request");
  t.equal(await isUnsent("https"), true, "failed handshake");
  await new Promise((resolve) => server.close(resolve));
  t.equal(await isUnsent("http"), true, "refused");
});
