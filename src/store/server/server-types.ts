/** The options and collaborators of a server, and the interface it offers to the rest of the agent. */

import type { MemberId } from "../../base/ids.ts";
import type { Clock, Logger, Random } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import type { TurnBudget } from "../../base/turn-budget.ts";
import type { MemoryGuard } from "../../host/memory-guard.ts";
import type { TlsPolicy } from "../../host/tls/tls-port.ts";
import type { RaftStatus } from "../api/ops/debug-vars.ts";
import type { Gate } from "../api/v3/gate.ts";
import type { Raft } from "../raft/raft.ts";
import type { AdminClient } from "../state/admin.ts";
import type { Store } from "../state/store.ts";
import type { V2Client } from "../state/v2/v2-client.ts";
import type { HttpAuthority } from "./auth/http-authority.ts";
import type { V2Callers } from "./auth/v2-callers.ts";
import type { DiskWatch } from "./disk/disk-space.ts";
import type { ClusterIdentity } from "./identity.ts";
import type { Member } from "./kv/member.ts";
import type { ServerGate } from "./kv/server-gate.ts";
import type { ServerMeters } from "./maintenance/server-meters.ts";
import type { ServerSurvey } from "./membership/survey.ts";
import type { ServerConfig } from "./options.ts";
import type { AppendStatistics } from "./replication/append-statistics.ts";
import type { PendingProposals } from "./replication/pending.ts";
import type { RaftShell } from "./replication/raft-shell.ts";
import type { PeerNetwork } from "./server-parts.ts";

export interface ServerOptions extends ServerConfig {
  readonly name: string;
  /** Whether raft tells its story in the debug log. */
  readonly trace: boolean;
  readonly advertiseClientUrls: readonly string[];
  /** The etcd version that clients are told, if not the default. */
  readonly etcdVersion?: string;
  /** See LeaderOptions. */
  readonly admitsLearners?: boolean;
}

export interface ServerModules {
  readonly scope: Scope;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The member cannot go on: a failed sync, a broken invariant. The process ends. */
  readonly fatal: (error: unknown) => void;
  /** The member was removed from the cluster and has stopped to serve; the process may end. */
  readonly removed?: () => void;
  readonly meters: ServerMeters;
  /** Without it, the key index is not limited. */
  readonly memory?: MemoryGuard;
  readonly peerPolicy?: TlsPolicy | undefined;
  /** What the clients' work of one turn of the loop shares; for each kind of its own unless given. */
  readonly turn?: TurnBudget;
}

/** What the rest of the agent sees of the raft member. */
export interface Server {
  readonly identity: ClusterIdentity;
  readonly kv: Member;
  readonly v2: V2Client;
  /** Who its clients are. */
  readonly v2Callers: V2Callers;
  readonly admin: AdminClient;
  readonly gate: Gate & Pick<ServerGate, "lastToEnableAuth">;
  /** Who may change something over our own HTTP interfaces while auth is on. */
  readonly httpAuthority: HttpAuthority;
  readonly store: Store;
  readonly shell: RaftShell;
  /** To be looked at only: the simulation checks it. */
  readonly raft: Raft;
  readonly transport: PeerNetwork;
  readonly pending: PendingProposals;
  readonly survey: ServerSurvey;
  /** This member's raft state, for /debug/vars. */
  readonly raftStatus: () => RaftStatus;
  readonly appends: AppendStatistics;
  /** Since the start. */
  readonly leasesExpired: () => number;
  /** For the metrics: bytes of entries in the log since the start; whether a received snapshot is being installed. */
  readonly walBytes: () => number;
  readonly isInstalling: () => boolean;
  /** True while it rejects ordinary requests as a learner; a standby of `--voters` serves them. */
  readonly isLearner: () => boolean;
  readonly etcdVersion: string;
  /** The room on its disks; null in a simulation without one. */
  readonly disk: DiskWatch | null;
  /** True while its disk is stalled or full and the cluster goes on without it. Its store is out of date then. */
  readonly isBehind: () => boolean;
  readonly quotaBytes: number;
  /** Who votes in raft now; a new member does when it has the log. */
  readonly voters: () => readonly MemberId[];
  /** Resolves once the member has told the cluster its name and URLs: linearizable service is up. */
  readonly published: Promise<void>;
}
