/** What the agent gives to each subsystem's `open.ts`. A subsystem also gets what the earlier ones in agent/subsystems.ts have returned. */

import type { FastifyPluginAsync } from "fastify";
import type { Clock, Logger } from "../base/ports.ts";
import type { Scope } from "../base/scope.ts";
import type { PassHolder } from "../host/agent-client.ts";
import type { MetricRegistry } from "../host/metrics/metric-registry.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import type { NetworkSource } from "../network/api/network.ts";
import type { OverlayAttacher } from "../network/shell/cni/attacher.ts";
import type { NetworkModule } from "../network/shell/module.ts";
import type { AlarmName } from "../store/api/ops/health.ts";
import type { Server } from "../store/server/server-types.ts";
import type { KvClient } from "../store/state/kv.ts";
import type { HostProblem } from "../units/core/host-checks.ts";
import type { LeaderLocator } from "../units/shell/ports.ts";
import type { AgentSettings } from "./settings.ts";
import type { Security } from "./trust/security.ts";
import type { StoreGuard } from "./trust/shell/store-guard.ts";

export interface AgentContext {
  readonly config: AgentSettings;
  readonly machineId: string;
  readonly kv: KvClient;
  /** Null on a worker. */
  readonly server: Server | null;
  readonly leader: LeaderLocator;
  /** Null unless the cluster was created by `agent init`. */
  readonly security: Security | null;
  /** Says whether the store may be trusted with root. Null if the cluster was created by `agent init`. */
  readonly guard: StoreGuard | null;
  /** The agent token for requests to the leader. */
  readonly leaderPass: PassHolder;
  /** The agent token for requests to any host. It is in the store, because workers cannot verify the token of a server. */
  readonly storePass: PassHolder;
  /** How to connect to the client ports of other agents. */
  readonly tls: Dialing;
  readonly network: NetworkSource;
  readonly metrics: MetricRegistry;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
  alarms(): AlarmName[];
  /** The parts of this agent that do not work now. */
  hostProblems(): readonly HostProblem[];
  /** True once this server has learned that it was removed from the cluster. The agent then closes. */
  isRemoved(): boolean;
  /** Logs the error, and stops the agent. */
  fatal(error: unknown): void;
  /** Adds routes to the client port. */
  serve(...routes: readonly FastifyPluginAsync[]): void;
  /** Calls `listener` once, when the network has started. `attacher` is null if containers cannot be attached on this host. */
  onOverlay(listener: OverlayListener): void;
  /** For ending long requests, which would delay a shutdown. */
  beforeDrain(end: () => void | Promise<void>): void;
  /** Reports that this host has handed over its units at an operator's request. */
  left(): Promise<void>;
}

export type OverlayListener = (attacher: OverlayAttacher | null, network: NetworkModule) => void;
