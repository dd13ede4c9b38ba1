/**
 * Preloaded into a server. The first SIGUSR2 starts V8's sampling heap profiler, and the second writes the bytes that each function
 * has allocated since, collected or not, to `allocations-PID.json` in the working directory.
 */
import { renameSync, writeFileSync } from "node:fs";
import type { HeapProfiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import process from "node:process";
import { isMainThread } from "node:worker_threads";

const nextSignal = (): Promise<unknown> => new Promise((resolve) => process.once("SIGUSR2", resolve));

/** Node's and V8's own functions count for the function of ours that called them. */
function addUp(
  node: HeapProfiler.SamplingHeapProfileNode,
  caller: string,
  sums: Record<string, number>,
): void {
  const { functionName, url } = node.callFrame;
  const file = url.split("/src/")[1];
  const name = file === undefined ? caller : `${file} ${functionName}`;
  sums[name] = (sums[name] ?? 0) + node.selfSize;
  for (const child of node.children) addUp(child, name, sums);
}

async function profile(): Promise<void> {
  const session = new Session();
  await nextSignal();
  const stopped = nextSignal();
  session.connect();
  const options = { includeObjectsCollectedByMajorGC: true, includeObjectsCollectedByMinorGC: true };
  await session.post("HeapProfiler.startSampling", { samplingInterval: 16_384, ...options });
  await stopped;
  const sums: Record<string, number> = {};
  addUp((await session.post("HeapProfiler.stopSampling")).profile.head, "Node.js", sums);
  const file = `allocations-${process.pid}.json`;
  writeFileSync(`${file}.part`, JSON.stringify(sums));
  renameSync(`${file}.part`, file);
}

if (isMainThread) void profile();
