/** `npm run bench -- hosts [COUNT...]`: three servers and many workers, all real agents, and a service with one replica per host. */
import { cpus, loadavg } from "node:os";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { executable } from "../lab/cluster.ts";
import { Lab } from "../lab/hosts.ts";
import { call, run } from "../lab/secured-hosts.ts";

const counts = process.argv.length > 3 ? process.argv.slice(3).map(Number) : [10, 40, 100];
if (!counts.every((count) => Number.isInteger(count) && count >= 5 && count <= 250))
  throw new Error("a number of hosts must be from 5 to 250");

const joinsAtOnce = 3;
const idleMs = 20_000;
const outageMs = 60_000;
/** Longer than the agent TTL, so that replicas which are going to move have moved. */
const settleMs = 45_000;
const say = (what, value) => console.log(`  ${what.padEnd(60)}${value}`);
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}`);
for (const count of counts) await measure(count);

async function measure(count) {
  console.log(`\n${count} hosts`);
  await using lab = await Lab.up(count);
  const [servers, workers] = [lab.hosts.slice(0, 3), lab.hosts.slice(3)];
  const server = () => servers.find(({ on }) => on);
  const status = () => call(server(), "/v3/maintenance/status", {});
  const term = async () => Number((await status()).raftTerm);
  const leader = async () => {
    for (const host of servers) {
      const { header, leader } = await call(host, "/v3/maintenance/status", {});
      if (header.member_id === leader) return host;
    }
    throw new Error("the cluster has no leader");
  };
  /** The CPU time of whole hosts, with systemd and the replicas: the leader's, and the median of the workers'. */
  const cost = async (action) => {
    const hosts = [await leader(), ...workers];
    const [start, before] = [performance.now(), hosts.map(({ cpuMs }) => cpuMs)];
    await action();
    const [leaderMs, ...others] = hosts.map(({ cpuMs }, at) => cpuMs - before[at]);
    return { ms: performance.now() - start, leaderMs, workerMs: median(others) };
  };
  const idle = async (what, samples = 1) => {
    await delay(idleMs);
    for (let sample = 0; sample < samples; sample++) {
      const { ms, leaderMs, workerMs } = await cost(() => delay(idleMs));
      const [first, second] = [leaderMs, workerMs].map((used) => ((100 * used) / ms).toFixed(2));
      say(`idle ${what}, % of a core: leader, worker`, `${first}, ${second}`);
    }
  };
  let lastTerm = 0;
  const outcome = async (what) => {
    const { replicas, healthy } = await call(server(), "/argosy/v1/services/web");
    const placed = replicas.filter(({ machineId }) => machineId !== null);
    const most = Math.max(
      ...Map.groupBy(placed, ({ machineId }) => machineId)
        .values()
        .map(({ length }) => length),
    );
    const current = await term();
    const { problems } = await call(server(), "/argosy/v1/problems");
    const faulty = problems.filter(({ kind }) => kind === "host-faulty").length;
    say(`${what}: healthy, most on a host, new terms`, `${healthy}, ${most}, ${current - lastTerm}`);
    say(`${what}: faulty hosts, load`, `${faulty}, ${loadavg()[0].toFixed(0)}`);
    lastTerm = current;
  };

  // An executable below /opt is not copied, so all hosts share its pages.
  for (const host of lab.hosts) await run(host, `mount --bind ${dirname(executable)} /opt`);
  await run(servers[0], "/opt/agent init");
  for (const host of servers.slice(1))
    await run(host, `/opt/agent join ${await run(servers[0], "agent token create --role server")}`);
  const token = await run(servers[0], "agent token create");
  for (let at = 0; at < workers.length; at += joinsAtOnce)
    await Promise.all(
      workers.slice(at, at + joinsAtOnce).map((host) => run(host, `/opt/agent join ${token}`)),
    );
  await idle("without services");

  server().write(
    "/root/web.service",
    `[Service]\nExecStart=/bin/busybox httpd -f -p 8080 -h /etc
[X-Deploy]\nReplicas=${count}\nHealth=tcp 8080\nHealthyFor=1s\nPublish=81:8080\n`,
  );
  lastTerm = await term();
  const { ms, workerMs } = await cost(() => run(server(), "agent deploy web.service"));
  say(
    "deploy, s: duration, CPU time of a worker",
    `${(ms / 1000).toFixed(1)}, ${(workerMs / 1000).toFixed(2)}`,
  );
  await outcome("deployed");
  await idle("with the service", 5);
  if (count < Math.max(...counts)) return;

  await (await leader()).powerOff();
  await delay(settleMs);
  await outcome("leader lost");

  const third = workers.slice(-Math.floor(count / 3));
  for (const host of third) await host.cableOff();
  await delay(outageMs);
  await outcome("a third cut off");
  for (const host of third) await host.cableOn();
  await delay(settleMs);
  await outcome("all back");
}
