/** `npm run bench -- rivals`: Argosy, Docker Swarm and Nomad, each on three fresh lab hosts. The rivals run only inside those. Needs root. */
import { cpus } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type Host, Lab, until } from "../../lab/hosts.ts";
import { configurePodman } from "../../lab/podman.ts";
import { cpuSecondsOf, memoryOf, replicasRespond, serversOf } from "./probes.ts";
import { argosy, image, imageArchive, nomad, type System, swarm } from "./systems.ts";

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: { deploys: { type: "string", default: "50" }, "memory-only": { type: "boolean" } },
});
const deploys = Number(flags.deploys);
if (!Number.isInteger(deploys) || deploys < 1) throw new Error("--deploys must be a positive integer");

const rows = {
  failover: "Host loses power, until its replica answers elsewhere, s",
  replicaMemory: "Memory per container replica, MiB PSS",
  idleCpu: "Idle CPU per host, % of a core",
  list: "Listing services, ms",
  cluster: "Making a three-server cluster, s",
  firstDeploy: "First deploy, until its three replicas answer, s",
  idleMemory: "Idle memory per host, MiB PSS",
  usedMemory: `Memory per host after ${deploys} deploys, MiB PSS`,
  scale: "Scaling from 3 to 30, s",
  update: "Rolling update, s",
};
type Recorder = (row: keyof typeof rows, value: number) => void;
const settleSeconds = 10;
const idleSeconds = 20;

const buildImage = `set -e; mkdir -p /tmp/web/bin; cd /tmp/web; cp /bin/busybox bin
for name in sh httpd hostname mkdir wget; do ln -s busybox bin/$name; done
printf '#!/bin/sh\\nmkdir -p /$1; hostname >/$1/index.html; exec httpd -f -h /$1\\n' >serve; chmod +x serve
tar -c . | podman import -q -c 'ENV PATH=/bin' - ${image}; podman save -q ${image} >${imageArchive}`;

async function secondsOf(action: () => Promise<unknown>) {
  const start = performance.now();
  await action();
  return (performance.now() - start) / 1000;
}

/** Seconds from the start of `command` until the replicas respond. It also waits for the command. */
async function change(hosts: readonly Host[], command: string, version: string, count: number) {
  const responding = secondsOf(() => replicasRespond(hosts, version, count));
  return (await Promise.all([responding, hosts[0].must(command)]))[0];
}

/** Returns the memory of the hosts before the installation. */
async function install(system: System, hosts: readonly Host[]): Promise<number> {
  for (const host of hosts) configurePodman(host, { driver: "vfs", root: "/var/store" });
  await hosts[0].must(buildImage);
  const bare = await memoryOf(hosts);
  for (const host of hosts) await system.install(host);
  await hosts[0].must("sync");
  return bare;
}

async function formCluster(system: System, hosts: readonly Host[]): Promise<void> {
  await system.formCluster(hosts);
  await until("the cluster is ready", () => system.isReady(hosts[0]), { everyMs: 100 });
}

/** Uses a cluster of its own, so that the other measurements leave nothing in it. The three replicas of the last deploy keep running. */
async function measureAfterDeploys(system: System, record: Recorder): Promise<void> {
  await using lab = await Lab.up(3);
  const { hosts } = lab;
  const bare = await install(system, hosts);
  await formCluster(system, hosts);
  await change(hosts, system.deploy("v1"), "v1", 3);
  for (let n = 2; n <= deploys; n++) await change(hosts, system.update(`v${n}`), `v${n}`, 3);
  await pause((settleSeconds + idleSeconds) * 1000);
  record("usedMemory", ((await memoryOf(hosts)) - bare) / hosts.length);
}

async function measure(system: System, record: Recorder) {
  await using lab = await Lab.up(3);
  const { hosts } = lab;
  const [first] = hosts;
  const areGone = (version: string) =>
    until(`${version} has stopped`, () => hosts.every((host) => serversOf(host, version).length === 0));
  const bare = await install(system, hosts);
  record("cluster", await secondsOf(() => formCluster(system, hosts)));
  await pause(settleSeconds * 1000);
  const before = cpuSecondsOf(hosts);
  await pause(idleSeconds * 1000);
  record("idleCpu", (100 * (cpuSecondsOf(hosts) - before)) / idleSeconds / hosts.length);
  const idle = await memoryOf(hosts);
  record("idleMemory", (idle - bare) / hosts.length);

  record("firstDeploy", await change(hosts, system.deploy("v1"), "v1", 3));
  record(
    "list",
    50 * (await secondsOf(() => first.must(`for i in $(seq 20); do ${system.list} || exit; done`))),
  );
  record("scale", await change(hosts, system.scaleTo30, "v1", 30));
  await pause(5000);
  record("replicaMemory", ((await memoryOf(hosts)) - idle) / 30);

  await first.must(system.remove);
  await areGone("v1");
  await change(hosts, system.deploy("v2"), "v2", 3);
  record("update", await change(hosts, system.update("v3"), "v3", 3));
  await areGone("v2");
  await pause(6000);

  const leader = await system.leader(first);
  const victim = hosts.findLast((host) => host.name !== leader && serversOf(host, "v3").length > 0);
  // The cable goes first, or the kernel would close the host's connections politely.
  await victim.cableOff();
  const survivors = hosts.filter((host) => host !== victim);
  const recovering = secondsOf(() => replicasRespond(survivors, "v3", 3));
  record("failover", (await Promise.all([recovering, victim.powerOff()]))[0]);
}

const names = positionals.slice(1);
const all = [argosy, swarm, nomad];
const systems = all.filter(({ name }) => names.length === 0 || names.includes(name.toLowerCase()));
if (systems.length < names.length) throw new Error("the systems are argosy, swarm and nomad");

const cells = new Map<string, string>();
const measurements = flags["memory-only"] ? [measureAfterDeploys] : [measure, measureAfterDeploys];
for (const measurement of measurements)
  for (const system of systems) {
    await measurement(system, (row, value) => {
      const text = value.toFixed(value >= 30 ? 0 : value >= 2 ? 1 : 2);
      cells.set(`${system.name} ${row}`, text);
      console.error(`${system.name}: ${rows[row]}: ${text}`);
    }).catch((error) => {
      console.error(`${system.name} stopped early: ${error.message}`);
      process.exitCode = 1;
    });
  }
console.log(`\n${cpus().length} CPUs, ${cpus()[0]?.model}\n`);
console.log(`| | ${systems.map(({ name }) => name).join(" | ")} |\n|---|${"--:|".repeat(systems.length)}`);
for (const [row, title] of Object.entries(flags["memory-only"] ? { usedMemory: rows.usedMemory } : rows))
  console.log(`| ${title} | ${systems.map(({ name }) => cells.get(`${name} ${row}`) ?? "-").join(" | ")} |`);
