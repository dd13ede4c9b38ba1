/** `npm run bench -- scale services`: 1,000 hosts and 5,000 services of 10 replicas in one process (scale-cluster.ts). */
import { cpus } from "node:os";
import { monitorEventLoopDelay } from "node:perf_hooks";
import process from "node:process";
import { setTimeout as delay } from "node:timers/promises";
import { leadProjects } from "../../src/apps/deploy/projects/shell/commands.ts";
import { Operations } from "../../src/apps/deploy/services/shell/operations.ts";
import { Controller } from "../../src/apps/rollout/controller/shell/controller.ts";
import { defaultSpec } from "../../src/apps/spec/model/spec.ts";
import { silent } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import { ScaleCluster } from "./scale-cluster.ts";

const hosts = Number(process.env.SCALE_MACHINES ?? 1000);
const services = Number(process.env.SCALE_SERVICES ?? 5000);
const replicas = 10;
const idleSeconds = 9;

const cluster = new ScaleCluster();
const modules = { kv: cluster.kv, clock: systemClock, logger: silent };
const ports = {
  agentPorts: [],
  serverNames: () => [],
  servers: async () => [],
  secretVersions: async () => new Map(),
  hasOverlay: async () => true,
};
const started = Promise.withResolvers<Controller>();
const offer = { cpuMillis: 16_000, memoryBytes: 64 * 2 ** 30, features: ["overlay"] };

console.log(
  `${hosts} hosts, ${services} services of ${replicas} replicas; ${cpus()[0]?.model}, one process\n`,
);
for (let i = 0; i < hosts; i++)
  await cluster.addMachine(`m${String(i).padStart(4, "0")}`, { zone: `z${i % 10}` }, offer);
cluster.lead((context) => {
  const controller = new Controller(context, modules);
  started.resolve(controller);
  return controller;
});
const operations = new Operations(await started.promise, { ...modules, ...ports });
leadProjects(await started.promise, { ...modules, ...ports });
await delay(2000);

const loop = monitorEventLoopDelay({ resolution: 1 });
cluster.hold();
loop.enable();
await measure("services deployed, replicas created and placed", async () => {
  for (let i = 0; i < services; i += 25)
    await operations.deploy(
      Array.from({ length: 25 }, (_, j) => specOf(i + j)),
      false,
    );
  while (cluster.assigned < services * replicas) await delay(50);
});
console.log(`${"longest event-loop iteration meanwhile".padEnd(56)}${Math.round(loop.max / 1e6)} ms`);
await measure("replicas started by their hosts, rollouts finished", async () => {
  cluster.release();
  while ((await operations.list()).services.some(({ status }) => status !== "healthy")) await delay(2000);
});
const { writes } = cluster;
await measure(`idle for ${idleSeconds} s, all hosts and the leader`, () => delay(idleSeconds * 1000));
console.log(`${"writes to the store while idle".padEnd(56)}${cluster.writes - writes}`);
cluster.close();

/** Every service reserves CPU and memory, and one in ten is spread over zones. */
function specOf(i: number) {
  const unit = [{ section: "Service", name: "ExecStart", value: `/usr/bin/app-${i}` }];
  return {
    ...defaultSpec(`app-${i}`),
    replicas,
    unit,
    cpuMillis: 100,
    memoryBytes: 2 ** 28,
    spread: i % 10 === 0 ? "zone" : null,
  };
}

async function measure(what: string, work: () => Promise<void>): Promise<void> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  console.log(`${what.padEnd(56)}${((user + system) / 1e6).toFixed(2)} s of CPU`);
}
