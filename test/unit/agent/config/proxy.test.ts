/** The flags of `grpc-proxy start`, where they are called otherwise than those of an agent. */
import { test } from "tap";
import { parseProxy } from "../../../../src/agent/config/proxy.ts";

test("clients are offered the suites that were chosen", (t) => {
  const suite = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
  const tls = { "cert-file": "c", "key-file": "k" };
  const { agent } = parseProxy({ ...tls, "listen-cipher-suites": suite }, null);
  t.match(agent.tls.client?.ciphers, /ECDHE-ECDSA-AES128-GCM-SHA256$/);
  t.throws(() => parseProxy({ ...tls, "listen-cipher-suites": "NONE" }, null), /NONE/);
  t.end();
});

test("what a unit file of etcd 3.5 says of clients' connections counts", (t) => {
  const flags = { "cert-file": "c", "key-file": "k", "tls-min-version": "TLS1.3" };
  const { agent } = parseProxy({ ...flags, "grpc-keepalive-interval": "10m" }, null);
  t.equal(agent.tls.client?.minVersion, "TLSv1.3");
  t.match(agent.grpc, { keepaliveIntervalMs: 600_000 });
  t.end();
});

test("the certificate of the proxy's port is presented to the servers only if that port verifies its clients", async (t) => {
  const port = { "cert-file": "port.pem", "key-file": "port.key" };
  const presented = (flags: Record<string, string>) => parseProxy(flags, null).agent.tls.servers.tls.certFile;
  t.equal(presented(port), undefined);
  t.equal(presented({ ...port, "trusted-ca-file": "ca.pem" }), "port.pem");
  t.equal(presented({ ...port, cert: "own.pem", key: "own.key" }), "own.pem");
});
