/** What init, join and reset need from their caller. */

import type { AgentStatus } from "../../../cluster/status/document.ts";
import type { LeaseReport, PeerCheck } from "../../../network/api/network.ts";

export interface Progress {
  /** Names the step that is running. It may be shown only briefly, or not at all. */
  working(text: string): void;
  /** A line that stays: a finished step, or a warning. */
  note(line: string): void;
}

/** The agent of this host, on its admin socket. */
export interface LocalAgent {
  /** `failed` if the agent responds with an error. */
  status(): Promise<AgentStatus | "unreachable" | "failed">;
  /** Rejects with AgentError. */
  network(): Promise<{
    readonly isWanted?: boolean;
    readonly problem: string | null;
    readonly subnet: string | null;
    readonly backend: string | null;
  }>;
  /** These two reject with AgentError. */
  leases(): Promise<readonly LeaseReport[]>;
  check(subnets: string[]): Promise<readonly PeerCheck[]>;
  /** Resolves when the agent has handed over its units. It then stops, unless `keepsRunning`. Rejects with AgentError. */
  leave(options: { readonly keepsRunning: boolean }): Promise<void>;
}

export interface SetupPorts {
  readonly progress: Progress;
  readonly agent: LocalAgent;
}
