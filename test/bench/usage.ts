/**
 * `npm run bench -- usage [REPLICAS] [SECONDS]`: the CPU time of collecting usage, with real cgroups that hold three processes each, as
 * a container's does. Each replica is a service of its own, which is the worst case for the history. Needs root.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { minuteMs, pointsOf } from "../../src/apps/monitoring/usage/core/history.ts";
import { reportOf } from "../../src/apps/monitoring/usage/core/samples.ts";
import { HistoryFiles } from "../../src/apps/monitoring/usage/host/history-files.ts";
import { KernelFiles } from "../../src/apps/monitoring/usage/host/kernel-files.ts";
import { takeSample } from "../../src/apps/monitoring/usage/host/sampler.ts";
import { Collector } from "../../src/apps/monitoring/usage/shell/collector.ts";
import { silent } from "../../src/base/ports.ts";
import { Scope } from "../../src/base/scope.ts";
import { systemClock as clock } from "../../src/host/clock.ts";
import { directoryOf } from "../../src/host/processes/control-group-tree.ts";
import { until } from "../support/until.ts";

const [count, seconds] = [Number(process.argv[3] ?? 200), Number(process.argv[4] ?? 60)];
const rounds = 10;

async function cpuMsOf(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

const scope = new Scope();
try {
  const init = readFileSync("/proc/1/cgroup", "utf8").replace(/init\.scope$/gm, "");
  const root = directoryOf(readFileSync("/proc/self/mountinfo", "utf8"), init, "cgroup2", "");
  if (root === null) throw new Error("this benchmark needs a mounted cgroup v2 hierarchy");
  const slice = `argosybench${process.pid}.slice`;
  mkdirSync(join(root, slice));
  scope.defer(() => rmdirSync(join(root, slice)));
  const replicas = [];
  for (let index = 0; index < count; index++) {
    const unit = `web${index}@1.service`;
    const group = join(root, slice, unit);
    mkdirSync(group);
    const script = 'echo $$ >"$0/cgroup.procs"; echo; cat | cat';
    const child = spawn("sh", ["-c", script, group], { stdio: ["pipe", "pipe", "inherit"] });
    scope.defer(async () => {
      child.stdin.end();
      await until(() => readFileSync(join(group, "cgroup.procs"), "utf8") === "");
      rmdirSync(group);
    });
    await once(child.stdout, "data");
    replicas.push({ unit, service: `web${index}`, place: { slice }, link: null });
  }
  const directory = mkdtempSync(join(tmpdir(), "argosy-usage-"));
  scope.defer(() => rmSync(directory, { recursive: true }));
  const history = new HistoryFiles(directory, systemClock);
  const files = new KernelFiles();
  const sample = () =>
    takeSample({
      files,
      clock,
      diskPaths: ["/", directory],
      replicas: () => replicas,
      routes: async () => new Map(),
    });

  let before = await sample();
  const controllers = readFileSync(join(root, slice, "cgroup.subtree_control"), "utf8").trim() || "none";
  console.log(`${before.replicas.size} replicas; cgroup controllers: ${controllers}`);
  const recordingMs = await cpuMsOf(async () => {
    for (let minute = 0; minute < rounds; minute++) {
      const after = await sample();
      await history.write(minute, pointsOf(reportOf(before, after)));
      before = after;
    }
  });
  const share = (cpuMs: number, wallMs: number) => `${((100 * cpuMs) / wallMs).toFixed(3)} % of a core`;
  console.log(
    `history: ${(recordingMs / rounds).toFixed(1)} ms a minute, ${share(recordingMs, rounds * minuteMs)}`,
  );

  const collector = new Collector({ sample, history, clock, signal: scope.signal, logger: silent });
  const watchingMs = await cpuMsOf(async () => {
    for (const end = clock.now() + seconds * 1000; clock.now() < end; await delay(2000))
      await collector.current();
  });
  console.log(`in addition, while agent top refreshes: ${share(watchingMs, seconds * 1000)}`);
} finally {
  await scope.close();
}
