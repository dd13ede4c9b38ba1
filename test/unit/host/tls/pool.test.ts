import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "tap";
import { ApiClient } from "../../../../src/cli/client.ts";
import { clientTlsOptions } from "../../../../src/host/tls/client-tls.ts";
import { NodePeerHttp } from "../../../../src/units/shell/peer-http.ts";
import { authority, loopback } from "../../../support/certificates.ts";

test("requests between agents share a TLS connection", async (t) => {
  const { ca, issue } = authority(t);
  const { certificatePem: cert, keyPem: key } = issue("server", { hosts: loopback }).certificate;
  let connections = 0;
  let requests = 0;
  const server = createServer({ cert, key }, (_request, response) => response.end(`${++requests}`));
  server.on("connection", () => connections++);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const tls = clientTlsOptions({ caFile: ca });
  let rejection: Error | undefined;
  const http = new NodePeerHttp({
    pass: { header: () => undefined, renew: async () => false },
    tls: () => ({ ...tls, checkServerIdentity: () => rejection }),
  });
  t.teardown(() => {
    http.close();
    server.close();
  });
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  for (let at = 0; at < 5; at++) await http.request(url, { method: "GET", timeoutMs: 120_000 });
  t.equal(connections, 1);

  rejection = new Error("revoked");
  for (const connection of ["an open", "a new"])
    await t.rejects(
      http.request(url, { method: "GET", timeoutMs: 120_000 }),
      /revoked/,
      `the caller's check applies to ${connection} connection`,
    );
  rejection = undefined;
  t.equal(await http.request(url, { method: "GET", timeoutMs: 120_000 }), 6, "neither request was sent");
});

test("a command reuses few connections, and repeats only reads on one that was dropped", async (t) => {
  const { ca, issue } = authority(t);
  const { certificatePem: cert, keyPem: key } = issue("server", { hosts: loopback }).certificate;
  const sockets = [];
  let dropped = [];
  const server = createServer({ cert, key, keepAliveTimeout: 0 }, ({ socket }, response) =>
    dropped.includes(socket) ? socket.destroy() : response.end("{}"),
  );
  server.on("secureConnection", (socket) => sockets.push(socket));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => server.close().closeAllConnections());
  const client = new ApiClient(
    `https://127.0.0.1:${server.address().port}`,
    null,
    clientTlsOptions({ caFile: ca }),
  );
  await Promise.all(Array.from({ length: 100 }, () => client.call("GET /argosy/v1/status")));
  t.equal(sockets.length, 3);
  dropped = [...sockets];
  t.same(await client.call("GET /argosy/v1/status"), {});
  dropped = [...sockets];
  await t.rejects(client.call("POST /argosy/v1/deploys", { body: {} }), { code: "cli.unreachable" });
});
