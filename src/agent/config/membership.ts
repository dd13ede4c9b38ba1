/** The flags of membership (etcd.md 15.2). */

import { ConfigError } from "../../base/config-error.ts";
import type { MembershipConfig } from "../../store/server/options.ts";
import { type RunFlags, read } from "./flags.ts";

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
