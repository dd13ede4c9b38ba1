/** What the network routes (routes.ts) report. */

import type { Problem } from "../../base/problem.ts";
import { AgentApiError } from "../../host/routes/argosy-errors.ts";
import type { PeerState } from "../core/check/verdict.ts";
import type { Explanation } from "../core/explain.ts";
import type { PacketPath } from "../core/udp-tunnel/offloads.ts";
import type { CheckRequest } from "./network-request.ts";

/** How far this host's overlay is. What is not known yet is null. */
export interface NetworkReport {
  readonly name: string;
  /** False if no configuration is stored. Absent on a host without an overlay. */
  readonly isWanted?: boolean;
  readonly network: string | null;
  readonly backend: string | null;
  /** This host's subnet. */
  readonly subnet: string | null;
  /** The same of IPv6, in a dual-stack network. */
  readonly subnet6: string | null;
  readonly publicIp: string | null;
  readonly device: string | null;
  readonly mtu: number | null;
  /** Only with the udp backend. */
  readonly packetPath?: PacketPath;
  /** How many other hosts it reaches by the overlay. */
  readonly peers: number;
  /** What is missing or wrong, in one line. */
  readonly problem: string | null;
}

/** The first of this host's networks, and all others. */
export interface HostReport extends NetworkReport {
  readonly others: readonly NetworkReport[];
}

/** One lease of the cluster. */
export interface LeaseReport {
  /** Name of its network. */
  readonly network: string;
  readonly subnet: string;
  /** Null if the lease is of IPv4 only. */
  readonly subnet6: string | null;
  readonly publicIp: string;
  readonly backend: string;
  /** Whether it is this host's own. */
  readonly self: boolean;
  /** Whether it never ends. */
  readonly reservation: boolean;
}

/** What probes of one peer came to. Null is unknown. */
export interface PeerCheck {
  readonly subnet: string;
  readonly publicIp: string;
  readonly state: PeerState;
  readonly roundTripMs: number | null;
  /** Largest packet that passes, in bytes. */
  readonly pathMtu: number | null;
  /** `finding` as one line. */
  readonly advice: string | null;
  /** Absent if there is none. */
  readonly finding?: Problem;
}

export interface NetworkSource {
  report(): HostReport;
  leases(): readonly LeaseReport[];
  /** Null while this host has no subnet. Rejects with AgentError if the kernel does not answer. */
  explain(destination: string): Promise<Explanation | null>;
  /** Rejects with AgentError if this host may not probe, or is busy with it. */
  check(request: CheckRequest): Promise<readonly PeerCheck[]>;
}

/** The error to throw where a subnet is needed and this host has none. */
export function noSubnet(problem: string | null): AgentApiError {
  const why = problem ?? "the overlay is disabled (--network off) or has not started yet";
  return new AgentApiError(`this host has no subnet: ${why}`, { code: "agent-api.no-subnet" });
}
