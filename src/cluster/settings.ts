/** The part of an agent's configuration that its subsystems may read. agent/config/config.ts fills it from the flags. */

import type { ListenAddress } from "../host/urls.ts";
import type { NetworkFlags } from "../network/shell/options.ts";
import type { ServerConfig } from "../store/server/options.ts";

/** Where the key-value store is: in this process, on the cluster's servers, or in an external etcd cluster. */
export type StoreConfig =
  | { readonly type: "member"; readonly server: ServerConfig }
  | { readonly type: "servers"; readonly endpoints: readonly string[] }
  | { readonly type: "etcd"; readonly endpoints: readonly string[] };

export interface AgentSettings {
  readonly name: string;
  /** A server has a raft member; an agent that uses an external etcd is a worker of that. */
  readonly role: "server" | "worker";
  readonly dataDir: string;
  readonly store: StoreConfig;
  readonly listenClient: readonly ListenAddress[];
  readonly advertiseClientUrls: readonly string[];
  /** How long a machine may be silent before its units move (fleet.md 10, agent_ttl). */
  readonly agentTtlMs: number;
  readonly metadata: Readonly<Record<string, string>>;
  readonly units: "auto" | "off";
  /** True if a flag or `agent init` asks for units, so that a host that cannot run them has a problem before one is submitted. */
  readonly areUnitsRequested: boolean;
  /** Who runs them. auto: systemd where it is process 1, our own supervisor elsewhere. */
  readonly unitDriver: "auto" | "systemd" | "embedded";
  /** Whether units run on when the agent is told to stop, or go to other machines first. */
  readonly onStop: "keep" | "leave";
  readonly network: NetworkFlags;
  /** Unix socket on which the CNI plugin reaches this agent; null: none. */
  readonly cniSocket: string | null;
  readonly servesDns: boolean;
  /** SkyDNS keys start the DNS server. Not by default in a plain cluster, whose own SkyDNS may need the port. */
  readonly servesSkydnsAlone: boolean;
  /** Set if, and only if, the host belongs to a cluster created by `agent init`. */
  readonly adminSocket: string | null;
}
