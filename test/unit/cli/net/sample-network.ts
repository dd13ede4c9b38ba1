/** A network of three hosts as the agent's API shows it: host 2 is well, and host 3 is what the test makes it. */
import type { HostReport, NetworkSource, PeerCheck } from "../../../../src/network/api/network.ts";
import type { CheckRequest } from "../../../../src/network/api/network-request.ts";
import type { Explanation } from "../../../../src/network/core/explain.ts";

const hosts = [1, 2, 3].map((number) => ({
  network: "default",
  subnet: `10.5.${number}.0/24`,
  subnet6: null,
  publicIp: `192.168.0.${number}`,
  backend: "vxlan",
  self: number === 1,
  reservation: number === 3,
}));

export class SampleNetwork implements NetworkSource {
  /** Why this host has no subnet. */
  away: string | null = null;
  /** Nothing is wrong with it then. */
  leasing = false;
  /** What checks find at host 3, unless offload is off. */
  third: Partial<PeerCheck> = {};
  readonly asked: CheckRequest[] = [];

  report(): HostReport {
    const known = this.away === null;
    return {
      name: "default",
      others: [],
      network: "10.5.0.0/16",
      backend: "vxlan",
      subnet: known ? "10.5.1.0/24" : null,
      subnet6: null,
      publicIp: known ? "192.168.0.1" : null,
      device: known ? "flannel.1" : null,
      mtu: known ? 1450 : null,
      peers: known ? 2 : 0,
      problem: this.leasing ? null : this.away,
    };
  }

  leases() {
    return hosts;
  }

  async explain(destination: string): Promise<Explanation | null> {
    if (this.away !== null) return null;
    const lease = { subnet: "10.5.2.0/24", publicIp: "192.168.0.2", backend: "vxlan" };
    const steps = [
      { wanted: "route 10.5.2.0/24 via 10.5.2.0 dev flannel.1 onlink", state: "present", found: null },
      {
        wanted: "neighbour 10.5.2.0",
        state: destination.endsWith(".8") ? "missing" : "present",
        found: null,
      },
    ] as const;
    const arrives = steps.every(({ state }) => state === "present");
    return { destination, target: "peer", lease, route: null, steps, arrives, mtu: 1450, advice: "do this" };
  }

  async check(request: CheckRequest): Promise<PeerCheck[]> {
    this.asked.push(request);
    if (this.away !== null) return [];
    const good = { state: "ok", roundTripMs: 0.25, pathMtu: 1450, advice: null } as const;
    return hosts
      .filter(({ subnet }) => request.subnets.includes(subnet))
      .map(({ subnet, publicIp }, at) => {
        const found = subnet === "10.5.3.0/24" && !request.offloadOff ? this.third : {};
        return { subnet, publicIp, ...good, ...found, roundTripMs: 0.25 + at };
      });
  }
}
