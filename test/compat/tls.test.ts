/** TLS as operators and clients see it: Debian's etcdctl and curl against whole agents with certificates of the test's own. */
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ConnectionOptions, connect } from "node:tls";
import { test } from "tap";
import { parseConfig } from "../../src/agent/config/config.ts";
import type { RunFlags } from "../../src/agent/config/flags.ts";
import { type TestAgent, testAgent } from "../support/agents.ts";
import { authority, early, expired, type Issued, loopback } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";
import { etcdctl } from "./etcdctl.ts";
import { clientPort, ctl, curl, needsCurl, needsEtcdctl, shows, start } from "./tls-support.ts";

/** How a TLS client without more ado fares: what it is shown, or why it is refused. */
function greet(agent: TestAgent, options: ConnectionOptions): Promise<string> {
  const [host, port] = agent.endpoint.split(":");
  return new Promise((resolve) => {
    const socket = connect({ host: host!, port: Number(port), ...options }, () => {
      const { subject } = socket.getPeerCertificate();
      socket.once("data", () => {
        resolve(String(subject.CN));
        socket.destroy();
      });
      socket.write("GET /health HTTP/1.1\r\nhost: x\r\n\r\n");
    });
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    socket.on("close", () => resolve("closed"));
  });
}

test("gRPC and HTTP/1.1 on one port", { skip: needsEtcdctl || needsCurl }, async (t) => {
  const own = authority(t);
  const cluster = await start(t, 1, clientPort(own.issue("server", { hosts: loopback })));
  const [agent] = cluster.agents as [TestAgent];
  t.equal(await ctl(agent, shows(own), "put", "a", "1"), "OK");
  t.equal(await ctl(agent, shows(own), "get", "a"), "a\n1");
  t.match(await curl("--cacert", own.ca, `https://${agent.endpoint}/health`), /"health":"true"/);
  t.match(await curl("--cacert", own.ca, "--http1.1", `https://${agent.endpoint}/version`), /etcdserver/);
  const other = authority(t);
  t.equal(await curl("--cacert", other.ca, `https://${agent.endpoint}/health`), "curl ended with 60");
  t.equal(await curl(`http://${agent.endpoint}/health`), "curl ended with 52", "nothing goes without TLS");
});

test("a port refuses a second handshake, also after its certificate has changed", async (t) => {
  const own = authority(t);
  const [server, next, alice] = ["server", "next", "alice"].map((name) =>
    own.issue(name, { hosts: loopback }),
  );
  const [agent] = (
    await start(t, 1, { ...clientPort(server), "trusted-ca-file": own.ca, "client-cert-auth": "true" })
  ).agents;
  const [host, port] = agent.endpoint.split(":");
  const tls = {
    ca: readFileSync(own.ca),
    cert: readFileSync(alice.cert),
    key: readFileSync(alice.key),
    maxVersion: "TLSv1.2",
  };
  const renegotiate = async () => {
    const socket = connect({ host, port, ...tls });
    socket.write("GET /health HTTP/1.1\r\nhost: x\r\n\r\n");
    await once(socket, "data");
    return new Promise((resolve) => socket.on("error", resolve).renegotiate({}, resolve)).finally(() =>
      socket.destroy(),
    );
  };
  t.match(await renegotiate(), { message: /no renegotiation/ });
  for (const file of ["cert", "key"]) renameSync(next[file], server[file]);
  await until("the port has the new certificate", async () => (await greet(agent, tls)) === "next");
  t.match(await renegotiate(), { message: /no renegotiation/ });
});

test("the certificate says who calls", { skip: needsEtcdctl || needsCurl }, async (t) => {
  const own = authority(t);
  const flags = {
    ...clientPort(own.issue("server", { hosts: loopback })),
    "trusted-ca-file": own.ca,
    "client-cert-auth": "true",
    "bcrypt-cost": "4",
  };
  const [agent] = (await start(t, 1, flags)).agents as [TestAgent];
  const [root, alice] = [own.issue("root"), own.issue("alice")];
  const asRoot = shows(own, root);
  const asAlice = shows(own, alice);
  for (const words of ["user add root:p", "user grant-role root root", "user add alice:q", "role add r"])
    await ctl(agent, asRoot, ...words.split(" "));
  await ctl(agent, asRoot, "role", "grant-permission", "r", "readwrite", "mine");
  await ctl(agent, asRoot, "user", "grant-role", "alice", "r");
  t.equal(await ctl(agent, asRoot, "auth", "enable"), "Authentication Enabled");
  t.equal(await ctl(agent, asAlice, "put", "mine", "1"), "OK");
  t.match(await ctl(agent, asAlice, "put", "yours", "1"), /permission denied/);
  t.equal(await ctl(agent, [...asAlice, "--user=root:p"], "put", "yours", "1"), "OK", "a token counts more");
  t.match(await ctl(agent, shows(own, own.issue("nobody")), "put", "mine", "1"), /permission denied/);
  const url = `https://${agent.endpoint}/v3/kv/range`;
  const range = ["--cacert", own.ca, "--cert", alice.cert, "--key", alice.key, "-d", '{"key":"YQ=="}', url];
  t.match(await curl(...range), /^CommonName of client sending a request against gateway will be ignored/);

  // v2 identifies the user by the certificate, and allows what v3 does.
  await ctl(agent, asRoot, "role", "grant-permission", "r", "readwrite", "/mine");
  const keys = `https://${agent.endpoint}/v2/keys`;
  const v2 = ["--cacert", own.ca, "--cert", alice.cert, "--key", alice.key, "--http1.1"];
  t.match(await curl(...v2, "-X", "PUT", "-d", "value=1", `${keys}/mine`), '"value":"1"');
  t.match(await curl(...v2, "-X", "PUT", "-d", "value=1", `${keys}/yours`), '"errorCode":110');
  t.match(await curl(...v2, "-u", "root:p", "-X", "PUT", "-d", "value=1", `${keys}/yours`), '"value":"1"');
  t.match(await curl(...v2, "-u", "root:q", `${keys}/mine`), '"errorCode":110');
});

