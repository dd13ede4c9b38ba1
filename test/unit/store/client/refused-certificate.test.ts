/** A server that does not like our certificate says so after the handshake: the connection fails at once, with the reason. */
import { readFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "tap";
import { parseEndpoint } from "../../../../src/store/client/endpoint.ts";
import { GrpcConnection } from "../../../../src/store/client/grpc-connection.ts";
import { authority, type Issued, loopback } from "../../../support/certificates.ts";
import { HandClock } from "../../../support/hand-clock.ts";

test("a refused client certificate", async (t) => {
  const [own, other] = [authority(t, "own"), authority(t, "other")];
  const filesOf = ({ cert, key }: Issued) => ({ cert: readFileSync(cert), key: readFileSync(key) });
  const ca = readFileSync(own.ca);
  const asks = { requestCert: true, rejectUnauthorized: true };
  const server = createSecureServer({ ...filesOf(own.issue("server", { hosts: loopback })), ca, ...asks });
  t.teardown(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const endpoint = parseEndpoint(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, false);
  // Its clock stands still: no time limit helps.
  const open = (files: object) =>
    GrpcConnection.open(endpoint, { timeoutMs: 1, tls: { ca, ...files } }, new HandClock());
  await t.rejects(open({}), { cause: { message: /it may require a client certificate$/ } });
  const stranger = filesOf(other.issue("stranger"));
  await t.rejects(open(stranger), {
    cause: { message: /rejected the client certificate|closed the connection/ },
  });
});
