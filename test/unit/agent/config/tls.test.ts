import { test } from "tap";
import { type AgentConfig, parseConfig } from "../../../../src/agent/config/config.ts";
import type { RunFlags } from "../../../../src/agent/config/flags.ts";
import { ConfigError } from "../../../../src/base/config-error.ts";

const https = { "listen-client-urls": "https://127.0.0.1:2379" };
const pair = { "cert-file": "server.pem", "key-file": "server.key" };
const peers = { name: "h1", "initial-cluster": "h1=https://10.0.0.1:2380" };
const peerPair = { "peer-cert-file": "peer.pem", "peer-key-file": "peer.key" };

function peerTls(config: AgentConfig) {
  return config.store.type === "member" ? config.store.server.peerTls : undefined;
}

test("without TLS in a URL there is none", async (t) => {
  const config = parseConfig({});
  t.equal(config.tls.client, null);
  t.equal(peerTls(config)?.port, null);
});

test("flags that keep nobody out are said", async (t) => {
  const ignored = (flags: RunFlags) => parseConfig(flags).tls.ignored.map(({ flag }) => flag);
  const plainPeers = { name: "h1", "initial-cluster": "h1=http://10.0.0.1:2380" };
  t.same(
    ignored({ ...pair, "listen-client-urls": "http://127.0.0.1:2379" }),
    ["cert-file"],
    "a certificate that nobody sees",
  );
  t.same(ignored({ ...plainPeers, "peer-client-cert-auth": "true" }), ["peer-client-cert-auth"]);
  const names = { ...peers, ...peerPair, "peer-cert-allowed-cn": "h2", "peer-crl-file": "crl.pem" };
  t.same(
    ignored(names),
    ["peer-crl-file", "peer-cert-allowed-cn"],
    "where nobody is asked for a certificate",
  );
  t.same(ignored({ ...names, "peer-client-cert-auth": "true" }), []);
  t.same(ignored({ ...https, ...pair, "client-crl-file": "crl.pem" }), ["client-crl-file"]);
  t.same(ignored({ ...https, ...pair, "client-crl-file": "crl.pem", "trusted-ca-file": "ca.pem" }), []);
});

test("a certificate, and whom it lets in", async (t) => {
  const { tls, advertiseClientUrls } = parseConfig({ ...https, ...pair });
  t.match(tls.client, {
    identity: { type: "files", certificate: { flag: "cert-file", path: "server.pem" } },
    requireCertificate: false,
    minVersion: "TLSv1.2",
    maxVersion: "TLSv1.3",
    ciphers: null,
  });
  t.same(advertiseClientUrls, ["https://127.0.0.1:2379"]);
  const strict = parseConfig({ ...https, ...pair, "trusted-ca-file": "ca.pem" });
  t.equal(strict.tls.client?.requireCertificate, true, "as in etcd, an authority asks for certificates");
  t.match(strict.tls.servers.tls, { caFile: "ca.pem", certFile: "server.pem", keyFile: "server.key" });
});

test("a worker's way to its servers", async (t) => {
  const worker = { role: "worker", servers: "https://10.0.0.1:2379" };
  const own = { "servers-ca-file": "ca.pem", "servers-cert-file": "w.pem", "servers-key-file": "w.key" };
  const { tls } = parseConfig({ ...worker, ...own });
  t.match(tls.servers.tls, {
    caFile: "ca.pem",
    certFile: "w.pem",
    keyFile: "w.key",
    insecureSkipVerify: false,
  });
  t.equal(tls.servers.flags.caFile, "servers-ca-file");
});

test("a self-signed certificate is for the hosts that are listened on and advertised", async (t) => {
  const { tls } = parseConfig({
    "data-dir": "/d",
    "listen-client-urls": "https://127.0.0.1:2379,https://10.0.0.7:2379",
    "advertise-client-urls": "https://h1.example:2379",
    "auto-tls": "true",
  });
  t.match(tls.client?.identity, {
    type: "self-signed",
    directory: "/d/fixtures/client",
    hosts: ["localhost", "127.0.0.1", "10.0.0.7", "h1.example"],
    validityYears: 1,
  });
});

test("peers", async (t) => {
  const config = parseConfig({ ...peers, ...peerPair, "peer-trusted-ca-file": "ca.pem" });
  t.match(peerTls(config), {
    port: { requireCertificate: true, checkAddress: true },
    dial: { tls: { caFile: "ca.pem", certFile: "peer.pem", insecureSkipVerify: false } },
  });
  const automatic = parseConfig({ ...peers, "peer-auto-tls": "true" });
  t.equal(peerTls(automatic)?.dial.tls.insecureSkipVerify, true);
});

test("sockets and schemes", async (t) => {
  const listen = (text: string) => parseConfig({ "listen-client-urls": text, ...pair }).listenClient;
  t.match(listen("unix:///run/etcd.sock"), [{ path: "/run/etcd.sock", tls: undefined }]);
  t.match(listen("unixs://localhost:4"), [{ path: "localhost:4", tls: "only" }], "as etcd reads it");
  const both = listen("http://127.0.0.1:2379,https://127.0.0.1:2379");
  t.equal(both.length, 1);
  t.match(both, [{ port: 2379, tls: "optional" }]);
  t.match(listen("https://127.0.0.1:443"), [{ port: 443 }], "the scheme's own port");
  t.same(parseConfig({ "listen-client-urls": "unix:///run/a,http://127.0.0.1:1" }).advertiseClientUrls, [
    "http://127.0.0.1:1",
  ]);
});

