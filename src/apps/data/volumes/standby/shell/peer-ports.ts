/** The calls between the hosts of a project, which do not pass through the leader. See ../FAILOVER.md. */

export interface GrantRequest {
  readonly project: string;
  readonly key: string;
  /** The primary's agent is about to stop. */
  readonly isLong: boolean;
  /** For this much longer, writes may take a way past the gate. */
  readonly bypassMs: number;
}

export interface GateRequest {
  readonly project: string;
  /** That of the standby's record, as the caller knows it. */
  readonly subvolume: number;
  /** The caller's proxy has, or is about to have, a connection that writes past the gate. Repeat it every `bypassRenewalMs`. */
  readonly isBypass: boolean;
}

export interface RoundRequest {
  readonly project: string;
  readonly subvolume: number;
  readonly key: string;
}

/** All reject with ServiceError, or with the signal's reason. A call to the own machine needs no network. */
export interface PeerCalls {
  /** Resolves with the length of the grant in milliseconds. */
  grant(standby: string, request: GrantRequest, signal: AbortSignal): Promise<number>;
  confirmWrites(primary: string, request: GateRequest, signal: AbortSignal): Promise<void>;
  /** Resolves when the standby durably has everything that was written before the call. False if nothing had to be written for that. */
  copy(standby: string, request: RoundRequest, signal: AbortSignal): Promise<boolean>;
}

/** What the called host does. */
export interface PeerHandlers {
  grant(request: GrantRequest): Promise<number>;
  /**
   * Resolves when the response may be sent. Rejects with `services.conflict` if this host is not the primary of that subvolume, and with
   * `services.unavailable` if the caller should try again.
   */
  confirmWrites(request: GateRequest): Promise<void>;
  /** Whether this host takes rounds with that key. Ask before receiving one, and again after it is durable, before acknowledging it. */
  accepts(project: string, key: string): boolean;
}

export const bypassRenewalMs = 10_000;