test("who may not come in", { skip: needsEtcdctl }, async (t) => {
  const own = authority(t);
  const good = own.issue("good", { hosts: ["client.example"] });
  const revoked = own.issue("revoked", { hosts: ["client.example"] });
  const flags = {
    ...clientPort(own.issue("server", { hosts: loopback })),
    "trusted-ca-file": own.ca,
    "client-crl-file": own.revoke("crl.pem", [revoked.certificate]),
    "client-cert-allowed-hostname": "client.example",
  };
  const [agent] = (await start(t, 1, flags)).agents as [TestAgent];
  const ca = readFileSync(own.ca);
  const as = (who?: Issued): ConnectionOptions => ({
    ca,
    ...(who ? { cert: readFileSync(who.cert), key: readFileSync(who.key) } : {}),
  });
  t.equal(await greet(agent, as(good)), "server");
  const strangers: [string, Issued | undefined][] = [
    ["without a certificate", undefined],
    ["of another authority", authority(t).issue("good", { hosts: ["client.example"] })],
    ["that has expired", own.issue("old", { hosts: ["client.example"], ...expired })],
    ["that is not valid yet", own.issue("young", { hosts: ["client.example"], ...early })],
    ["that was revoked", revoked],
    ["for another host", own.issue("elsewhere", { hosts: ["other.example"] })],
  ];
  for (const [what, who] of strangers) t.match(await greet(agent, as(who)), /^(closed|ECONNRESET)$/, what);
  t.equal(await greet(agent, { ...as(good), maxVersion: "TLSv1.2" }), "server");
  t.ok(agent.said.includes("rejected TLS connection"), "the log says so");
});

test("who signed a client may be revoked, too", async (t) => {
  const own = authority(t);
  const [good, bad] = [own.issue("good", { isAuthority: true }), own.issue("bad", { isAuthority: true })];
  const trusted = join(own.directory, "trusted.pem");
  writeFileSync(trusted, [own.ca, good.cert, bad.cert].map((path) => readFileSync(path, "utf8")).join(""));
  const [agent] = (
    await start(t, 1, {
      ...clientPort(own.issue("server", { hosts: loopback })),
      "trusted-ca-file": trusted,
      "client-crl-file": own.revoke("crl.pem", [bad.certificate]),
    })
  ).agents as [TestAgent];
  const signedBy = (signer: Issued): ConnectionOptions => {
    const { cert, key } = own.issue("client", { issuer: signer.certificate });
    const chain = [cert, signer.cert].map((path) => readFileSync(path, "utf8")).join("");
    return { ca: readFileSync(own.ca), cert: chain, key: readFileSync(key) };
  };
  t.equal(await greet(agent, signedBy(good)), "server");
  t.match(await greet(agent, signedBy(bad)), /^(closed|ECONNRESET)$/);
});

