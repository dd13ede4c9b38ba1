import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { type Test, test } from "tap";
import { ApiClient } from "../../../src/cli/client.ts";

const route = "GET /argosy/v1/services";

async function clientOf(t: Test, server: Server) {
  const directory = mkdtempSync(`${tmpdir()}/socket-get-`);
  await once(server.listen(`${directory}/s`), "listening");
  t.teardown(() => {
    server.close();
    rmSync(directory, { recursive: true, force: true });
  });
  return new ApiClient(`unix://${directory}/s`, null, undefined, "socket");
}

test("a large response that is written in parts arrives whole", async (t) => {
  const body = { services: Array(50_000).fill("größe\r\n\r\n") };
  const bytes = Buffer.from(JSON.stringify(body));
  const server = createHttpServer((_request, response) => {
    response.write(bytes.subarray(0, 17));
    setImmediate(() => response.end(bytes.subarray(17)));
  });
  t.equal(JSON.stringify(await (await clientOf(t, server)).call(route)), JSON.stringify(body));
});

test("an error response keeps its status and message", async (t) => {
  const error = { error: { code: "x", message: "no such service" } };
  const server = createHttpServer((_request, response) => response.writeHead(404).end(JSON.stringify(error)));
  const client = await clientOf(t, server);
  t.equal(await client.find(route), null);
  await t.rejects(client.call(route), { code: "cli.refused", message: /no such service/ });
});

for (const [name, response, message] of [
  ["no response", "", /connection reset/],
  ["half of the headers", "HTTP/1.1 200 OK\r\nconte", /connection reset/],
  ["half of the body", "HTTP/1.1 200 OK\r\nContent-Length: 20\r\n\r\n{}", /connection reset/],
  ["another protocol", "SSH-2.0-OpenSSH\r\n", /HPE_INVALID_CONSTANT/],
] as const)
  test(`${name} is an error`, async (t) => {
    const server = createServer((socket) => socket.once("data", () => socket.end(response)));
    await t.rejects((await clientOf(t, server)).call(route), { code: "cli.unreachable", message });
  });

test("a complete response is enough, also if the connection stays open", async (t) => {
  const server = createServer((socket) =>
    socket.resume().write("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"),
  );
  t.same(await (await clientOf(t, server)).call(route), {});
});

test("a server that hangs is given up", async (t) => {
  const server = createServer((socket) => socket.resume());
  const client = await clientOf(t, server);
  await t.rejects(client.call(route, { timeoutMs: 50 }), {
    message: /no response within 0.05 s\); the agent may hang/,
  });
});
