/**
 * `npm run bench -- exec`: `agent exec` from a machine outside the cluster, against `podman exec` on the replica's host. The replica is on a
 * worker, so the data crosses two TLS connections. The commands take turns. Needs root.
 */
import { cpus } from "node:os";
import { Lab } from "../lab/hosts.ts";
import { imagesSkipReason, installImages } from "../lab/images.ts";
import { run } from "../lab/secured-hosts.ts";
import { median } from "./network/lab.ts";

const megabytes = 1000;
const problem = await imagesSkipReason();
if (problem) throw new Error(problem);

await using lab = await Lab.up(3);
const [server, worker, laptop] = lab.hosts;
await installImages([server, worker], ["app"]);
await run(server, "agent init; agent credentials create ann --role operator");
await run(worker, `agent join ${await run(server, "agent token create --role worker")}`);
await run(
  laptop,
  "mkdir -p .config/argosy; umask 077; cat >.config/argosy/credentials",
  server.read("/root/ann.credentials"),
);
const service = (host: string) =>
  `{ image: localhost/app:latest, deploy: { placement: { constraints: [node.hostname==${host}] } }, x-argosy: { HealthyFor: 0 } }`;
laptop.write(
  "/root/compose.yaml",
  `services:\n  far: ${service(worker.name)}\n  near: ${service(server.name)}\n`,
);
await run(laptop, "agent deploy -p default");

const ways = [
  [
    "podman exec on the host",
    worker,
    `podman exec -i ${await run(worker, "podman ps --format '{{.Names}}'")}`,
  ],
  ["agent exec, replica on a worker", laptop, "agent exec far --"],
  ["agent exec, replica on the server", laptop, "agent exec near --"],
] as const;
const zeros = `dd if=/dev/zero bs=1000000 count=${megabytes} 2>/dev/null`;
const rate = (ms: number) => (megabytes * 1000) / ms;
const measures = [
  ["true, ms", 21, (exec: string) => `${exec} true </dev/null`, (ms: number) => ms],
  [
    "output, MB/s",
    3,
    (exec: string) => `test $(${exec} ${zeros} </dev/null | wc -c) = ${megabytes}000000`,
    rate,
  ],
  ["input, MB/s", 3, (exec: string) => `${zeros} | ${exec} dd of=/dev/null bs=1000000 2>/dev/null`, rate],
] as const;

console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}; medians, and their range`);
console.log(["", ...ways.map(([name]) => name)].map((cell) => cell.padEnd(36)).join(""));
for (const [name, runs, commandOf, figureOf] of measures) {
  const results = ways.map(() => []);
  for (let round = 0; round < runs; round++)
    for (const [at, [, host, exec]] of ways.entries()) {
      const nanoseconds = await run(
        host,
        `from=$(date +%s%N); ${commandOf(exec)}; echo $(($(date +%s%N) - from))`,
      );
      results[at].push(figureOf(Number(nanoseconds) / 1e6));
    }
  const cells = results.map(
    (all) => `${median(all).toFixed(0)} (${Math.min(...all).toFixed(0)} to ${Math.max(...all).toFixed(0)})`,
  );
  console.log([name, ...cells].map((cell) => cell.padEnd(36)).join(""));
}
console.log(
  `Peak memory of the server's agent: ${await run(server, "grep VmHWM /proc/$(systemctl show --value -p MainPID argosy)/status | tr -dc 0-9")} kB`,
);
