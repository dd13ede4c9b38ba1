/** Answers `POST /argosy/v1/network/check`: probes the peers that are named, all at once, and judges what was found. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock, Random } from "../../../base/ports.ts";
import { problemText } from "../../../base/problem.ts";
import { AgentApiError } from "../../../host/routes/argosy-errors.ts";
import { noSubnet, type PeerCheck } from "../../api/network.ts";
import { type CheckRequest, invalid } from "../../api/network-request.ts";
import { checkTerms, subnetAddress } from "../../core/check/terms.ts";
import { judgePeer } from "../../core/check/verdict.ts";
import { openProbes, type Probes } from "../../host/probe/probes.ts";
import type { NetworkStatus } from "../module.ts";
import { type PeerAddresses, probePeer } from "./probe-peer.ts";

/** Requests that may be under way; each has at most `peersPerCheckMax` peers, and two sockets for their pings. */
const checksMax = 4;
/** Peers whose probes begin in one turn of the loop. */
const startedPerTurn = 4;

export class PeerChecker {
  readonly #modules: { readonly clock: Clock; readonly random: Random };
  #underway = 0;

  constructor(modules: { clock: Clock; random: Random }) {
    this.#modules = modules;
  }

  /** Rejects with AgentError: without a subnet, while too many ask, or where this process may not probe. */
  async check(request: CheckRequest, statuses: readonly NetworkStatus[]): Promise<PeerCheck[]> {
    if (statuses.every(({ subnet }) => subnet === null)) throw noSubnet(statuses[0]?.problem ?? null);
    if (this.#underway >= checksMax) {
      const message = "too many network checks in progress; try again in a few seconds";
      throw new AgentApiError(message, { code: "agent-api.busy" });
    }
    this.#underway++;
    try {
      const probes = await openProbes(this.#modules);
      try {
        const checks = statuses.map((status) => checkPeers(request, status, probes));
        return (await Promise.all(checks)).flat();
      } finally {
        probes.close();
      }
    } finally {
      this.#underway--;
    }
  }
}

/** Where to probe the side of a peer. */
export function peerAddresses(
  { subnet, publicIp }: { readonly subnet: string; readonly publicIp: string },
  { device, backend }: Pick<NetworkStatus, "device" | "backend">,
): PeerAddresses {
  const inside = subnetAddress(subnet, device === null ? 1 : 0);
  return { inside, outside: publicIp, container: subnetAddress(subnet, 2), isDirect: backend === "host-gw" };
}

function noDevice(backend: string): never {
  const advice = "disable checksum offload on the external interface: ethtool -K INTERFACE tx off";
  throw invalid(`the ${backend} backend has no tunnel device; ${advice}`);
}

async function checkPeers(
  request: CheckRequest,
  status: NetworkStatus,
  probes: Probes,
): Promise<PeerCheck[]> {
  const { config, mtu, device } = status;
  const wanted = new Set(request.subnets);
  const sides = status.peers
    .flatMap(({ subnet, publicIp, ipv6 }) => [{ subnet, publicIp }, ...(ipv6 ? [ipv6] : [])])
    .filter(({ subnet }) => wanted.has(subnet));
  if (config === null || mtu === null || sides.length === 0) return [];
  if (request.offloadOff) probes.switchOffloadOff(device ?? noDevice(config.backend.type));
  const terms = checkTerms(config, { mtu, port: request.port });
  const check = async ({ subnet, publicIp }: (typeof sides)[number]): Promise<PeerCheck> => {
    const addresses = peerAddresses({ subnet, publicIp }, status);
    const facts = await probePeer(addresses, terms, probes);
    const { roundTripMs, pathMtu } = facts;
    const { state, finding } = judgePeer(facts, terms);
    const advice = finding && problemText(finding);
    return { subnet, publicIp, roundTripMs, pathMtu, state, advice, ...(finding && { finding }) };
  };
  const checks: Promise<PeerCheck>[] = [];
  for (const side of sides) {
    // A connection takes a tenth of a millisecond to begin; sixty of them together would hold the loop.
    if (checks.length % startedPerTurn === 0) await nextTurn();
    checks.push(check(side));
  }
  return Promise.all(checks);
}
