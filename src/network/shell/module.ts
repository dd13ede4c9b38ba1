/** The overlay as the rest of the agent sees it: for the status screen, the API and the order of closing. */
import type { LeaseReport } from "../api/network.ts";
import type { NetworkConfig } from "../core/config.ts";
import type { Explanation } from "../core/explain.ts";
import type { PacketPath } from "../core/udp-tunnel/offloads.ts";

/** A host that the data plane reaches. */
export interface PeerStatus {
  readonly subnet: string;
  readonly publicIp: string;
  /** The same of IPv6, in a dual-stack network. */
  readonly ipv6: { readonly subnet: string; readonly publicIp: string } | null;
  /** Of its VXLAN device; null with other backends. */
  readonly mac: string | null;
}

/** How far this host's overlay is. What is not known yet is null. */
export interface NetworkStatus {
  /** `default`, unless the agent was told of networks by name. */
  readonly name: string;
  /** False once the store has said that there is no configuration: most clusters begin so, and some want no overlay. */
  readonly isWanted: boolean;
  readonly config: NetworkConfig | null;
  /** The configuration as it is stored, which may be invalid or not in force yet. It can hold a preshared key. */
  readonly configText?: string | null;
  /** Our subnet as `a.b.c.d/n`. */
  readonly subnet: string | null;
  /** The same of IPv6, in a dual-stack network. */
  readonly subnet6: string | null;
  readonly backend: string | null;
  readonly device: string | null;
  readonly mtu: number | null;
  /** Only with the udp backend. */
  readonly packetPath?: PacketPath;
  readonly publicIp: string | null;
  readonly peers: readonly PeerStatus[];
  /** One line about what is missing or wrong; null when all is well. */
  readonly problem: string | null;
}

export interface NetworkModule {
  status(): NetworkStatus;
  /** Of this host's further networks. */
  others(): readonly NetworkStatus[];
  /** All leases of the cluster in the order of their keys. */
  leases(): LeaseReport[];
  /** Where a packet to this address, in canonical text, would go. Null without a subnet. Rejects with AgentError. */
  explain(destination: string): Promise<Explanation | null>;
  /** Gives up the lease in an encrypted network, so that the other hosts drop this host's key. False if the store did not delete it. */
  leave(): Promise<boolean>;
  /** Stops; leaves lease, device, routes and subnet.env in place (flannel.md 3.6). */
  close(): Promise<void>;
}
