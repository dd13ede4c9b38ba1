/** Bytes of V8's heap that a request allocates. Unlike a rate, this hardly depends on the machine or on its other work. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { BenchCluster, within } from "../cluster.ts";
import { argosy, root, type Subject } from "../server.ts";
import { generate } from "./tools.ts";
import type { Workload } from "./workloads.ts";

const { execArgv } = JSON.parse(readFileSync(join(root, "sea-config.json"), "utf8"));

/** The executable cannot preload a module, so this runs the sources. */
const probed: Subject = {
  name: "argosy",
  command: process.execPath,
  words: [
    ...execArgv,
    ...["--import", join(import.meta.dirname, "allocation-probe.ts"), join(root, "src/main.ts")],
    ...argosy.words,
  ],
};

/** Bytes per request of each function, the largest first. */
export type Allocations = readonly (readonly [name: string, bytes: number])[];

/** Measures the leader and, if there is one, a follower. The load runs twice, the first time to let V8 optimize. */
export async function allocations({ members = 1, load, total, fill }: Workload): Promise<Allocations[]> {
  await using cluster = await BenchCluster.start(probed, members);
  const leader = await cluster.leader();
  const measured = [leader, (leader + 1) % members].slice(0, members);
  const signal = (): void => {
    for (const i of measured) process.kill(cluster.pid(i), "SIGUSR2");
  };
  const url = cluster.url(leader);
  if (fill) await generate(url, fill);
  await generate(url, load(2 * total));
  signal();
  const { count } = await generate(url, load(2 * total));
  signal();
  const files = measured.map((i) => join(cluster.directory(i), `../allocations-${cluster.pid(i)}.json`));
  await within(async () => files.every((file) => existsSync(file)), 50);
  return files.map((file) =>
    Object.entries<number>(JSON.parse(readFileSync(file, "utf8")))
      .map(([name, bytes]) => [name, bytes / count] as const)
      .sort(([, left], [, right]) => right - left),
  );
}
