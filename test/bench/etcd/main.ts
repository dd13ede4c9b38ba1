/**
 * `npm run bench -- etcd [WORKLOAD...] [--runs 3] [--sizes 1,10]`: dist/agent and a current etcd by turns, each run on an empty store.
 * `--executable FILE` measures another build. With `--warm`, each server takes the load once before it is measured.
 * With `--allocations N`, prints instead the bytes allocated per request, and the N functions that allocate most.
 */
import { cpus } from "node:os";
import { resolve } from "node:path";
import process from "node:process";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { BenchCluster } from "../cluster.ts";
import { argosy, etcd as debianEtcd, type Subject } from "../server.ts";
import { allocations } from "./allocations.ts";
import { type Figures, measure, quota } from "./measure.ts";
import { buildGenerators, buildTools, currentEtcd, generate, usageOf } from "./tools.ts";
import { some, txn, workloads } from "./workloads.ts";

/** The restart after SIGKILL of a member with `total` keys. */
async function restart(subject: Subject, total: number): Promise<Figures> {
  await using cluster = await BenchCluster.start(subject, 1, quota);
  await generate(cluster.url(0), txn(some, 256)(total / 4));
  const loadedMb = usageOf(cluster.pid(0)).peakMb;
  await cluster.kill(0);
  const seconds = (await cluster.run(0)) / 1000;
  return { loadedMb, seconds, restartedMb: usageOf(cluster.pid(0)).peakMb };
}

/** Resident memory around a burst that leaves few keys: large values, and reads by many clients. */
async function burst(subject: Subject): Promise<Figures> {
  await using cluster = await BenchCluster.start(subject, 1, quota);
  await delay(15_000);
  const beforeMb = usageOf(cluster.pid(0)).residentMb;
  for (const { load, total } of [workloads.large!, workloads.get!])
    await generate(cluster.url(0), load(10 * total));
  await delay(60_000);
  const { peakMb, residentMb } = usageOf(cluster.pid(0));
  return { beforeMb, peakMb, afterMb: residentMb };
}

/** The time that an empty member needs for 1 GiB in values of 1 KiB. */
async function catchUp(subject: Subject): Promise<Figures> {
  await using cluster = await BenchCluster.start(subject, 3, quota);
  const leader = await cluster.leader();
  const replaced = (leader + 1) % cluster.size;
  await cluster.kill(replaced);
  await generate(cluster.url(leader), txn(some, 1024)(2 ** 18));
  await cluster.replace(replaced);
  const started = performance.now();
  await cluster.run(replaced);
  await cluster.caughtUp(replaced);
  const seconds = (performance.now() - started) / 1000;
  const [leaderMb, newMb] = [leader, replaced].map((i) => usageOf(cluster.pid(i)).peakMb);
  return { seconds, leaderMb: leaderMb!, newMb: newMb! };
}

/** Medians of each figure: ours, and etcd's. */
async function byTurns(
  runs: number,
  once: (subject: Subject) => Promise<Figures>,
  other: Subject = currentEtcd,
): Promise<[Figures, Figures]> {
  const ours: Figures[] = [];
  const theirs: Figures[] = [];
  for (let run = 0; run < runs; run++) {
    ours.push(await once(agent));
    theirs.push(await once(other));
  }
  const medians = (all: Figures[]): Figures =>
    Object.fromEntries(
      Object.keys(all[0]!).map((name) => [
        name,
        all.map((run) => run[name]!).sort((a, b) => a - b)[runs >> 1]!,
      ]),
    );
  return [medians(ours), medians(theirs)];
}

const row = (...cells: unknown[]): void => console.log(`| ${cells.join(" | ")} |`);
const pair = (both: Figures[], name: string, digits = 0): string =>
  Number.isNaN(both[0]![name]) ? "" : both.map((figures) => figures[name]!.toFixed(digits)).join(" / ");
const ratio = ([ours, theirs]: Figures[], name: string): string => (ours![name]! / theirs![name]!).toFixed(2);

