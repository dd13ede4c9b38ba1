import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "tap";
import { clientTlsOptions } from "../../../../src/host/tls/client-tls.ts";
import { NodePeerHttp } from "../../../../src/units/shell/peer-http.ts";
import { authority, loopback } from "../../../support/certificates.ts";

test("requests between agents share a TLS connection", async (t) => {
  const { ca, issue } = authority(t);
  const { certificatePem: cert, keyPem: key } = issue("server", { hosts: loopback }).certificate;
  let connections = 0;
  const server = createServer({ cert, key }, (_request, response) => response.end("{}"));
  server.on("connection", () => connections++);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const tls = clientTlsOptions({ caFile: ca });
  const http = new NodePeerHttp({
    pass: { header: () => undefined, renew: async () => false },
    tls: () => tls,
  });
  t.teardown(() => {
    http.close();
    server.close();
  });
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  for (let at = 0; at < 5; at++) await http.request(url, { method: "GET", timeoutMs: 120_000 });
  t.equal(connections, 1);
});
