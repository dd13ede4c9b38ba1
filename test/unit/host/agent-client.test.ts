import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { PassThrough } from "node:stream";
import { setTimeout } from "node:timers/promises";
import { type Test, test } from "tap";
import { callAgent, type StatusError, streamFromAgent } from "../../../src/host/agent-client.ts";
import { KeptConnections } from "../../../src/host/kept-connections.ts";

const request = { method: "POST", path: "/", tls: undefined, signal: new AbortController().signal } as const;

async function serve(t: Test, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.teardown(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("the response streams while the request is still open", async (t) => {
  const origin = await serve(t, (incoming, response) => incoming.pipe(response).flushHeaders());
  const stream = new PassThrough();
  const chunks = (await streamFromAgent(origin, { ...request, stream }))
    .setEncoding("utf8")
    [Symbol.asyncIterator]();
  for (const word of ["one", "two"]) {
    stream.write(word);
    t.equal((await chunks.next()).value, word);
  }
  stream.end();
  t.ok((await chunks.next()).done);
});

test("a failing request stream and an oversized response are transport errors", async (t) => {
  const origin = await serve(t, (incoming, response) =>
    incoming.resume().on("end", () => response.end("12345")),
  );
  const stream = new PassThrough().destroy(new Error("disk failed"));
  await t.rejects(streamFromAgent(origin, { ...request, stream }), {
    code: "http.transport",
    message: "disk failed",
  });
  t.equal(await callAgent(origin, { ...request, bytesMax: 5 }), "12345");
  await t.rejects(callAgent(origin, { ...request, bytesMax: 4 }), { code: "http.transport" });
});

test("a rejected stream is not sent again, and the next request has the token", async (t) => {
  const origin = await serve(t, ({ headers }, response) =>
    response.writeHead(headers.authorization ? 200 : 401).end(),
  );
  let token: string | undefined;
  const renew = async (): Promise<boolean> => {
    token = "new";
    return true;
  };
  const pass = { header: () => token, renew };
  const upload = () => callAgent(origin, { ...request, pass, stream: new PassThrough().end("a") });
  await t.rejects(upload(), { status: 401 });
  t.equal(await upload(), "");
});

test("the attempt after a token renewal has its own timeout", async (t) => {
  const origin = await serve(t, ({ headers }, response) =>
    response.writeHead(headers.authorization ? 200 : 401).end("ok"),
  );
  const timeoutMs = 1000;
  let token: string | undefined;
  const renew = async (): Promise<boolean> => {
    token = await setTimeout(timeoutMs + 1, "new");
    return true;
  };
  t.equal(await callAgent(origin, { ...request, timeoutMs, pass: { header: () => token, renew } }), "ok");
});

test("the timeout of a call includes its body", async (t) => {
  const origin = await serve(t, (_, response) => response.write("partial"));
  await t.rejects(callAgent(origin, { ...request, timeoutMs: 50 }), { isAborted: true, reason: "timed out" });
});

test("an error response is decoded, and only known codes are accepted", async (t) => {
  const body = JSON.stringify({ error: { code: "a.busy", message: "try again" } });
  const origin = await serve(t, ({ url }, response) =>
    response.writeHead(409).end(url === "/" ? body : "<html>"),
  );
  const error: StatusError = await callAgent(origin, request).catch((cause) => cause);
  t.match(error, { status: 409, remoteMessage: "try again" });
  t.equal(error.remoteCode({ "a.busy": 409 }), "a.busy");
  t.equal(error.remoteCode({ "b.busy": 409 }), undefined);
  await t.rejects(callAgent(origin, { ...request, path: "/other" }), { status: 409, body: null });
});

test("a request on a kept connection is sent again after a reset, but not after a timeout", async (t) => {
  const ports: (number | undefined)[] = [];
  const origin = await serve(t, ({ socket, url }, response) => {
    const isReused = ports.includes(socket.remotePort);
    ports.push(socket.remotePort);
    if (url === "/reset" && isReused) socket.resetAndDestroy();
    else if (url !== "/silent") response.end("ok");
  });
  const kept = new KeptConnections();
  t.teardown(() => kept.close());
  t.equal(await callAgent(origin, { ...request, kept }), "ok");
  t.equal(await callAgent(origin, { ...request, kept, path: "/reset" }), "ok");
  t.same(
    ports.map((port) => port === ports[0]),
    [true, true, false],
  );
  await t.rejects(callAgent(origin, { ...request, kept, path: "/silent", timeoutMs: 100 }), {
    isAborted: true,
  });
  t.ok(ports.length <= 4);
});
