/** Which certificates Go's TLS accepts (Debian's etcd and etcdctl), and which we do, for servers and for clients. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createProxy } from "node:http";
import { createServer as createHttps } from "node:https";
import { type AddressInfo, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { type Test, test } from "tap";
import { parseConfig } from "../../src/agent/config/config.ts";
import type { RunFlags } from "../../src/agent/config/flags.ts";
import { messageOf } from "../../src/base/errors.ts";
import { silent } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import { type ClientTls, clientTlsOptions } from "../../src/host/tls/client-tls.ts";
import { TlsPort } from "../../src/host/tls/tls-port.ts";
import { type CertificateCase, certificateMatrix, matrixHost } from "../support/certificate-matrix.ts";
import { authority, loopback } from "../support/certificates.ts";
import { etcdctlMissing, etcdMissing, freePort, startEtcd } from "./etcd.ts";

/** Where we differ: the cases, and the reason that we give, or null if we accept more than Go does. */
type Differences = [cases: RegExp, reason: RegExp | null][];
// Go accepted such keys until 1.24.
const shortKeys: Differences[number] = [/RSA 768/, /768 bits|key too weak/];
const serverDifferences: Differences = [
  shortKeys,
  [/^key usage (nonRepudiation|keyCertSign)|^extended key usage any/, /unsuitable certificate purpose/],
  [/^name: (partial wildcard|common name only)/, null],
];
const clientDifferences: Differences = [
  shortKeys,
  [/^name within constraints.*keyEncipherment/, /name constraints/],
];

const skip = etcdMissing || etcdctlMissing;
const matrix = certificateMatrix();

function directoryOf(t: Test) {
  const directory = mkdtempSync(join(tmpdir(), "argosy-matrix-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
}

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

/** True if Debian's etcdctl succeeds. Its v2 commands fail at once on a rejected certificate. */
function goConnects(words: string[], environment: object = {}): Promise<boolean> {
  const env = { ETCDCTL_API: "2", ...environment };
  const patience = ["--no-sync", "--timeout=60s", "--total-timeout=60s"];
  return new Promise((resolve) => {
    execFile("/usr/bin/etcdctl", [...patience, ...words, "ls"], { env }, (error) => resolve(error === null));
  });
}

/** Null if our client gets through our port; else the reason, from the side that rejects. */
async function ourProblem(flags: RunFlags, client: ClientTls, host: string): Promise<string | null> {
  const server = createServer();
  try {
    const logged = Promise.withResolvers<string>();
    const logger = { ...silent, warn: ({ error }: { error?: string }) => error && logged.resolve(error) };
    const port = new TlsPort(parseConfig(flags).tls.client!, { clock: systemClock, logger });
    server.on(
      "connection",
      port.server((socket) => socket.end("welcome")),
    );
    const options = { ...clientTlsOptions(client), ...(host !== "127.0.0.1" && { servername: host }) };
    const socket = connect({ ...options, host: "127.0.0.1", port: await listen(server) });
    return await new Promise<string | null>((resolve) => {
      socket.on("data", () => resolve(null));
      socket.on("error", (error) =>
        resolve(/ECONNRESET|alert/.test(error.message) ? logged.promise : error.message),
      );
      socket.on("end", () => resolve(logged.promise));
    }).finally(() => socket.destroy());
  } catch (error) {
    return messageOf(error);
  } finally {
    server.close();
  }
}

function compare(t: Test, name: string, go: boolean, problem: string | null, differences: Differences): void {
  const difference = differences.find(([cases]) => cases.test(name));
  if (difference === undefined) t.equal(problem === null, go, `${name}: ${problem ?? "accepted"}`);
  else if (difference[1] === null) t.equal(problem, null, name);
  else t.match(problem, difference[1], name);
}

/** Whether etcdctl trusts a server with this certificate. Host names reach it through a proxy, so none is looked up. */
async function goTrustsServer(
  { cert, key, host = matrixHost }: CertificateCase,
  caFile: string,
): Promise<boolean> {
  let server: ReturnType<typeof createHttps>;
  try {
    server = createHttps(
      { cert, key, ciphers: "DEFAULT:@SECLEVEL=0", passphrase: "" },
      (_request, response) => response.end('{"action":"get","node":{"dir":true}}'),
    );
  } catch {
    return false;
  }
  const proxy = createProxy().on("connect", (_request, socket) => {
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    server.emit("connection", socket);
  });
  const words = [`--endpoints=https://${host}:${await listen(server)}`, `--ca-file=${caFile}`];
  const trusts = await goConnects(words, { HTTPS_PROXY: `http://127.0.0.1:${await listen(proxy)}` });
  for (const each of [server, proxy]) each.close();
  return trusts;
}

test("certificates of servers", { skip }, async (t) => {
  const write = directoryOf(t);
  for (const each of matrix) {
    const caFile = write("ca", each.ca);
    const flags = { "cert-file": write("cert", each.cert), "key-file": write("key", each.key) };
    const [go, problem] = await Promise.all([
      goTrustsServer(each, caFile),
      ourProblem(flags, { caFile }, each.host ?? matrixHost),
    ]);
    compare(t, each.name, go, problem, serverDifferences);
  }
});

test("certificates of clients", { skip }, async (t) => {
  const write = directoryOf(t);
  const own = authority(t);
  const server = own.issue("server", { hosts: loopback });
  const cases = matrix.filter(({ host }) => host === undefined);
  const url = `https://127.0.0.1:${await freePort()}`;
  const etcd = await startEtcd({
    more: [
      ...[
        `--listen-client-urls=${url}`,
        `--advertise-client-urls=${url}`,
        "--enable-v2",
        "--client-cert-auth",
      ],
      ...[`--cert-file=${server.cert}`, `--key-file=${server.key}`],
      `--trusted-ca-file=${write("all", cases.map(({ ca }) => ca).join("\n"))}`,
    ],
  });
  t.teardown(() => etcd.stop());
  for (const each of cases) {
    const [certFile, keyFile] = [write("cert", each.cert), write("key", each.key)];
    const flags = {
      "cert-file": server.cert,
      "key-file": server.key,
      "trusted-ca-file": write("ca", each.ca),
    };
    const [go, problem] = await Promise.all([
      goConnects([
        `--endpoints=${url}`,
        `--ca-file=${own.ca}`,
        `--cert-file=${certFile}`,
        `--key-file=${keyFile}`,
      ]),
      ourProblem(flags, { caFile: own.ca, certFile, keyFile }, "127.0.0.1"),
    ]);
    compare(t, each.name, go, problem, clientDifferences);
  }
});
