import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { test } from "tap";
import { post } from "../../../src/apps/monitoring/alerts/shell/post.ts";
import { send } from "../../../src/apps/traffic/certificates/shell/acme-http.ts";
import { connectToAny, firstRequest } from "../../../src/host/outgoing/connect.ts";
import { HttpClient, readBody } from "../../../src/host/outgoing/http-client.ts";
import { authority, loopback } from "../../support/certificates.ts";
import { directoryWith, listen } from "../apps/replicas/images/mock-registry.ts";

const signal = new AbortController().signal;
const echo = ({ url, headers }, response) => response.end(JSON.stringify({ url, ...headers }));
const get = async (client: HttpClient, url: string, more = {}) =>
  JSON.parse(`${await readBody(await client.send(new URL(url), { signal, ...more }), 4096)}`);

function certified(t) {
  const issuer = authority(t);
  const { certificate } = issuer.issue("server", { hosts: [...loopback, "far.test"] });
  return { ca: issuer.ca, tls: { cert: certificate.certificatePem, key: certificate.keyPem } };
}

test("a CA that is installed on the host counts at once", async (t) => {
  const { ca, tls } = certified(t);
  const url = `https://${(await listen(t, echo, tls)).host}/`;
  const SSL_CERT_FILE = `${directoryWith(t, {})}/bundle`;
  const client = new HttpClient({ SSL_CERT_FILE });
  await t.rejects(get(client, url), { code: "http.untrusted" });
  copyFileSync(ca, SSL_CERT_FILE);
  t.match(await get(client, url), { "user-agent": /^argosy\/\d/ });
  const other = { ca: [readFileSync(certified(t).ca, "utf8")], ignoresHostCas: true };
  await t.rejects(get(client, url, { tls: other }), { code: "http.untrusted" });
});

for (const scheme of ["http", "https"])
  test(`an ${scheme} proxy with a password`, async (t) => {
    const { ca, tls } = certified(t);
    const target = await listen(t, echo, tls);
    const proxy = await listen(t, echo, scheme === "https" ? tls : undefined);
    const login = `Basic ${btoa("ann:p@ss")}`;
    proxy.server.on("connect", ({ headers }, socket) => {
      if (headers["proxy-authorization"] !== login)
        return socket.on("error", () => {}).end("HTTP/1.1 407 No\r\n\r\n");
      const upstream = connect(target.server.address().port, "127.0.0.1").on("error", () => socket.destroy());
      socket.on("error", () => upstream.destroy()).write("HTTP/1.1 200 OK\r\n\r\n");
      socket.pipe(upstream).pipe(socket);
    });
    const clientWith = (password: string) => {
      const url = `${scheme}://ann:${password}@${proxy.host}`;
      return new HttpClient({ SSL_CERT_FILE: ca, https_proxy: url, HTTP_PROXY: url });
    };
    const client = clientWith("p%40ss");
    t.match(await get(client, "https://far.test/a?b"), {
      url: /^\/a\?b$/,
      host: "far.test",
      "proxy-authorization": undefined,
    });
    t.match(await get(client, "http://u:p@far.test/a"), {
      url: "http://far.test/a",
      "proxy-authorization": login,
    });
    await t.rejects(get(client, "https://other.test/"), { code: "http.untrusted" }, "the name is verified");
    await t.rejects(get(clientWith("wrong"), "https://far.test/"), {
      message: /^status 407 from the proxy [\d.:]+$/,
    });
    await t.rejects(get(clientWith("p@ss/word"), "https://far.test/"), /not percent-encoded/);
    t.same(await post(client, "https://far.test/", { method: "POST", body: "x" }, 240_000), { status: 200 });
    t.match(await send("GET", "https://far.test/", undefined, { client, signal, timeoutMs: 240_000 }), {
      status: 200,
    });
  });

test("a request starts on a new connection that has unread bytes, as during a TLS handshake", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  t.teardown(() => server.close());
  await once(server, "listening");
  const [socket, [accepted]] = await Promise.all([
    connectToAny(["127.0.0.1"], server.address().port, signal),
    once(server, "connection"),
  ]);
  accepted.resume().write("HTTP/1.1 204 No Content\r\n\r\n");
  const [response] = await once(firstRequest(socket, {}).end(), "response");
  t.equal(response.resume().statusCode, 204);
});

test("a slow connection is not abandoned for another address", async (t) => {
  // While this server is blocked and its backlog is full, the kernel drops a SYN, and the client repeats it after a second.
  const script = `const server = net.createServer().listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
    fs.writeSync(1, String(server.address().port)); fs.readSync(0, Buffer.alloc(1)); })`;
  const child = spawn(process.execPath, ["-e", script]);
  t.teardown(() => child.kill("SIGKILL"));
  const port = Number((await once(child.stdout, "data"))[0]);
  const open = async (addresses: string[], limit = signal) => {
    const socket = await connectToAny(addresses, port, limit);
    t.teardown(() => socket.destroy());
    return socket.remoteAddress;
  };
  for (const _ of [1, 2]) await open(["127.0.0.1"]);
  const slow = open(["127.0.0.1", "::1"]);
  await t.rejects(open(["127.0.0.1"], AbortSignal.timeout(600)), { name: "TimeoutError" });
  child.stdin.write("x");
  t.equal(await slow, "127.0.0.1");
  await t.rejects(open(["127.0.0.2", "127.0.0.3"]), { code: "ECONNREFUSED" });
});
