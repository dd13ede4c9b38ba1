/** The whole loop against Pebble on loopback. ARGOSY_PEBBLE names another build; one with ARI is then checked for that too. */
import { spawn, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import dnsPacket from "dns-packet";
import { test } from "tap";
import { thumbprintIn } from "../../../../../src/apps/traffic/certificates/core/served.ts";
import { DnsCommand } from "../../../../../src/apps/traffic/certificates/shell/dns-command.ts";
import { checkName } from "../../../../../src/apps/traffic/certificates/shell/name-check.ts";
import { realPorts } from "../../../../../src/apps/traffic/certificates/shell/open.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { pebbleEnvironment, writePebbleFiles } from "../../../../support/pebble.ts";
import { freePorts } from "../../../../support/ports.ts";
import { until } from "../../../../support/until.ts";
import { certificateWorld } from "./world.ts";

const program = process.env.ARGOSY_PEBBLE ?? "pebble";
const skip = spawnSync(program, ["-h"]).error && "needs pebble (package pebble)";
const host = { clock, logger: silent };
const hmacKey = Buffer.alloc(32, 7).toString("base64url");

/** Every name has the address 127.0.0.1, and the TXT record that the file of its name holds. Later Pebbles ask over TCP. */
async function nameServer(t, directory: string, port: number): Promise<string> {
  const respond = ({ id, questions }) => {
    const [{ name, type }] = questions;
    const file = join(directory, `${name}.`);
    const data =
      type === "A" ? "127.0.0.1" : type === "TXT" && existsSync(file) && readFileSync(file, "utf8");
    return { id, type: "response", questions, answers: data ? [{ name, type, data }] : [] };
  };
  // `freePorts` itself holds the UDP port on 127.0.0.1.
  const udp = createSocket("udp4").bind(port, "127.0.0.2");
  udp.on("message", (query, from) =>
    udp.send(dnsPacket.encode(respond(dnsPacket.decode(query))), from.port, from.address),
  );
  const tcp = createTcpServer((socket) =>
    socket.on("data", (query) => socket.end(dnsPacket.streamEncode(respond(dnsPacket.streamDecode(query))))),
  ).listen(port, "127.0.0.2");
  await Promise.all([once(udp, "listening"), once(tcp, "listening")]);
  t.teardown(() => udp.close() && void tcp.close());
  return `127.0.0.2:${port}`;
}

function script(directory: string, body: string): string {
  writeFileSync(join(directory, "dns"), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  return join(directory, "dns");
}

test("Pebble", { skip, timeout: 300_000 }, async (t) => {
  const directory = t.testdir();
  const [port, managementPort, httpPort, dnsPort] = await freePorts(4);
  const more = { externalAccountBindingRequired: true, externalAccountMACKeys: { "kid-1": hmacKey } };
  const files = writePebbleFiles(directory, { port, managementPort, httpPort, more });
  const resolver = await nameServer(t, directory, dnsPort);
  const env = { ...process.env, ...pebbleEnvironment, PEBBLE_WFE_NONCEREJECT: "15" };
  const pebble = spawn(program, ["-config", files.config, "-dnsserver", resolver], { env });
  t.teardown(() => pebble.kill());
  let log = "";
  for (const stream of [pebble.stdout, pebble.stderr])
    stream.on("data", (text) => {
      log += text;
    });
  await until("Pebble listens", () => log.includes("ACME directory available"));

  const w = await certificateWorld(t, clock, {
    ...realPorts(host),
    checkName: (name, thumbprint) =>
      checkName(name, thumbprint, { port: httpPort, resolve: async () => [{ address: "127.0.0.1" }] }),
    openDns: (command, environment, signal) =>
      new DnsCommand({ command, environment, signal, resolvers: [resolver] }, host),
  });
  let onValidation = async () => {};
  const proxy = createServer(async ({ url, headers }, response) => {
    const isCa = /Pebble/i.test(headers["user-agent"] ?? "");
    if (isCa) await onValidation();
    if (isCa && headers.host.startsWith("firewalled.")) response.writeHead(403).end();
    else response.end(`${url.split("/").pop()}.${thumbprintIn(w.records())}`);
  }).listen(httpPort, "127.0.0.1");
  t.teardown(() => proxy.close().closeAllConnections());
  const valid = async (name: string) => {
    await until(`${name} has a certificate`, () => w.view(name).state === "valid");
    return new X509Certificate(await w.served(name));
  };
  const failure = (name: string, pattern: RegExp) =>
    until(`${name} fails with ${pattern}`, () => pattern.test(w.view(name).error));

  const settings = {
    acmeDirectory: files.directoryUrl,
    acmeRoots: files.roots,
    acmeEmail: "ops@example.com",
  };
  const shop = "shop.example.com";
  await w.set(settings);
  await w.route([shop]);
  t.ok(await failure(shop, /--eab-key-id/), "the CA requires a binding");
  Object.assign(settings, { eabKeyId: "kid-1", eabSecret: "eab" });
  await w.set(settings);
  t.ok(await failure(shop, /the secret eab of --eab-secret does not exist/));

  onValidation = () => {
    onValidation = async () => {};
    return w.replaceLeader();
  };
  await w.secrets.create("eab", Buffer.from(`${hmacKey}\n`));
  await w.call("renew", shop);
  const first = await valid(shop);
  t.equal(first.subjectAltName, `DNS:${shop}`);
  t.equal(log.match(/Added order/g).length, 1, "a new leader completes the order");
  t.equal((await w.served(shop)).match(/BEGIN CERTIFICATE/g).length, 2, "with the intermediate");
  if (process.env.ARGOSY_PEBBLE) t.ok(await until(() => w.record(shop).issued.window), "ARI");

  await w.call("renew", shop);
  await until("it is renewed", () => w.record(shop).issued.previous);
  t.not((await valid(shop)).serialNumber, first.serialNumber);

  const dnsCommand = script(
    directory,
    'if [ "$1" = present ]; then printf %s "$3" > "$ZONE/$2"; else rm -f "$ZONE/$2"; fi',
  );
  await w.secrets.create("dns", Buffer.from(`# the provider\r\nZONE=${directory}\r\n`));
  await w.set({ ...settings, dnsCommand, dnsSecret: "dns" });
  await w.route([shop, "*.apps.example.com", "a.apps.example.com", "firewalled.example.com"]);
  t.equal((await valid("a.apps.example.com")).subjectAltName, "DNS:*.apps.example.com");
  t.notOk(existsSync(join(directory, "_acme-challenge.apps.example.com.")), "the record is removed");
  t.ok(await failure("firewalled.example.com", /could not validate .*403/));
});

test("a DNS command that fails", async (t) => {
  const directory = t.testdir();
  const logged = [];
  const present = (command: string, more = {}) =>
    new DnsCommand(
      { command, environment: async () => "", signal: new AbortController().signal, ...more },
      { clock, logger: { ...silent, warn: (fields) => logged.push(fields) } },
    ).present("_acme-challenge.example.com.", "value");
  await t.rejects(present(script(directory, "echo TOKEN >&2; exit 3")), {
    message: /^(?!.*TOKEN).*exited with status 3/,
  });
  t.match(logged, [{ errors: "TOKEN" }]);
  await t.rejects(present(script(directory, "sleep 60"), { timeoutMs: 100 }), { message: /timed out/ });
  await t.rejects(present(join(directory, "missing")), { message: /cannot run/ });
  await t.rejects(present(join(directory, "dns"), { environment: async () => "TOKEN" }), {
    message: /^(?!.*TOKEN).*NAME=VALUE/,
  });
});
