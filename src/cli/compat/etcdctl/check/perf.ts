/** `etcdctl check perf`: etcd's own loads and limits, so that results can be laid side by side. */

import { performance } from "node:perf_hooks";
import { setTimeout as pause } from "node:timers/promises";
import type { Call, Handler } from "../command.ts";
import { Told } from "../exit.ts";
import { targetOf, withTarget } from "../servers.ts";
import { type Outcome, putMany, refuseKeys, sayRefusals, sizeOf, telling, tidyUp } from "./load.ts";

interface Size {
  readonly writesPerSecond: number;
  readonly clients: number;
}

const sizes: Readonly<Record<string, Size>> = {
  s: { writesPerSecond: 150, clients: 50 },
  m: { writesPerSecond: 1000, clients: 200 },
  l: { writesPerSecond: 8000, clients: 500 },
  xl: { writesPerSecond: 15_000, clients: 1000 },
};
const durationSeconds = 60;

/** Limits: share of the wanted rate; seconds. */
const rateMin = 0.9;
const slowestMax = 0.5;
const deviationMax = 0.1;

export const handlePerf: Handler = async (call) => {
  const { writesPerSecond, clients } = sizeOf(call, sizes);
  const prefix = call.given.text("prefix");
  const target = await targetOf(call);
  await withTarget(call, target, (servers) => refuseKeys(servers, prefix));
  const start = performance.now();
  const next = paced(writesPerSecond, start + durationSeconds * 1000);
  const secondsSince = (): number => (performance.now() - start) / 1000;
  const outcome = await telling(
    call,
    () => `${Math.round(secondsSince())} of ${durationSeconds} s`,
    putMany(call, target, prefix, { clients, keyBytes: 256, valueBytes: 1024, next }),
  );
  const seconds = secondsSince();
  await tidyUp(call, target, prefix);
  if (!judge(call, outcome, { seconds, writesPerSecond })) throw new Told();
};

/** Gives out moments at an even rate until `end`. */
function paced(perSecond: number, end: number): () => Promise<boolean> {
  let at = performance.now();
  return async () => {
    at += 1000 / perSecond;
    if (at >= end) return false;
    const wait = at - performance.now();
    if (wait > 0) await pause(wait);
    return true;
  };
}

function judge(
  call: Call,
  outcome: Outcome,
  { seconds, writesPerSecond }: { seconds: number; writesPerSecond: number },
): boolean {
  const { took } = outcome;
  const rate = took.length / seconds;
  const slowest = took.reduce((most, each) => Math.max(most, each), 0);
  const mean = took.reduce((sum, each) => sum + each, 0) / took.length;
  const deviation = Math.sqrt(took.reduce((sum, each) => sum + (each - mean) ** 2, 0) / took.length);
  const verdicts = [
    rate / writesPerSecond > rateMin
      ? `PASS: Throughput is ${Math.floor(rate) + 1} writes/s`
      : `FAIL: Throughput too low: ${Math.floor(rate) + 1} writes/s`,
    slowest > slowestMax
      ? `Slowest request took too long: ${slowest.toFixed(6)}s`
      : `PASS: Slowest request took ${slowest.toFixed(6)}s`,
    deviation > deviationMax
      ? `Stddev too high: ${deviation.toFixed(6)}s`
      : `PASS: Stddev is ${deviation.toFixed(6)}s`,
  ];
  const served = sayRefusals(call, outcome);
  for (const verdict of verdicts) call.terminal.out(`${verdict}\n`);
  const passed = served && verdicts.every((verdict) => verdict.startsWith("PASS"));
  call.terminal.out(passed ? "PASS\n" : "FAIL\n");
  return passed;
}
