/** Measurements from outside the hosts, which are the same for every system. */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { attempt } from "../../lab/command.ts";
import { type Host, until } from "../../lab/hosts.ts";
import { median } from "../network/lab.ts";

/** Empty if the process has ended. */
function read(path: string) {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

function processesOf(host: Host) {
  const pids = readdirSync(`${host.root}/proc`).filter((name) => /^\d+$/.test(name));
  return pids.map((pid) => `${host.root}/proc/${pid}`);
}

/** The /proc directories of the web servers of a version. */
export function serversOf(host: Host, version: string) {
  return processesOf(host).filter((path) => read(`${path}/cmdline`) === `httpd\0-f\0-h\0/${version}\0`);
}

/** MiB of PSS of all processes outside the containers: the median of three samples. */
export async function memoryOf(hosts: readonly Host[]) {
  const samples = [];
  for (let round = 0; round < 3; round++, await pause(300)) {
    const outside = hosts
      .flatMap(processesOf)
      .filter((path) => /^NSpid:\t\d+$/m.test(read(`${path}/status`)));
    samples.push(
      sum(outside.map((path) => Number(/^Pss: +(\d+)/m.exec(read(`${path}/smaps_rollup`))?.[1] ?? 0))),
    );
  }
  return median(samples) / 1024;
}

export function cpuSecondsOf(hosts: readonly Host[]) {
  return sum(hosts.map((host) => /usage_usec (\d+)/.exec(host.read("/sys/fs/cgroup/cpu.stat"))[1] / 1e6));
}

/** Waits until `count` replicas have responded to a request from their own host to their own address. */
export async function replicasRespond(hosts: readonly Host[], version: string, count: number) {
  const names = new Map<string, string>();
  const request = async (host: Host, server: string) => {
    const own = read(`${server}/net/fib_trie`).matchAll(/-- (?!127\.)([\d.]+)\n +\/32 host LOCAL/g);
    const address = [...own].at(-1)?.[1];
    if (names.has(server) || !address) return;
    const inHost = ["nsenter", `--net=${host.root}/proc/1/ns/net`];
    const wget = ["timeout", "1", "busybox", "wget", "-Y", "off", "-qO-", `http://${address}/`];
    const { stdout } = await attempt([...inHost, ...wget]);
    if (stdout !== "") names.set(server, stdout);
  };
  const enough = async () => {
    for (const host of hosts) for (const server of serversOf(host, version)) await request(host, server);
    return new Set(names.values()).size >= count;
  };
  await until(`${count} replicas of ${version} respond`, enough, { withinMs: 120_000, everyMs: 100 });
}
