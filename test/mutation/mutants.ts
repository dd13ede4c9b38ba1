/** The one list of all mutants. docs/internals/mutants.md shows it; test/harness/mutation compares the two. */

import type { Mutant } from "./mutant.ts";
import { clusterMutants } from "./mutants-cluster.ts";
import { deployMutants } from "./mutants-deploys.ts";
import { hostMutants } from "./mutants-hosts.ts";
import { raftMutants } from "./mutants-raft.ts";
import { serviceMutants } from "./mutants-services.ts";
import { snapshotMutants } from "./mutants-snapshots.ts";
import { standbyMutants } from "./mutants-standby.ts";
import { valueMutants } from "./mutants-values.ts";
import { walMutants } from "./mutants-wal.ts";

export const mutants: readonly Mutant[] = [
  ...raftMutants,
  ...walMutants,
  ...valueMutants,
  ...snapshotMutants,
  ...clusterMutants,
  ...serviceMutants,
  ...deployMutants,
  ...standbyMutants,
  ...hostMutants,
];

/** The mutant of that name. Throws with the list of names if there is none. */
export function mutantNamed(name: string): Mutant {
  const mutant = mutants.find((candidate) => candidate.name === name);
  if (mutant) return mutant;
  throw new Error(`no mutant is called ${name}: ${mutants.map((known) => known.name).join(", ")}`);
}
