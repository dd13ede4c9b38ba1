/** Whether the cluster reaches a joining host. The host's own requests prove nothing, because they also pass a NAT router. */
import { once } from "node:events";
import { createServer } from "node:net";
import { listenOn } from "../base/listen.ts";
import { silent } from "../base/ports.ts";
import { sleep } from "../base/sleep.ts";
import { systemClock as clock } from "../host/clock.ts";
import { clientUrlOf, portsOf } from "../trust/core/records.ts";
import { callAny } from "../trust/host/call.ts";
import type { Setup } from "./steps.ts";

/** A connection can arrive just after the server's response. */
const arrivalMs = 1000;
/** The other hosts need a moment to add the new subnet. */
const overlayMs = 15_000;

/** Listens on the agent's ports, and has a server connect to them. Call it before the agent starts. Rejects with AgentError. */
export async function tcpProblem({ files }: Setup, servers: readonly string[]): Promise<string | null> {
  const { role, address, localAddress = address } = files.settings()!;
  const waiting = new Set(portsOf(role));
  await using listeners = new AsyncDisposableStack();
  const arrivals: Promise<unknown>[] = [];
  for (const port of portsOf(role)) {
    const listener = createServer((socket) => socket.destroy());
    // The agent of an interrupted join may have the port.
    if (
      await listenOn(listener, { host: localAddress, port }).then(
        () => false,
        () => true,
      )
    )
      return null;
    listeners.use(listener);
    arrivals.push(once(listener, "connection").then(() => waiting.delete(port)));
  }
  const call = {
    method: "GET",
    path: "/self?connect",
    tls: files.dialing(silent),
    timeoutMs: 15_000,
  } as const;
  // The server tries only while the host is joining.
  if (!(await callAny<{ hasTried?: true }>(servers, call)).hasTried) return null;
  await Promise.race([Promise.all(arrivals), once(AbortSignal.timeout(arrivalMs), "abort")]);
  if (waiting.size === 0) return null;
  return (
    `the servers cannot reach this host at ${address} on TCP port ${[...waiting].join(" and ")}; allow that in your firewall. ` +
    "Behind 1:1 NAT, pass the public address with --advertise, and behind a router, connect the hosts with a VPN (see docs/guide/vpn.md)"
  );
}

/** One server that responds over the overlay is enough, because the others may be down. Rejects with AgentError. */
export async function overlayProblem(
  { agent, progress }: Setup,
  servers: readonly string[],
): Promise<string | null> {
  const leases = (await agent.leases()).filter(({ self }) => !self);
  const subnets = servers.flatMap(
    (url) => leases.find(({ publicIp }) => clientUrlOf(publicIp) === url)?.subnet ?? [],
  );
  if (subnets.length === 0) return null;
  for (const end = clock.now() + overlayMs; ; await sleep(clock, 100)) {
    const checks = await agent.check(subnets);
    const first = checks.find(({ subnet }) => subnet === subnets[0]);
    if (first && checks.some(({ state }) => state !== "unreachable")) {
      for (const { publicIp, advice, state } of checks)
        if (state === "mtu" || state === "checksum")
          progress.note(`warning: overlay to ${publicIp}: ${advice}`);
      return null;
    }
    if (clock.now() >= end)
      return first ? `this host cannot reach ${first.publicIp} over the overlay: ${first.advice}` : null;
  }
}
