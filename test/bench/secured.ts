/** `npm run bench -- secured`: setup, idle memory and services on three lab hosts made by `agent init` and `agent join`. Needs root. */
import { cpus } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { Lab } from "../lab/hosts.ts";
import { overlayCarries, run } from "../lab/secured-hosts.ts";
import { percentiles } from "./statistics.ts";

const runs = 5;
const healthyForMs = 1000;
const manyReplicas = 200;

await using lab = await Lab.up(3);
const [h1, h2, h3] = lab.hosts;
const say = (what, value) => console.log(`${what.padEnd(64)}${value}`);
const median = (values) => `${Math.round(percentiles(values).p50Ms)} ms`;
console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}\n`);

say("agent init", median([await timed(h1, "agent init")]));
say(
  "agent join, server",
  median([await timed(h2, `agent join ${await run(h1, "agent token create --role server")}`)]),
);
say(
  "agent join, worker",
  median([await timed(h3, `agent join ${await run(h1, "agent token create --role worker")}`)]),
);
await overlayCarries(h1, h3);
await delay(90_000);
say(
  "resident memory after 90 s idle: leader, follower, worker",
  (await Promise.all(lab.hosts.map(residentMb))).join(", "),
);

const [deploys, rollouts] = [[], []];
for (let i = 0; i < runs; i++) {
  deploys.push(await rolloutMs(`web${i}`, "Replicas=3\nHealthyFor=0"));
  rollouts.push((await rolloutMs(`web${i}`, `Replicas=3\nHealthyFor=${healthyForMs}ms`)) / 3 - healthyForMs);
  await run(h1, `agent service remove web${i}`);
}
say(`agent deploy, three replicas to healthy (median of ${runs})`, median(deploys));
say("a rollout, per replica beyond HealthyFor=", median(rollouts));

const machine = await run(h3, "cat /etc/machine-id");
await rolloutMs("many", `Replicas=${manyReplicas}\n[X-Fleet]\nMachineID=${machine}`);
await delay(90_000);
const before = await cpuSeconds(h3);
await delay(60_000);
const percent = (((await cpuSeconds(h3)) - before) / 60) * 100;
say(
  `worker with ${manyReplicas} HTTP-checked replicas, after 90 s`,
  `${await residentMb(h3)}, ${percent.toFixed(1)} % of a CPU`,
);

/** Measured inside the host, so entering its namespaces does not count. */
async function timed(host, command) {
  const script = `from=$(date +%s%N); ${command} >/dev/null; echo $((($(date +%s%N) - from) / 1000000))`;
  return Number(await run(host, script));
}

function rolloutMs(name, keys) {
  const service = "[Service]\nExecStart=/bin/busybox httpd -f -p 8080 -h /etc\n";
  h1.write(`/root/${name}.service`, `${service}[X-Deploy]\nHealth=http 8080 /passwd\n${keys}\n`);
  return timed(h1, `agent deploy ${name}.service`);
}

function procFile(host, name) {
  return run(host, `cat /proc/$(systemctl show --value --property=MainPID argosy)/${name}`);
}

async function residentMb(host) {
  return `${Math.round(Number(/^VmRSS:\s+(\d+)/m.exec(await procFile(host, "status"))[1]) / 1024)} MB`;
}

async function cpuSeconds(host) {
  const fields = (await procFile(host, "stat")).split(") ")[1].split(" ");
  return (Number(fields[11]) + Number(fields[12])) / 100;
}
