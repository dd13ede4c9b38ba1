/** Whether the cluster reaches a joining host. */
import { sleep } from "../../../base/sleep.ts";
import { clientUrlOf, portsOf } from "../../../cluster/trust/core/records.ts";
import { unreachedPorts } from "../../../cluster/trust/host/port-check.ts";
import { systemClock as clock } from "../../../host/clock.ts";
import type { Setup } from "./steps.ts";

/** The other hosts need a moment to add the new subnet. */
const overlayMs = 15_000;

/** Call it before the agent starts. Rejects with AgentError. */
export async function tcpProblem({ files }: Setup, servers: readonly string[]): Promise<string | null> {
  const { role, address } = files.settings()!;
  // The agent of an interrupted join may have the ports.
  const waiting = (await unreachedPorts(files, servers, portsOf(role))) ?? [];
  if (waiting.length === 0) return null;
  return (
    `the servers cannot reach this host at ${address} on TCP port ${waiting.join(" and ")}; allow that in your firewall. ` +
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