test("versions and suites", async (t) => {
  const own = authority(t);
  const server = clientPort(own.issue("server", { hosts: loopback }));
  const ca = readFileSync(own.ca);
  const suite = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
  const old = {
    ...server,
    "tls-max-version": "TLS1.2",
    "cipher-suites": `TLS_RSA_WITH_3DES_EDE_CBC_SHA,${suite}`,
  };
  const [agent] = (await start(t, 1, old)).agents as [TestAgent];
  t.equal(await greet(agent, { ca, ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" }), "server");
  t.not(await greet(agent, { ca, ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" }), "server");
  t.not(await greet(agent, { ca, minVersion: "TLSv1.3" }), "server");
  await agent.stop();
  await agent.start({ "tls-min-version": "TLS1.3", "tls-max-version": "TLS1.3", "cipher-suites": undefined });
  t.equal(await greet(agent, { ca }), "server");
  t.not(await greet(agent, { ca, maxVersion: "TLSv1.2" }), "server");
});

test("keys are renewed while clients write", { skip: needsEtcdctl }, async (t) => {
  const own = authority(t);
  const first = own.issue("server", { hosts: loopback, commonName: "first" });
  const [agent] = (await start(t, 1, clientPort(first))).agents as [TestAgent];
  const ca = readFileSync(own.ca);
  t.equal(await greet(agent, { ca }), "first");
  const { RemoteKv } = await import("../../src/store/client/remote-kv.ts");
  const { systemClock } = await import("../../src/host/clock.ts");
  const { silent } = await import("../../src/base/ports.ts");
  let connections = 0;
  const tls = (): ConnectionOptions => {
    connections++;
    return { ca };
  };
  const kv = new RemoteKv(
    { endpoints: [`https://${agent.endpoint}`], requestTimeoutMs: 20_000, tls },
    { clock: systemClock, logger: silent },
  );
  t.teardown(() => kv.close());
  let writes = 0;
  let stop = false;
  const writing = (async () => {
    while (!stop) {
      await kv.put({ key: Buffer.from("k"), value: Buffer.from(String(writes)) });
      writes++;
    }
  })();
  await until("there are writes", () => writes > 10);
  const second = own.issue("next", { hosts: loopback, commonName: "second" });
  renameSync(second.key, first.key);
  t.equal(await greet(agent, { ca }), "first", "a key without its certificate changes nothing");
  t.ok(agent.said.some((line) => /failed to reload certificate files; keeping the previous ones/.test(line)));
  renameSync(second.cert, first.cert);
  t.equal(await greet(agent, { ca }), "second");
  const before = writes;
  await until("writes go on", () => writes > before + 10);
  stop = true;
  await writing;
  t.equal(connections, 1, "on the connection that they had");
});

test("--auto-tls keeps what it has made", { skip: needsCurl }, async (t) => {
  const [agent] = (await start(t, 1, { "auto-tls": "true" })).agents as [TestAgent];
  const made = join(agent.dataDir, "fixtures", "client", "cert.pem");
  const certificate = readFileSync(made);
  const health = () => curl("--cacert", made, `https://${agent.endpoint}/health`);
  t.match(await health(), /"health":"true"/);
  await agent.stop();
  await agent.start();
  t.same(readFileSync(made), certificate);
  t.match(await health(), /"health":"true"/);
});

test("a unix socket, and one port for both", { skip: needsEtcdctl || needsCurl }, async (t) => {
  const own = authority(t);
  const server = clientPort(own.issue("server", { hosts: loopback }));
  const [port] = (await freePorts(1)) as [number];
  const socket = join(own.directory, "client.sock");
  const urls = [`http://127.0.0.1:${port}`, `https://127.0.0.1:${port}`, `unix://${socket}`];
  const [agent] = (await start(t, 1, { ...server, "listen-client-urls": urls.join() })).agents as [TestAgent];
  for (const url of urls) {
    const { stdout, stderr } = await etcdctl(url, [
      ...(url.startsWith("https") ? shows(own) : []),
      "put",
      "a",
      url,
    ]);
    t.equal(stdout.trim(), "OK", `${url} ${stderr}`);
  }
  t.match(await curl(`http://127.0.0.1:${port}/health`), /true/);
  t.match(await curl("--cacert", own.ca, `https://127.0.0.1:${port}/health`), /true/);
  t.match(await curl("--unix-socket", socket, "http://x/health"), /true/);
  await t.rejects(
    testAgent("other", 1, {
      name: "other",
      "data-dir": join(own.directory, "other"),
      "initial-cluster": "other=http://127.0.0.1:1",
      "listen-peer-urls": `unix://${socket}`,
    }).start(),
    /--listen-peer-urls: .*client.sock is in use/,
  );
  await agent.stop();
  t.notOk(existsSync(socket));
});

test("files that cannot be used leave no trace", async (t) => {
  const own = authority(t);
  const [server, other] = [own.issue("server"), own.issue("other")];
  const dataDir = join(own.directory, "data");
  const [port] = (await freePorts(1)) as [number];
  const base = { "listen-client-urls": `https://127.0.0.1:${port}`, ...clientPort(server) };
  const wrong: [RunFlags, RegExp][] = [
    [{ "cert-file": "/nothing" }, /^--cert-file: \/nothing does not exist/],
    [{ "key-file": other.key }, /^--key-file: .*other.key does not match the certificate in .*server.pem/],
    [{ "trusted-ca-file": server.key }, /^--trusted-ca-file: .* contains no PEM certificate/],
    [{ "client-crl-file": server.cert }, /^--client-crl-file: .* is not a certificate revocation list/],
  ];
  for (const [flags, says] of wrong) {
    const all = {
      name: "m1",
      "initial-cluster": "m1=http://127.0.0.1:2380",
      "data-dir": dataDir,
      ...base,
      ...flags,
    };
    await t.rejects(testAgent("m1", port, all).start(), says);
  }
  t.notOk(existsSync(dataDir));
  t.ok(parseConfig(base).tls.client);
  t.ok(readdirSync(own.directory).length > 0);
});
