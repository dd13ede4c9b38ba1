import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer, Socket } from "node:net";
import { tmpdir } from "node:os";
import { fastify } from "fastify";
import { type Test, test } from "tap";
import { WebSocket } from "ws";
import { hostChannelRoutes } from "../../../../../src/apps/data/volumes/api/host-routes.ts";
import { Addresses } from "../../../../../src/apps/data/volumes/standby/channel/addresses.ts";
import { Peers } from "../../../../../src/apps/data/volumes/standby/channel/peers.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { conflict, unavailable } from "../../../../../src/cluster/records/core/service-error.ts";
import { hostListOf, KnownHosts } from "../../../../../src/cluster/trust/shell/known-hosts.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { serveRoutes } from "../../../../../src/host/routes/serve-routes.ts";
import { routeUpgrades } from "../../../../../src/host/routes/upgrades.ts";
import { until } from "../../../../support/until.ts";

const never = new AbortController().signal;
const grant = { project: "shop", key: "k", isLong: false, bypassMs: 0 };
const gate = { project: "shop", subvolume: 1, isBypass: false };

/** `a` reaches `b` through a relay, whose connections can fall silent. */
async function twoHosts(t: Test, handlers, sweepMs = undefined) {
  const urls = new Map();
  const findHost = async (id) => (urls.has(id) ? { name: id, machineId: id, url: urls.get(id) } : null);
  const [a, b] = ["a", "b"].map(
    (machineId) => new Peers({ machineId, sweepMs }, { findHost, handlers: async () => handlers }),
  );
  const app = fastify({ forceCloseConnections: true });
  routeUpgrades(app, { hasGateway: false });
  await app.register(serveRoutes(hostChannelRoutes, { accept: async (...all) => b.channel.accept(...all) }));
  const direct = await app.listen({ host: "127.0.0.1", port: 0 });
  const sockets: Socket[] = [];
  const relay = createServer((socket) => {
    sockets.push(socket);
    const onward = connect(Number(new URL(direct).port), "127.0.0.1");
    socket.on("error", () => {}).on("close", () => onward.destroy());
    onward.on("error", () => {}).on("close", () => socket.destroy());
    socket.pipe(onward).pipe(socket);
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  urls.set("b", `http://127.0.0.1:${relay.address().port}`);
  t.teardown(async () => {
    a.channel.close();
    b.channel.close();
    relay.close();
    await app.close();
  });
  const silence = () => sockets.map((socket) => socket.unpipe().resume());
  return { a, b, urls, sockets, silence, direct };
}

test("calls share a connection for each kind, and carry results and errors", async (t) => {
  const waiting = Promise.withResolvers();
  const { a, b, urls, sockets } = await twoHosts(t, {
    grant: async ({ key, isLong }) =>
      key !== "k" ? Promise.reject(conflict("wrong key")) : isLong ? 20_000 : 4000,
    confirmWrites: () => waiting.promise,
  });
  const confirmed = a.confirmWrites("b", gate, never);
  t.equal(await a.grant("b", grant, never), 4000);
  t.equal(await a.grant("b", { ...grant, isLong: true }, never), 20_000);
  await t.rejects(a.grant("b", { ...grant, key: "x" }, never), {
    code: "services.conflict",
    message: "host b: wrong key",
  });
  await t.rejects(a.grant("b", { ...grant, project: "../x" }, never), { code: "services.invalid" });
  waiting.resolve();
  await confirmed;
  t.equal(sockets.length, 2);
  t.equal(await b.grant("b", grant, never), 4000, "the own host needs no connection");
  t.equal(sockets.length, 2);
  await t.rejects(a.grant("c", grant, never), { code: "services.unavailable", message: /unknown/ });
  urls.set("c", urls.get("b"));
  await t.rejects(a.grant("c", grant, never), { message: /409/ }, "an address that leads to another host");
});

test("an aborted call leaves its connection, and ends no other call on it", async (t) => {
  const waiting = [];
  const { a, sockets, silence } = await twoHosts(t, {
    grant: async () => 4000,
    confirmWrites: () => new Promise((resolve) => waiting.push(resolve)),
  });
  await a.grant("b", grant, never);
  silence();
  await t.rejects(a.grant("b", grant, AbortSignal.timeout(20)), { name: "TimeoutError" });
  t.equal(await a.grant("b", grant, never), 4000);
  await until("the silent connection is closed", () => sockets[0].destroyed);

  const abort = new AbortController();
  const [first, second] = [abort.signal, never].map((signal) => a.confirmWrites("b", gate, signal));
  await until("both have arrived", () => waiting.length === 2);
  abort.abort(new Error("left"));
  await t.rejects(first, { message: "left" });
  for (const resolve of waiting) resolve();
  await t.resolves(second);
});

test("a silent connection fails its calls, and a slow handler does not", async (t) => {
  const slow = Promise.withResolvers();
  const { a, silence } = await twoHosts(t, { grant: async () => 4000, confirmWrites: () => slow.promise });
  await a.grant("b", grant, never);
  silence();
  const confirmed = a.confirmWrites("b", gate, never);
  await t.rejects(a.grant("b", grant, never), { code: "services.unavailable", message: /does not respond/ });
  slow.resolve();
  await t.resolves(confirmed);
});

test("a connection ends when its host is removed, and at a malformed message", async (t) => {
  const { a, urls, direct } = await twoHosts(t, { confirmWrites: () => new Promise(() => urls.clear()) }, 20);
  await t.rejects(a.confirmWrites("b", gate, never), { message: "host b: it has left the cluster" });
  for (const message of ["{", "null", '{"id":1}', "x".repeat(200_000)]) {
    const socket = new WebSocket(`${direct}/argosy/v1/host-channel?machine=b`);
    await once(socket, "open");
    socket.send(message);
    await t.resolves(once(socket, "close"));
  }
});

test("addresses outlast a restart while no server responds", async (t) => {
  const directory = mkdtempSync(`${tmpdir()}/channel-`);
  t.teardown(() => rmSync(directory, { recursive: true }));
  const common = { clock: systemClock, logger: silent };
  const down = () => Promise.reject(unavailable("no leader"));
  const address = { name: "b", machineId: "b", url: "http://b" };
  await new Addresses(`${directory}/flags`, { ...common, list: async () => [address] }).find("b");
  t.strictSame(await new Addresses(`${directory}/flags`, { ...common, list: down }).find("b"), address);

  let records = [{ id: "1" }, { id: "2" }];
  let list = async () => hostListOf(records, undefined);
  const open = () =>
    new KnownHosts(`${directory}/worker`, {
      ...common,
      fromLeader: () => list(),
      fromAnyServer: () => list(),
    });
  t.ok(await open().find(({ id }) => id === "1"));
  list = down;
  const [restarted, first, second] = [open(), new Socket(), new Socket()];
  t.strictSame(
    [
      await restarted.admit(first, "1"),
      await restarted.admit(second, "2"),
      await restarted.admit(first, "3"),
    ],
    [true, true, false],
  );
  records = [{ id: "1" }];
  list = async () => hostListOf(records, undefined);
  restarted.checkedIn("new tag");
  await until("the removed host is disconnected", () => second.destroyed);
  t.equal(first.destroyed, false);
  await restarted.find(({ id }) => id === "4");
});