const { values, positionals } = parseArgs({
  args: process.argv.slice(3),
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "3" },
    sizes: { type: "string", default: "1,10" },
    executable: { type: "string", default: argosy.command },
    warm: { type: "boolean" },
    allocations: { type: "string" },
  },
});
const runs = Number(values.runs);
const sizes = values.sizes.split(",").map(Number);
const agent: Subject = { ...argosy, command: resolve(values.executable) };
const known = [...Object.keys(workloads), "keys", "catch-up", "burst"];
const chosen = positionals.length > 0 ? positionals : Object.keys(workloads);
if (
  [runs, ...sizes].some((count) => !Number.isInteger(count) || count < 1) ||
  chosen.some((name) => !known.includes(name))
) {
  console.error(
    `bench: --runs and --sizes take positive integers, and the workloads are ${known.join(", ")}`,
  );
  process.exit(2);
}

if (values.allocations !== undefined) {
  await buildGenerators();
  for (const workload of chosen.flatMap((name) => workloads[name] ?? [])) {
    for (const [i, functions] of (await allocations(workload)).entries()) {
      const total = functions.reduce((sum, [, bytes]) => sum + bytes, 0);
      console.log(
        `${workload.title}, ${i === 0 ? "leader" : "follower"}: ${total.toFixed(0)} bytes per request`,
      );
      for (const [name, bytes] of functions.slice(0, Number(values.allocations)))
        console.log(`${bytes.toFixed(0).padStart(8)}  ${name}`);
    }
  }
  process.exit(0);
}

console.log(
  `${await buildTools([agent, currentEtcd])}; ${cpus().length} CPUs, ${cpus()[0]?.model}; runs: ${runs}`,
);
console.log("Pairs are Argosy / etcd. Ratios are Argosy's median divided by etcd's.\n");
row(
  "Workload (connections x clients)",
  "Size",
  "Per second",
  "Ratio",
  "p99, ms",
  "Peak MB",
  "CPU µs per request",
  "The generator's",
  "Bytes written per request",
);
row("---", ...Array(8).fill("--:"));
for (const workload of chosen.flatMap((name) => workloads[name] ?? [])) {
  for (const size of sizes) {
    const total = size * workload.total;
    const once = (subject: Subject) => measure(subject, workload, { total, isWarm: values.warm === true });
    const both = await byTurns(runs, once, workload.server === "v2" ? debianEtcd : currentEtcd);
    const rate = workload.isPaced ? ["", ""] : [pair(both, "perSecond"), ratio(both, "perSecond")];
    const cost = [
      pair(both, "peakMb"),
      pair(both, "cpuMicroseconds", 1),
      both[0].generatorMicroseconds!.toFixed(1),
      pair(both, "writtenBytes"),
    ];
    row(workload.title, total, ...rate, pair(both, "p99Ms", 1), ...cost);
  }
}
for (const total of chosen.includes("keys") ? [300_000, 3_000_000] : []) {
  const both = await byTurns(runs, (subject) => restart(subject, total));
  console.log(
    `\n${total} keys: peak ${pair(both, "loadedMb")} MB while writing; ` +
      `restart in ${pair(both, "seconds", 1)} s with a peak of ${pair(both, "restartedMb")} MB`,
  );
}
if (chosen.includes("burst")) {
  const both = await byTurns(1, burst);
  console.log(
    `\nA burst: ${pair(both, "beforeMb")} MB before it, ${pair(both, "peakMb")} MB at its peak, ` +
      `and ${pair(both, "afterMb")} MB a minute later`,
  );
}
if (chosen.includes("catch-up")) {
  const both = await byTurns(runs, catchUp);
  console.log(
    `\nA new member has 1 GiB after ${pair(both, "seconds", 1)} s; ` +
      `peak ${pair(both, "newMb")} MB, and ${pair(both, "leaderMb")} MB on the leader`,
  );
}
