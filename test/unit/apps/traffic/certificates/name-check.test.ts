/** The name check against servers on loopback. */
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { test } from "tap";
import { mayFollowTo, probeProblem } from "../../../../../src/apps/traffic/certificates/core/name-check.ts";
import { checkName } from "../../../../../src/apps/traffic/certificates/shell/name-check.ts";
import { HttpClient } from "../../../../../src/host/outgoing/http-client.ts";
import { makeCertificate } from "../../../../../src/host/tls/certificate.ts";

test("what the addresses respond", async (t) => {
  const server = createServer(({ headers, url }, response) => {
    const name = headers.host.split(".")[0];
    if (!headers["user-agent"] || !headers.accept) return response.writeHead(403).end();
    const location = {
      port: `https://${headers.host}:443${url}`,
      www: `//ours.example.com${url}`,
      relative: url.startsWith("/x".repeat(9)) ? `//ours.example.com${url}` : `/x${url}`,
      loop: url,
      inside: `//ours.example.com/admin/${url.split("/").pop()}`,
      literal: `https://127.0.0.1${url}`,
      unusual: `http://ours.example.com:${port}${url}`,
    }[name];
    if (location) response.writeHead(308, { location }).end();
    if (name === "ours") response.end(`${url.split("/").pop()}.THUMB`);
    if (name === "cdn") response.writeHead(301, { location: `https://${headers.host}${url}` }).end();
    if (name === "other") response.writeHead(404).end("PRIVATE");
    if (name === "endless") response.write("PRIVATE".repeat(1000));
    if (name === "garbage") response.socket.end("SSH-2.0\r\n");
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.teardown(() => server.close().closeAllConnections());
  const { port } = server.address();
  const check = (name: string, more = {}) =>
    checkName(`${name}.example.com`, "THUMB", {
      port,
      client: new HttpClient({}),
      resolve: async () => [{ address: "127.0.0.1" }],
      ...more,
    });
  const failing = (code: string) => ({ resolve: () => Promise.reject(Object.assign(new Error(), { code })) });

  t.equal(await check("ours"), null);
  const { certificatePem, keyPem } = makeCertificate({
    commonName: "cdn",
    notBefore: new Date(0),
    notAfter: new Date(1000),
  });
  const secure = createSecureServer({ cert: certificatePem, key: keyPem }, ({ url }, response) =>
    response.end(`${url.split("/").pop()}.THUMB`),
  );
  await once(secure.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => secure.close().closeAllConnections());
  t.equal(await check("cdn", { tlsPort: secure.address().port }), null, "a redirect to HTTPS is followed");
  const tlsPort = secure.address().port;
  for (const name of ["port", "www", "relative"]) t.equal(await check(name, { tlsPort }), null, name);
  const through = (proxy: number) => ({ client: new HttpClient({ HTTP_PROXY: `127.0.0.1:${proxy}` }) });
  t.equal(
    await check("ours", { ...through(port), ...failing("EAI_AGAIN") }),
    null,
    "only a proxy reaches it",
  );
  t.equal(await check("ours", through(tlsPort)), null, "the proxy does not reach it");
  for (const [name, more, message] of [
    ...["loop", "literal", "unusual"].map((name) => [name, { tlsPort }, /status 308/]),
    ["inside", { ...through(port), ...failing("EAI_AGAIN") }, /DNS lookup .* failed/],
    ["other", {}, /127.0.0.1, where a server other than .* \(status 404\).*--skip-name-check/],
    ["cdn", { tlsPort: port }, /a server other than .* \(status 301\)/],
    ["endless", {}, /a server other than/],
    ["garbage", {}, /does not respond with HTTP/],
    ["silent", { timeoutMs: 50 }, /does not respond on port 80/],
    ["ours", failing("ENOTFOUND"), /has no DNS record/],
    ["ours", failing("EAI_AGAIN"), /DNS lookup .* failed/],
  ]) {
    const problem = await check(name, more);
    t.match(problem, { message, isPartial: false });
    t.notMatch(problem.message, /PRIVATE/);
  }
  server.close().closeAllConnections();
  t.match(await check("ours"), { message: /port 80 is closed/ });
});

test("several addresses", async (t) => {
  const ok = { address: "192.0.2.1", result: "ok" };
  const problem = (address: string, result: string) =>
    probeProblem("a.example.com", [ok, { address, result, status: 200 }]);
  t.equal(problem("2001:db8::1", "no-route"), null, "the leader may lack IPv6");
  t.equal(problem("2001:db8::1", "timeout"), null, "the CA falls back to IPv4");
  t.equal(
    probeProblem("a", [
      { ...ok, result: "refused" },
      { ...ok, address: "2001:db8::1" },
    ]),
    null,
    "the CA prefers IPv6",
  );
  t.match(problem("2001:db8::1", "foreign"), { message: /remove the AAAA record/, isPartial: false });
  t.match(problem("192.0.2.2", "timeout"), { message: /other addresses work/, isPartial: true });
});

test("where a redirect may lead", async (t) => {
  for (const [first, address, isChallenge, expected] of [
    ["1.2.3.4", "1.2.3.5", false, true],
    ["1.2.3.4", "10.0.0.1", true, true],
    ["1.2.3.4", "10.0.0.1", false, false],
    [null, "::ffff:127.0.0.1", false, false],
    ["10.0.0.2", "10.0.0.1", false, true],
    ["10.0.0.2", "fe80::1%eth0", true, false],
  ])
    t.equal(mayFollowTo(address, { first, isChallenge }), expected, `${first} to ${address}`);
});
