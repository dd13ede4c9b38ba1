/** The ports that are fleet's alone: a socket that fleetctl finds, and addresses of their own. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type Test, test } from "tap";
import { parseConfig } from "../../../src/agent/config/config.ts";
import type { FleetPortConfig } from "../../../src/agent/config/fleet.ts";
import { openFleetPorts } from "../../../src/agent/fleet-ports.ts";
import { silent } from "../../../src/base/ports.ts";
import { activatedSockets } from "../../../src/host/activation.ts";
import { systemClock } from "../../../src/host/clock.ts";
import { MetricRegistry } from "../../../src/host/metrics/metric-registry.ts";
import { Access } from "../../../src/store/api/gateway/access.ts";
import { fleetApi } from "../../../src/units/api/plugin.ts";
import { freePorts } from "../../support/ports.ts";

interface Port {
  readonly close: () => Promise<void>;
  /** What was logged. */
  readonly said: string[];
}

/** Of an agent without units, while auth is on. */
async function open(config: FleetPortConfig): Promise<Port> {
  const said: string[] = [];
  const logger = { ...silent, info: (_: object, line: string) => void said.push(line) };
  const service = { unitNames: async () => [], unitsNamed: async () => [] };
  const judge = async () => ({ ok: false, status: 401, problem: "who are you" }) as const;
  const close = await openFleetPorts({ fleet: config, tls: parseConfig({}).tls }, {
    routes: [fleetApi({ version: "1.0.0" }, { units: service as never })],
    server: { httpAuthority: { judge } },
    metrics: { registry: new MetricRegistry() },
    access: new Access({ cors: [], hostWhitelist: [] }),
    tls: null,
    clock: systemClock,
    logger,
  } as never);
  return { close, said };
}

async function get(
  where: { socketPath: string } | { port: number },
  path: string,
  headers: Record<string, string> = {},
): Promise<[number, string]> {
  return new Promise((resolve, reject) => {
    request({ ...where, path, headers, agent: false }, async (response) => {
      resolve([response.statusCode!, await text(response)]);
    })
      .on("error", reject)
      .end();
  });
}

function place(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), "argosy-fleet-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  return join(directory, "fleet.sock");
}

test("the socket: for whoever may open its file, in place of a dead one", async (t) => {
  const path = place(t);
  const dead = createServer().listen(path);
  await new Promise((resolve) => dead.once("listening", resolve));
  const first = await open({ listen: [], socket: { path, isAsked: false } });
  t.match(
    first.said,
    [/cannot listen on the fleet Unix socket; run fleetctl with --endpoint/],
    "somebody answers there",
  );
  await new Promise((resolve) => dead.close(resolve));
  const port = await open({ listen: [], socket: { path, isAsked: false } });
  t.strictSame(port.said, []);
  t.equal(statSync(path).mode & 0o777, 0o660);
  t.strictSame(await get({ socketPath: path }, "/fleet/v1/units"), [200, "{}"]);
  t.match(await get({ socketPath: path }, "/metrics"), [200, ""]);
  t.match(await get({ socketPath: path }, "/"), [405, '{"error":{"code":405,"message":""}}']);
  await port.close();
  t.equal(statSync(path, { throwIfNoEntry: false }), undefined);
  writeFileSync(path, "not a socket");
  const blocked = await open({ listen: [], socket: { path, isAsked: false } });
  t.match(blocked.said, [/cannot listen on the fleet Unix socket/], "not fatal");
});

test("a port of its own asks for what the client port asks for", async (t) => {
  const [port] = (await freePorts(1)) as [number];
  const { listen } = parseConfig({ name: "a", "fleet-listen": `http://127.0.0.1:${port}` }).fleet;
  const ports = await open({ listen, socket: null });
  t.teardown(() => ports.close());
  t.match(await get({ port }, "/fleet/v1/units"), [401, /who are you/]);
  t.match(await get({ port }, "/metrics"), [200, ""]);
  const rebound = { host: `evil.example:${port}`, origin: `http://evil.example:${port}` };
  t.match(
    await get({ port }, "/fleet/v1/units", rebound),
    [403, /is not allowed; add it to --cors/],
    "no page",
  );
});

test("a socket that systemd hands over", async (t) => {
  const held = createServer().listen(0, "127.0.0.1");
  await once(held, "listening");
  const { port } = held.address() as AddressInfo;
  const { fd } = (held as unknown as { _handle: { fd: number } })._handle;
  const program = join(import.meta.dirname, "activated.ts");
  const child = spawn(process.execPath, [program], { stdio: ["ignore", "pipe", "inherit", fd] });
  t.teardown(() => child.kill());
  await once(child.stdout!, "data");
  held.close();
  t.same(await get({ port }, "/"), [200, "here"]);
  t.same(activatedSockets({ LISTEN_PID: "7", LISTEN_FDS: "2" }, 7), [3, 4]);
  t.same(activatedSockets({ LISTEN_PID: "7", LISTEN_FDS: "2" }, 8), []);
  t.same(activatedSockets({}, 8), []);
});

test("what the flags say", async (t) => {
  const socket = (flags: object) => parseConfig({ name: "a", ...flags }).fleet.socket;
  t.strictSame(socket({}), { path: "/var/run/fleet.sock", isAsked: false });
  t.equal(socket({ units: "off" }), null);
  t.equal(socket({ "fleet-socket": "off" }), null);
  t.strictSame(socket({ units: "off", "fleet-socket": "/a" }), { path: "/a", isAsked: true });
  t.throws(() => socket({ "fleet-socket": "a" }), {
    message: /--fleet-socket: "a" must be an absolute path/,
  });
});
