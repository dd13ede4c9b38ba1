/** The options of a Raft member. The agent fills them from its flags. */
import type { DialTls, PeerTls } from "../../host/tls/port-tls.ts";
import type { ListenAddress } from "../../host/urls.ts";
import type { AuthOptions } from "./auth/options.ts";
import type { InitialMember } from "./initial-cluster.ts";

export type Bootstrap =
  | { readonly type: "service"; readonly url: string; readonly whenFull: "exit" | "proxy" }
  | {
      readonly type: "cluster";
      /** What the new cluster is called there. */
      readonly token: string;
      readonly endpoints: readonly string[];
      /** How this agent shows itself there. */
      readonly dial: DialTls;
      /** Who it is there, where auth is on. */
      readonly user: { readonly name: string; readonly password: string } | null;
    }
  | {
      readonly type: "dns";
      readonly domain: string;
      /** Stands behind `_etcd-server` in the names of the records. */
      readonly suffix: string;
    };

export interface MembershipConfig {
  /** `existing`: a first start joins a cluster that has let this member in (etcd.md 17.4). */
  readonly clusterState: "new" | "existing";
  /** Whether changes are refused that started and connected members could not carry (etcd.md 7). */
  readonly strictReconfigCheck: boolean;
  readonly learnersMax: number;
  /** So many servers vote, the others stand by (voters.ts); null: the operator decides. The same on all servers. */
  readonly voters: number | null;
  /** With `voters`: a voter that has been silent for so long is replaced by a standby. */
  readonly voterReplaceAfterMs: number;
  /** This start makes the member the only one of its cluster (force-new-cluster.ts). */
  readonly forceNewCluster: boolean;
}

/** What `--auto-compaction-mode` and `--auto-compaction-retention` come to. */
export type AutoCompactionPolicy =
  | { readonly mode: "periodic"; readonly periodMs: number }
  | { readonly mode: "revision"; readonly keep: number };

export interface MaintenanceConfig {
  /** Null: the store is compacted only on request. */
  readonly autoCompaction: AutoCompactionPolicy | null;
  readonly initialCorruptCheck: boolean;
  /** How often the leader compares the members' data; 0: never. */
  readonly corruptCheckMs: number;
  /** How often the leader looks for a compaction to compare at; 0: never. */
  readonly compactHashCheckMs: number;
}

export interface LimitsConfig {
  /** A proposal may be so large, encoded. The port takes `receiveSlackBytes` more, so that the answer is ours and not gRPC's. */
  readonly requestBytesMax: number;
  /** Compares, and operations of a branch, of a txn. */
  readonly txnOperationsMax: number;
  /** Writes are refused, and an alarm raised, when the database takes so much; infinity: never. */
  readonly quotaBytes: number;
}

/** Difference between what the port receives and what may be proposed (etcd.md section 1). */
export const receiveSlackBytes: number = 512 * 1024;

/** A request above this size gets room of its own among the uncommitted proposals. */
const largeRequestBytes: number = 32 * 2 ** 20;

/** Bytes of proposals that may wait to be committed: 64 MiB, and one large request besides. */
export function uncommittedBytesMax({ requestBytesMax }: LimitsConfig): number {
  return 64 * 2 ** 20 + (requestBytesMax > largeRequestBytes ? requestBytesMax : 0);
}

/** What a raft member needs besides what every agent needs. */
export interface ServerConfig {
  readonly dataDir: string;
  /** Where a new member has its log; undefined: in the data directory. */
  readonly walDir?: string | undefined;
  readonly initialCluster: readonly InitialMember[];
  readonly clusterToken: string;
  /** Where a first start learns who else is in the cluster; absent: `initialCluster` says it. */
  readonly bootstrap?: Bootstrap | undefined;
  readonly advertisePeerUrls: readonly string[];
  readonly listenPeer: readonly ListenAddress[];
  /** Absent: peers are plain. */
  readonly peerTls?: PeerTls;
  readonly heartbeatMs: number;
  readonly idleHeartbeatMs: number;
  readonly electionMs: number;
  /** A snapshot is recorded, and the log cut, after this many entries or bytes, whichever comes first. */
  readonly snapshotCount: number;
  readonly snapshotBytes: number;
  /** Entries that stay in the log behind a snapshot. A follower that lacks older ones is sent a snapshot. */
  readonly catchUpEntries: number;
  /** Watchers that asked for it, and heard nothing since, are told this often how far they are (etcd.md 5.12). */
  readonly watchProgressMs: number;
  readonly auth: AuthOptions;
  readonly membership: MembershipConfig;
  readonly maintenance: MaintenanceConfig;
  readonly limits: LimitsConfig;
}
