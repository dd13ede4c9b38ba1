/** A process in a network namespace that acts as a balancer, a server or a client, as its parent requests. */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import type { DirectoryChange } from "../../../../../src/apps/rollout/controller/shell/directory.ts";
import type { Endpoints } from "../../../../../src/apps/spec/model/endpoints.ts";
import type { Balancer } from "../../../../../src/apps/traffic/balancer/shell/balancer.ts";
import type { FirewallWatch } from "../../../../../src/apps/traffic/balancer/shell/firewall-watch.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import type { BalancerReport } from "../../../../../src/units/core/report.ts";

const services = new Map<string, Endpoints>();
const listeners: ((changes: readonly DirectoryChange[]) => void)[] = [];
const directory = {
  services,
  revision: 1,
  onChange: (listener: (typeof listeners)[0]) => listeners.push(listener),
};
const logs: string[] = [];
const servers = new Map<number, [Server, UdpSocket]>();
const udpClients = new Map<number, UdpSocket>();
let balancer: Balancer | undefined;
let firewall: FirewallWatch | undefined;
let stopKeeping: (() => Promise<void>) | undefined;
let lastReport: BalancerReport | undefined;
let reported = (): void => {};
const heldSockets = new Map<string, Socket>();

async function nextReport(): Promise<BalancerReport> {
  do await new Promise<void>((resolve) => (reported = resolve));
  while (lastReport!.revision < directory.revision && !lastReport!.problem);
  return lastReport!;
}

/** The first data, the error code, or "timeout". */
function responseOf(socket: Socket | UdpSocket, event: string, timeoutMs: number): Promise<string> {
  return once(socket, event, { signal: AbortSignal.timeout(timeoutMs) }).then(String, (error) =>
    error.name === "AbortError" ? "timeout" : error.code,
  );
}

const actions = {
  async start(subnet: string) {
    const { Balancer } = await import("../../../../../src/apps/traffic/balancer/shell/balancer.ts");
    const { openLibc } = await import("../../../../../src/network/host/netlink/libc.ts");
    const log = (_: object, message: string): void => void logs.push(message);
    const overlay = { networks: ["10.5.0.0/16"], subnets: [subnet], gateways: [subnet.split("/")[0]!] };
    const { FirewallWatch } = await import(
      "../../../../../src/apps/traffic/balancer/shell/firewall-watch.ts"
    );
    firewall ??= new FirewallWatch({
      libc: await openLibc(),
      clock: systemClock,
      logger: silent,
      changed() {},
    });
    await firewall.ready;
    balancer = new Balancer(
      { ...overlay, mtu: 1500, masquerades: false },
      {
        directory,
        hosts: () => undefined,
        hasFirewall: () => firewall!.kind !== null,
        libc: await openLibc(),
        clock: systemClock,
        logger: { ...silent, warn: log, info: log, debug: log },
        report(report) {
          lastReport = report;
          reported();
        },
      },
    );
    return await nextReport();
  },
  async keepConnections() {
    const { keepConnections } = await import("../../../../../src/network/shell/keep-connections.ts");
    const { openLibc } = await import("../../../../../src/network/host/netlink/libc.ts");
    await stopKeeping?.();
    stopKeeping = keepConnections({ libc: await openLibc(), clock: systemClock, logger: silent });
  },
  async stop() {
    listeners.length = 0;
    await balancer?.close();
  },
  /** Resolves when the kernel has the change. */
  async set(changed: readonly Endpoints[], removed: readonly string[] = []) {
    const changes = [
      ...changed.map((after) => ({ before: services.get(after.name), after })),
      ...removed.map((name) => ({ before: services.get(name), after: undefined })),
    ];
    for (const each of changed) services.set(each.name, each);
    for (const name of removed) services.delete(name);
    directory.revision++;
    for (const listener of listeners) listener(changes);
    return listeners.length > 0 ? await nextReport() : undefined;
  },
  report: async () => lastReport,
  firewall: async () => firewall!.kind,
  takeLogs: async () => logs.splice(0),
  /** Responds over TCP and UDP with the name and the client's address. */
  async serve(name: string, port: number, address = "0.0.0.0") {
    const tcp = createServer((socket) =>
      socket.on("error", () => {}).on("data", () => socket.write(`${name} ${socket.remoteAddress}`)),
    );
    const udp = createSocket("udp4");
    udp.on("message", (_, from) => udp.send(`${name} ${from.address}`, from.port, from.address));
    await Promise.all([
      once(tcp.listen(port, address), "listening"),
      once(udp.bind(port, address), "listening"),
    ]);
    servers.set(port, [tcp, udp]);
  },
  async unserve(port: number) {
    for (const server of servers.get(port)!) server.close();
  },
  async tcp(host: string, port: number, timeoutMs = 5_000) {
    const socket = connect(port, host);
    socket.write("?");
    return await responseOf(socket, "data", timeoutMs).finally(() => socket.destroy());
  },
  /** The mean time of a connection with one request, in microseconds. */
  async connectionUs(host: string, port: number, count: number) {
    const start = performance.now();
    for (let index = 0; index < count; index++) {
      const socket = connect(port, host);
      socket.write("?");
      await once(socket, "data");
      socket.resetAndDestroy();
    }
    return ((performance.now() - start) * 1000) / count;
  },
  /** Sends on one connection per destination, which the first call opens. */
  async tcpHeld(host: string, port: number) {
    const held = heldSockets.get(`${host}:${port}`) ?? connect(port, host);
    heldSockets.set(`${host}:${port}`, held);
    held.write("?");
    return await responseOf(held, "data", 5_000);
  },
  /** Calls with the same source port belong to one flow. */
  async udp(host: string, port: number, sourcePort = 0, timeoutMs = 5_000, bytes = 1) {
    const socket = udpClients.get(sourcePort) ?? createSocket("udp4").on("error", () => {});
    if (!udpClients.has(sourcePort)) {
      await once(socket.bind(sourcePort), "listening");
      await new Promise<void>((resolve) => socket.connect(port, host, resolve));
    }
    if (sourcePort > 0) udpClients.set(sourcePort, socket);
    const response = responseOf(socket, "message", timeoutMs);
    socket.send("?".repeat(bytes), (error) => error && socket.emit("error", error));
    const text = (await response).split(",")[0]!;
    if (sourcePort === 0) socket.close();
    return text;
  },
};

export type Actions = typeof actions;

process.on("disconnect", () => process.exit());
process.on("message", async ([name, ...args]: [keyof Actions, ...unknown[]]) => {
  process.send!({ result: await (actions[name] as (...args: unknown[]) => Promise<unknown>)(...args) });
});
