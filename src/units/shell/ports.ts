/** Ports of the units module to the rest of the agent. */
import type { JoinedHosts } from "../core/machine-table.ts";
import type { HostIdentity } from "../core/report-validation.ts";

/** The host that joined with a machine ID, or null. Rejects with AgentError. */
export type FindHost = (machineId: string) => Promise<HostIdentity | null>;

export interface WatchedHosts extends JoinedHosts {
  /** Calls `listener` when a host or a subnet lease may have been removed, until the signal aborts. */
  onRemoval(listener: () => void, signal: AbortSignal): void;
}

/** Where the engine runs: the raft leader's agent, or the winner of an election through the store. */
export interface LeaderLocator {
  /** The leader as far as this agent knows; null while there is none. Asked for every report, so it must not wait. */
  leader(): Promise<{ readonly url: string; readonly self: boolean } | null>;
  /** Calls `listener` whenever a known leader may have changed, until the returned function is called. Without it, callers poll. */
  onChange?(listener: () => void): () => void;
  /** On a worker: the factor for periods and timeouts (core/pace.ts), which each response to a report sets. */
  stretch?: number;
}

/** Lets the reports of a secured cluster's workers take the place of their check-ins (cluster/trust/DESIGN.md). */
export interface CheckIns {
  /** On a worker: the tag of its last check-in, if that succeeded. */
  tag?(): string | undefined;
  /** On a worker, after each report with that tag. */
  reported?(tag: string, isCurrent: boolean): void;
  /** On a server: true if a check-in would get the same response again. The report then counts as contact with the host. */
  renew?(machineId: string, tag: string): boolean;
  /** On a server: true if the host has just checked in with this leader. After a boot, it does so before its first report. */
  hasCheckedIn?(machineId: string): boolean;
}

/** The part of `fetch` that agents need to talk to each other. Rejects if no answer comes in time. */
export interface PeerHttp {
  /** Sends JSON (POST) or nothing (GET) and resolves with the decoded body of a 2xx answer. */
  request(
    url: string,
    options: {
      readonly method: "GET" | "POST";
      readonly body?: unknown;
      readonly timeoutMs: number;
      readonly signal?: AbortSignal;
      /** Uses a new connection, so that a failure can prove that nothing was sent. `signal` then aborts only an unsent request. */
      readonly atMostOnce?: boolean;
      /** The peer holds the request for a while, so no other may queue behind it. */
      readonly isLongPoll?: boolean;
    },
  ): Promise<unknown>;
  /** True if a TCP connection is neither accepted nor refused in time. Any doubt, such as a local error, gives false. */
  isUnreachable(url: string, timeoutMs: number): Promise<boolean>;
}

/** Keeps units from starting while others can write the store without credentials. Each method resolves with the reason, or null. */
export interface StartGuard {
  /** For a client's request. */
  refusal(): Promise<string | null>;
  /** For a step on this host. */
  admit(): Promise<string | null>;
}
