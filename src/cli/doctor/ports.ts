/** What the doctor needs from its caller. */
import type { ConnectionOptions } from "node:tls";
import type { RunFlags } from "../../agent/config/flags.ts";
import type { IngressSettings } from "../../apps/spec/model/ingress.ts";
import type { RouteList } from "../../apps/traffic/ingress/core/views.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";
import type { HostReport, LeaseReport, PeerCheck } from "../../network/api/network.ts";
import type { MachineView } from "../../units/core/service.ts";

/** Methods reject with AgentError, whose detail has the HTTP `status` if the agent responded. */
export interface AgentApi {
  status(): Promise<AgentStatus>;
  /** Only the leader has them. */
  machines(): Promise<readonly MachineView[]>;
  network(): Promise<HostReport & { readonly isWanted?: boolean }>;
  /** The stored configuration as JSON; null if there is none. */
  networkConfig(): Promise<string | null>;
  leases(): Promise<readonly LeaseReport[]>;
  /** Null if the agent responds with an error. */
  routes(): Promise<RouteList | null>;
  ingressSettings(): Promise<IngressSettings>;
  /** Null without an ACME account. */
  acmeThumbprint(): Promise<string | null>;
  checkPeers(subnets: string[]): Promise<readonly PeerCheck[]>;
}

/** How `agent run` was started, or would be. */
export interface Invocation {
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly directory: string;
}

export interface DoctorPorts {
  /** `endpoints` are URLs, separated by commas. */
  connect(endpoints: string, tls: ConnectionOptions): AgentApi;
  /** The flags as `agent run` reads them, with absolute paths. Rejects with a usage error for unknown ones. */
  flagsFor(invocation: Invocation): Promise<RunFlags>;
}

export interface DoctorOptions {
  /** True if the other commands reach a cluster through a context or credentials. */
  readonly hasSelectedCluster?: boolean;
  readonly dataDir: string | undefined;
  /** The flags of `agent run`, for an agent that is stopped. */
  readonly runFlags: readonly string[];
  readonly environment: Invocation["environment"];
  /** The overlay backend to check the kernel for. Default: the configured one. */
  readonly backend: string | undefined;
  /** Each defaults to the agent's own file. */
  readonly tls: Readonly<Record<"caFile" | "certFile" | "keyFile", string | undefined>>;
}
