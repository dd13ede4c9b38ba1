/** The flags of membership (etcd.md 15.2). */
import { boolean, ConfigError, duration, integer, oneOf, type RunFlags } from "./config.ts";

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
    clusterState: oneOf(flags, "initial-cluster-state", ["new", "existing"] as const, "new"),
    strictReconfigCheck: boolean(flags, "strict-reconfig-check", true),
    learnersMax: integer(flags, "max-learners", 1, { min: 0, max: 100 }),
    voters: parseVoters(flags),
    voterReplaceAfterMs: duration(flags, "voter-replace-after", 30_000, { min: 1_000, max: 86_400_000 }),
    forceNewCluster: boolean(flags, "force-new-cluster", false),
  };
}

/** An even number is refused: it survives no more failures than the odd one below it, and needs one more answer each time. */
function parseVoters(flags: RunFlags): number | null {
  if (flags.voters === undefined) return null;
  const wanted = integer(flags, "voters", 3, { min: 1, max: 9 });
  if (wanted % 2 === 1) return wanted;
  throw new ConfigError(
    "voters",
    `${wanted} is even and survives no more failures than ${wanted - 1}; give ${wanted - 1} or ${wanted + 1}`,
  );
}
