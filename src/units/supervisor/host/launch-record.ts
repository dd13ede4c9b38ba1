/**
 * What a keeper writes down of one launch: pairs of 64-bit words, appended whole.
 *
 *     0    status        a step before exec failed; the process then ends with this status
 *     pid  startedMark   the command's own program has begun (or failed to: the line above came first)
 *     pid  wait status   this process has ended, the command itself or one that lost its parent below it
 *     -10  0             no process is left, and the keeper leaves
 */
import type { ProcessEnd } from "../core/service/process-end.ts";

export const startedMark = 1n << 32n;
/** wait4's -ECHILD. */
export const emptyPid = -10;

export type LaunchFact =
  | { readonly type: "setup-failed"; readonly status: number }
  | { readonly type: "started"; readonly pid: number }
  | { readonly type: "ended"; readonly pid: number; readonly end: ProcessEnd }
  | { readonly type: "empty" }
  /** Not from a record: its keeper was killed, and what is left of the launch has nobody who waits for it. */
  | { readonly type: "lost" };

export const factBytes = 16;

/** The facts in a piece of a record; a fact that is not whole yet is left for the next piece. */
export function readFacts(record: Buffer): LaunchFact[] {
  const facts: LaunchFact[] = [];
  for (let at = 0; at + factBytes <= record.length; at += factBytes)
    facts.push(factOf(Number(record.readBigInt64LE(at)), record.readBigUInt64LE(at + 8)));
  return facts;
}

function factOf(pid: number, value: bigint): LaunchFact {
  if (pid === 0) return { type: "setup-failed", status: Number(value) };
  if (pid < 0) return { type: "empty" };
  if (value === startedMark) return { type: "started", pid };
  return { type: "ended", pid, end: processEnd(Number(value)) };
}

/** From wait(2)'s status: the signal in the lower seven bits, then whether it left a core, then the exit code. */
export function processEnd(status: number): ProcessEnd {
  const signal = status & 0x7f;
  if (signal === 0) return { type: "code", code: (status >> 8) & 0xff };
  return { type: "signal", signal, core: (status & 0x80) !== 0 };
}
