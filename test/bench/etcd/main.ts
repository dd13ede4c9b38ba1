/**
 * `npm run bench -- etcd [WORKLOAD...] [--runs 3]`: dist/agent and a current etcd by turns, each run on an empty store.
 * With `--warm`, each server takes the load once before it is measured.
 * With `--allocations N`, prints instead the bytes allocated per request, and the N functions that allocate most.
 */
import { existsSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { BenchCluster, within } from "../cluster.ts";
import { argosy, type Subject } from "../server.ts";
import { allocations } from "./allocations.ts";
import { buildGenerator, buildTools, currentEtcd, generate, type Load, usageOf } from "./tools.ts";

interface Workload {
  readonly title: string;
  readonly members: number;
  /** The least acceptable ratio to etcd's rate. */
  readonly goal: number | null;
  readonly load: Load;
}

type Figures = Record<string, number>;

const many = { kind: "put", connections: 100, clients: 1000, valueBytes: 256 } as const;
const some = { ...many, connections: 10, clients: 100 } as const;
const one = { ...many, connections: 1, clients: 1 } as const;

const workloads: Record<string, Workload> = {
  small: { title: "put 256 B, 100 x 1,000", members: 1, goal: 2.5, load: { ...many, total: 100_000 } },
  medium: {
    title: "put 2 KiB, 10 x 100",
    members: 1,
    goal: 2,
    load: { ...some, valueBytes: 2048, total: 40_000 },
  },
  large: {
    title: "put 16 KiB, 10 x 100",
    members: 1,
    goal: 1.5,
    load: { ...some, valueBytes: 16_384, total: 18_000 },
  },
  txn: {
    title: "txn of 4 puts, 100 x 1,000",
    members: 1,
    goal: 2,
    load: { ...many, kind: "txn", total: 40_000 },
  },
  single: { title: "put 256 B, one client", members: 1, goal: 1.2, load: { ...one, total: 6000 } },
  three: { title: "three members, 100 x 1,000", members: 3, goal: 2, load: { ...many, total: 50_000 } },
  "three-single": {
    title: "three members, one client",
    members: 3,
    goal: 1.1,
    load: { ...one, total: 2500 },
  },
  get: {
    title: "linearizable get, 100 x 1,000",
    members: 1,
    goal: 2,
    load: { ...many, kind: "get", total: 100_000 },
  },
  watch: {
    title: "events for 1,000 watchers of one key",
    members: 1,
    goal: null,
    load: { ...some, kind: "watch", clients: 1000, total: 200 },
  },
};

/** Writes that a load leaves to the background count too. */
const settleMs = 1000;
const quota = ["--quota-backend-bytes", String(8 * 2 ** 30)];

/** CPU time is that of all members; bytes written and memory are those of the largest. */
async function measure(subject: Subject, { members, load }: Workload): Promise<Figures> {
  await using cluster = await BenchCluster.start(subject, members, quota);
  const endpoint = cluster.endpoint(await cluster.leader());
  // The disk reserve is written once, soon after the first start, and is no cost of the load.
  const hasReserve = async () => existsSync(join(cluster.directory(members - 1), "member/reserve"));
  if (subject === argosy) await within(hasReserve, 50);
  if (values.warm) await generate(endpoint, { ...load, first: load.total });
  const usages = () => Array.from({ length: members }, (_, i) => usageOf(cluster.pid(i)));
  const before = usages();
  const { count, perSecond, p99Ms } = await generate(endpoint, load);
  await delay(settleMs);
  const after = usages();
  const used = (name: "cpuSeconds" | "writtenBytes") =>
    after.map((usage, i) => usage[name] - before[i]![name]);
  const putBytes = load.total * load.valueBytes * { put: 1, txn: 4, get: 0, watch: 0 }[load.kind];
  return {
    perSecond,
    p99Ms,
    peakMb: Math.max(...after.map(({ peakMb }) => peakMb)),
    cpuMicroseconds: (1e6 * used("cpuSeconds").reduce((sum, seconds) => sum + seconds)) / count,
    written: putBytes === 0 ? Number.NaN : Math.max(...used("writtenBytes")) / putBytes,
  };
}

/** The restart after SIGKILL of a member with `total` keys. */
async function restart(subject: Subject, total: number): Promise<Figures> {
  await using cluster = await BenchCluster.start(subject, 1, quota);
  await generate(cluster.endpoint(0), { ...many, kind: "txn", clients: 100, total: total / 4 });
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
  for (const name of ["large", "get"]) await generate(cluster.endpoint(0), workloads[name]!.load);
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
  await generate(cluster.endpoint(leader), { ...some, kind: "txn", valueBytes: 1024, total: 2 ** 18 });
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
): Promise<[Figures, Figures]> {
  const ours: Figures[] = [];
  const theirs: Figures[] = [];
  for (let run = 0; run < runs; run++) {
    ours.push(await once(argosy));
    theirs.push(await once(currentEtcd));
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
    warm: { type: "boolean" },
    allocations: { type: "string" },
  },
});
const runs = Number(values.runs);
const known = [...Object.keys(workloads), "keys", "catch-up", "burst"];
const chosen = positionals.length > 0 ? positionals : Object.keys(workloads);
if (!Number.isInteger(runs) || runs < 1 || chosen.some((name) => !known.includes(name))) {
  console.error(`bench: --runs must be a positive integer, and the workloads are ${known.join(", ")}`);
  process.exit(2);
}

if (values.allocations !== undefined) {
  await buildGenerator();
  for (const { title, members, load } of chosen.flatMap((name) => workloads[name] ?? [])) {
    for (const [i, functions] of (await allocations(members, load)).entries()) {
      const total = functions.reduce((sum, [, bytes]) => sum + bytes, 0);
      console.log(`${title}, ${i === 0 ? "leader" : "follower"}: ${total.toFixed(0)} bytes per request`);
      for (const [name, bytes] of functions.slice(0, Number(values.allocations)))
        console.log(`${bytes.toFixed(0).padStart(8)}  ${name}`);
    }
  }
  process.exit(0);
}

console.log(`${await buildTools()}; ${cpus().length} CPUs, ${cpus()[0]?.model}; runs: ${runs}`);
console.log("Pairs are Argosy / etcd. Ratios are Argosy's median divided by etcd's.\n");
row(
  "Workload (connections x clients)",
  "Per second",
  "Ratio",
  "Goal",
  "p99 ratio",
  "Peak MB",
  "CPU µs per request",
  "Bytes written per byte",
);
row("---", ...Array(7).fill("--:"));
for (const workload of chosen.flatMap((name) => workloads[name] ?? [])) {
  const both = await byTurns(runs, (subject) => measure(subject, workload));
  const rate = [pair(both, "perSecond"), ratio(both, "perSecond"), workload.goal ?? ""];
  const cost = [pair(both, "peakMb"), pair(both, "cpuMicroseconds"), pair(both, "written", 1)];
  row(workload.title, ...rate, ratio(both, "p99Ms"), ...cost);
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
