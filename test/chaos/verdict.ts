/** The judgement over a run: the clients' history by test/checker, and what the members themselves hold. */
import { setTimeout as pause } from "node:timers/promises";
import { checkHistory } from "../checker/check.ts";
import type { History } from "../checker/history.ts";
import { tell } from "../checker/violation.ts";
import type { Finished } from "../workload/finish.ts";
import type { Operator } from "./operator.ts";

export interface Verdict {
  /** What is wrong, in words; empty: everything held. */
  readonly problems: readonly string[];
  /** What was judged, for the result's line. */
  readonly judged: string;
}

export interface Evidence {
  readonly history: History;
  readonly finished: Finished;
  readonly operator: Operator;
  readonly voters: number;
}

export async function judge(evidence: Evidence): Promise<Verdict> {
  const report = checkHistory(evidence.history);
  const problems = [...evidence.finished.problems, ...report.violations.map(tell)];
  const hash = await equalHashes(evidence).catch((error: Error) => ({
    problem: error.message,
    revision: 0,
  }));
  if (hash.problem) problems.push(`HashKV: ${hash.problem}`);
  const counts = Object.entries(report.counts).map(([what, number]) => `${number} ${what}`);
  return {
    problems,
    judged: `${counts.join(", ")}; HashKV equal on ${evidence.voters} members at revision ${hash.revision}`,
  };
}

const hashTries = 300;
const hashEveryMs = 200;

/** All members hash the same keys at one revision that each of them has applied. */
async function equalHashes({ operator, voters }: Evidence): Promise<{ problem?: string; revision: number }> {
  let problem = "";
  for (let tries = 0; tries < hashTries; tries++) {
    await pause(hashEveryMs);
    const standings = await operator.standings();
    const revisions = standings.map(({ status }) => status.header?.revision ?? 0);
    const revision = revisions.length === 0 ? 0 : Math.min(...revisions);
    if (standings.length !== voters || revision === 0) {
      problem = `${standings.length} of ${voters} members answer`;
      continue;
    }
    // A compaction between the two questions makes it a revision of the past: then it is asked again.
    // At the compacted revision itself a member that restarted has lost its kept hash, so every other try asks for the current one.
    const asked = standings.map(({ slot }) => operator.hash(slot, tries % 2 === 0 ? revision : 0));
    const hashes = await Promise.all(asked).catch((error: Error) => error);
    if (hashes instanceof Error) {
      problem = hashes.message;
      continue;
    }
    // A member that compacted in between hashes something else; then it is asked again.
    if (new Set(hashes.map(({ compacted }) => compacted)).size > 1) {
      problem = "the members are at different compactions";
      continue;
    }
    if (new Set(hashes.map(({ hash }) => hash)).size === 1) return { revision };
    const told = standings.map(({ slot }, i) => `m${slot + 1}=${hashes[i]!.hash}`).join(" ");
    return { problem: `members differ at revision ${revision}: ${told}`, revision };
  }
  return { problem, revision: 0 };
}