const refused: [RunFlags, flag: string, says: RegExp][] = [
  [https, "cert-file", /--listen-client-urls has a URL with TLS/],
  [{ ...https, "cert-file": "a" }, "cert-file", /--key-file/],
  [{ ...https, "key-file": "a" }, "key-file", /--cert-file/],
  [{ ...peers, "peer-key-file": "a" }, "peer-key-file", /--peer-cert-file/],
  [{ "servers-cert-file": "a" }, "servers-cert-file", /--servers-key-file/],
  [{ "tls-min-version": "TLS1.1" }, "tls-min-version", /TLS1.2, TLS1.3/],
  [{ "tls-min-version": "TLS1.3", "tls-max-version": "TLS1.2" }, "tls-min-version", /above/],
  [
    { "cipher-suites": "TLS_RC4" },
    "cipher-suites",
    /"TLS_RC4" is not a supported cipher suite; use a name such as/,
  ],
  [{ "cipher-suites": "TLS_RSA_WITH_RC4_128_SHA" }, "cipher-suites", /not a supported cipher suite/],
  [{ "cipher-suites": "TLS_RSA_WITH_AES_128_CBC_SHA,TLS_RC4" }, "cipher-suites", /"TLS_RC4" is not/],
  [{ "cipher-suites": "TLS_AES_128_GCM_SHA256", "tls-min-version": "TLS1.3" }, "cipher-suites", /TLS1.3/],
  [{ "self-signed-cert-validity": "0" }, "self-signed-cert-validity", /from 1/],
  [
    { ...peers, "peer-cert-allowed-cn": "a", "peer-cert-allowed-hostname": "b" },
    "peer-cert-allowed-cn",
    /together/,
  ],
  [
    { "listen-peer-urls": "http://127.0.0.1:1,https://127.0.0.1:1" },
    "listen-peer-urls",
    /both with and without TLS/,
  ],
  [{ "listen-client-urls": "unix://" }, "listen-client-urls", /has no socket path/],
];

for (const [flags, flag, says] of refused) {
  test(`refused: ${JSON.stringify(flags)}`, async (t) => {
    try {
      parseConfig(flags);
      t.fail("was accepted");
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      t.equal(error.detail.flag, flag);
      t.match(error.message, says);
    }
  });
}

test("default addresses use TLS if a TLS flag is given", async (t) => {
  const member = { ...peers, ...peerPair };
  for (const flags of [pair, { "auto-tls": "true" }, { ...pair, "client-cert-auth": "true" }]) {
    const config = parseConfig({ ...member, ...flags });
    t.same(
      config.listenClient.map(({ host, tls }) => `${host} ${tls}`),
      ["127.0.0.1 only", "10.0.0.1 only"],
    );
    t.same(config.advertiseClientUrls, ["https://10.0.0.1:2379"]);
  }
  const worker = { role: "worker", servers: "https://10.0.0.1:2379" };
  t.same(parseConfig({ ...worker, ...pair }).advertiseClientUrls, ["https://127.0.0.1:2379"]);
  t.equal(parseConfig({ ...worker, "trusted-ca-file": "ca.pem" }).tls.client, null, "a CA for the servers");
  t.equal(parseConfig({ "auto-tls": "false", "cert-file": "" }).tls.client, null);

  const peerUrls = (flags: RunFlags) => {
    const { store } = parseConfig(flags);
    return store.type === "member" && [store.server.advertisePeerUrls[0], store.server.listenPeer[0]!.tls];
  };
  t.same(peerUrls(peerPair), ["https://localhost:2380", "only"]);
  t.same(peerUrls({ "peer-auto-tls": "true" }), ["https://localhost:2380", "only"]);
  t.same(peerUrls({ ...peerPair, "listen-peer-urls": "http://127.0.0.1:2380" }), [
    "http://localhost:2380",
    undefined,
  ]);
});

test("TLS flags that the default addresses cannot honour are an error", async (t) => {
  for (const flags of [
    { "client-cert-auth": "true" },
    { "trusted-ca-file": "a" },
    { "client-crl-file": "a" },
  ])
    t.throws(() => parseConfig(flags), {
      message: new RegExp(`--cert-file: .*--${Object.keys(flags)} turns on TLS`),
    });
  t.throws(() => parseConfig({ "peer-client-cert-auth": "true" }), {
    message: /--peer-cert-file: is required/,
  });
  t.throws(() => parseConfig({ ...pair, "advertise-client-urls": "http://10.0.0.1:2379" }), {
    message: /--advertise-client-urls: has no https/,
  });
});

test("plain addresses beside a port that requires certificates are reported", async (t) => {
  const { tls } = parseConfig({
    ...pair,
    "trusted-ca-file": "ca.pem",
    "listen-client-urls": "https://10.0.0.1:2379,http://10.0.0.1:4001,unix:///run/a",
    "fleet-listen": "http://10.0.0.1:49153",
    "listen-metrics-urls": "http://10.0.0.1:2381",
  });
  t.same(
    tls.unprotected.map(({ port }) => port),
    [4001, 49153],
  );
});
