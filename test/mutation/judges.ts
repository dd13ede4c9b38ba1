/**
 * The judges: programs that run seeds one after another and end with exit code 1 at the first violation, after printing
 * `seed N: what does not hold`; 0 when all seeds held. A mutant counts as caught only by such a line: a crash of another
 * kind is an error of the proof.
 */
import { randomUUID } from "node:crypto";
import type { Judge, Mutant } from "./mutant.ts";

/** How a judge is started. */
export interface JudgeProgram {
  /** What it runs and what it watches. */
  readonly about: string;
  readonly command: (first: number, count: number, mutant: Mutant) => readonly string[];
  /** Virtual processors' worth of patience for one seed; a seed that takes longer counts as hanging, which is no catch. */
  readonly secondsPerSeedMax: number;
}

/** By name. */
export const judges: Readonly<Record<Judge, JudgeProgram>> = {
  core: {
    about: "raft cores under virtual time: safety after every step, liveness at the end",
    command: (first, count) => ["test/simulation/run.ts", ...range(first, count)],
    secondsPerSeedMax: 5,
  },
  wal: {
    about: "the real log on a simulated disk: after every crash, what was acknowledged and nothing else",
    command: (first, count) => ["test/mutation/judge-wal.ts", ...range(first, count)],
    secondsPerSeedMax: 5,
  },
  values: {
    about: "the real database, copied at every disk operation: each copy holds the rows of one applied index",
    command: (first, count) => ["test/mutation/judge-values.ts", ...range(first, count)],
    secondsPerSeedMax: 30,
  },
  unit: {
    about: "the unit test that the mutant names",
    // tap names its directories after the command line, and two of these may run at once.
    command: (_first, _count, { test }) => [
      "test/mutation/judge-unit.ts",
      test!.file,
      test!.title,
      randomUUID(),
    ],
    secondsPerSeedMax: 60,
  },
  cluster: {
    about: "whole agents under a plan of faults, the history of their clients judged",
    command: (first, count, { fraction = 1 }) => [
      "test/simulation/cluster/run.ts",
      "--quiet",
      `--fraction=${fraction}`,
      ...range(first, count),
    ],
    secondsPerSeedMax: 30,
  },
  services: {
    about: "whole agents that deploy services under a plan of faults, checked against what really runs",
    command: (first, count) => [
      "test/simulation/cluster/run.ts",
      "--services",
      "--quiet",
      ...range(first, count),
    ],
    secondsPerSeedMax: 60,
  },
  failover: {
    about:
      "whole agents under one fault at a time: only a lost host starts replicas, and it does so in seconds",
    command: (first, count) => [
      "test/simulation/cluster/run.ts",
      ...["--failover", "--minutes", "0", "--quiet"],
      ...range(first, count),
    ],
    secondsPerSeedMax: 60,
  },
  edits: {
    about: "random edits of a Compose file, checked against the tokens in its directories",
    command: (first, count) => ["test/simulation/edits/run.ts", "--bail", ...range(first, count)],
    secondsPerSeedMax: 5,
  },
  standby: {
    about:
      "random edits and faults of a project with a standby, checked against the rows that its replicas write",
    command: (first, count) => ["test/simulation/standby/run.ts", "--bail", ...range(first, count)],
    secondsPerSeedMax: 30,
  },
};

function range(first: number, count: number): string[] {
  return ["--seed", String(first), "--count", String(count)];
}
