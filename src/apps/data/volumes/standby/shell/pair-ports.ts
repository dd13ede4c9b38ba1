/** What the two roles of ../FAILOVER.md need from their host. */
import type { Clock, Logger } from "../../../../../base/ports.ts";
import type { ClusterView } from "../../../../replicas/driver/core/volume-gate.ts";
import type { ProjectFreezer } from "../../../../replicas/driver/host/freezer-port.ts";
import type { SavedLease } from "../core/lease.ts";
import type { PairingRequest, PairingResponse } from "../core/pairing.ts";
import type { PeerCalls } from "./peer-ports.ts";

export interface SavedPrimary extends SavedLease {
  readonly subvolume: number;
  readonly key: string;
}

/** It outlasts the agent, but not a reboot. Both maps are by project. */
export interface SavedPairs {
  readonly primaries: Readonly<Record<string, SavedPrimary>>;
  /** The hashes of the keys to which this host gives grants. */
  readonly standbys: Readonly<Record<string, string>>;
}

export interface PairPorts {
  readonly cluster: Pick<ClusterView, "machine" | "registry">;
  readonly freezer: ProjectFreezer;
  readonly peers: PeerCalls;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Rejects with AgentError if the outcome is unknown. */
  requestPairing(request: PairingRequest): Promise<PairingResponse>;
  /** False also while this agent cannot control them, or has left the cluster. The standby must then stop vouching for it. */
  hasLeasedReplicas(project: string): boolean;
  save(pairs: SavedPairs): void;
}
