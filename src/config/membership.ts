/** The flags of membership (etcd.md 15.2). */
import { type RunFlags, read } from "./flags.ts";
import { ConfigError } from "./values.ts";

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

/** Throws ConfigError. */
export function parseMembership(flags: RunFlags): MembershipConfig {
  return {
    clusterState: read(flags, "initial-cluster-state"),
    strictReconfigCheck: read(flags, "strict-reconfig-check"),
    learnersMax: read(flags, "max-learners"),
    voters: parseVoters(flags),
    voterReplaceAfterMs: read(flags, "voter-replace-after"),
    forceNewCluster: read(flags, "force-new-cluster"),
  };
}

/** An even number is refused: it survives no more failures than the odd one below it, and needs one more answer each time. */
function parseVoters(flags: RunFlags): number | null {
  const wanted = read(flags, "voters");
  if (wanted === undefined) return null;
  if (wanted % 2 === 1) return wanted;
  throw new ConfigError(
    "voters",
    `${wanted} is even and tolerates no more failures than ${wanted - 1}; use ${wanted - 1} or ${wanted + 1}`,
  );
}
