/** `npm run bench -- balancer`: the service balancer in network namespaces and on three lab hosts. Needs root. */
import { cpus } from "node:os";
import { parseArgs } from "node:util";
import type { Endpoints } from "../../src/apps/spec/model/endpoints.ts";
import { type Host, Lab, until } from "../lab/hosts.ts";
import { eventually, overlayCarries, run } from "../lab/secured-hosts.ts";
import { Namespace } from "../unit/apps/traffic/balancer/namespace.ts";
import { service } from "../unit/apps/traffic/balancer/records.ts";
import { median } from "./network/lab.ts";

const { values } = parseArgs({ allowPositionals: true, options: { runs: { type: "string", default: "5" } } });
const runs = Number(values.runs);
const stream = `${process.execPath} ${import.meta.dirname}/balancer-stream.ts`;
const say = (what: string, value: string): void => console.log(`${what.padEnd(64)}${value}`);

console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}; medians of ${runs} runs\n`);
for (const count of [10, 5_000]) await scale(count);
await onLabHosts();

/** Every service has three replicas and a published port. */
async function scale(count: number): Promise<void> {
  const [host, replica] = await Promise.all([Namespace.create(), Namespace.create()]);
  const numbered = (index: number, replicas: number): Endpoints =>
    service(`s${index}`, `241.0.${index >> 8}.${index & 255}`, Array(replicas).fill("10.5.1.2"), [
      { hostPort: 10_000 + index, port: 8080, protocol: "tcp" },
    ]);
  const timed = async (work: () => Promise<unknown>): Promise<number> => {
    const start = performance.now();
    await work();
    return performance.now() - start;
  };
  try {
    await host.call(
      "set",
      Array.from({ length: count }, (_, index) => numbered(index + 1, 3)),
    );
    const startMs = await timed(() => host.call("start", "10.5.1.1/24"));
    say(`${count} services: first write of the table`, `${startMs.toFixed(0)} ms`);
    host.attach(replica, "10.5.1.2");
    await replica.call("serve", "replica", 8080);
    const [changes, connections]: [number[], number[]] = [[], []];
    for (let index = 0; index < runs * 10; index++)
      changes.push(await timed(() => host.call("set", [numbered(1, 2 + (index % 2))])));
    await host.call("connectionUs", "241.0.0.5", 8080, 1_000);
    for (let index = 0; index < runs; index++)
      connections.push(await host.call("connectionUs", "241.0.0.5", 8080, 1_000));
    say(`${count} services: one change, from the record to the kernel`, `${median(changes).toFixed(1)} ms`);
    say(`${count} services: one new connection and request`, `${median(connections).toFixed(0)} us`);
    const logs = await host.call("takeLogs");
    if (logs.length > 0) throw new Error(`the balancer logged: ${logs.join("; ")}`);
  } finally {
    host.close();
    replica.close();
  }
}

async function onLabHosts(): Promise<void> {
  await using lab = await Lab.up(3);
  const [h1, h2, h3] = lab.hosts as [Host, Host, Host];
  await run(h1, "agent init");
  for (const host of [h2, h3])
    await run(host, `agent join ${await run(h1, "agent token create --role worker")}`);
  await overlayCarries(h1, h3);
  const machine = await run(h3, "cat /etc/machine-id");
  h1.write(
    "/root/sink.service",
    `[Service]\nExecStart=${stream}\n[X-Deploy]\nHealthyFor=0\n[X-Fleet]\nMachineID=${machine}\n`,
  );
  await run(h1, "agent deploy sink.service");
  const explained = async (host: Host): Promise<string> =>
    await eventually(`${host.name} balances`, () =>
      run(host, "agent net explain sink:5201").catch(() => null),
    );
  const [virtual, direct] = /virtual IP (\S+).*rule to (\S+)/s.exec(await explained(h2))!.slice(1) as [
    string,
    string,
  ];

  const gigabits = async (address: string): Promise<number> => Number(await run(h2, `${stream} ${address}`));
  const [directRates, virtualRates]: [number[], number[]] = [[], []];
  for (let index = 0; index < runs; index++) {
    directRates.push(await gigabits(direct));
    virtualRates.push(await gigabits(virtual));
  }
  say("throughput to a replica on another host, direct", `${median(directRates).toFixed(2)} Gbit/s`);
  say("throughput through its virtual IP", `${median(virtualRates).toFixed(2)} Gbit/s`);

  // The lab's hosts share one clock.
  const stamp = "date +%s%3N";
  const monitor = `nft monitor | while read -r line; do case $line in "delete element"*) ${stamp};; esac; done`;
  for (const host of lab.hosts) {
    host.write("/root/monitor.sh", `${monitor} >>/root/changes\n`);
    await run(host, "systemd-run sh /root/monitor.sh");
  }
  const delays: number[] = [];
  for (let index = 0; index < runs; index++) {
    for (const host of lab.hosts) await explained(host);
    const killed = Number(
      await run(h3, `pid=$(systemctl show --value -p MainPID 'sink@*'); ${stamp}; kill -9 $pid`),
    );
    const changed = (host: Host): Promise<number> =>
      until(`${host.name} has removed the replica`, async () =>
        host
          .read("/root/changes")
          .split("\n")
          .map(Number)
          .find((time) => time >= killed),
      );
    delays.push(Math.max(...(await Promise.all(lab.hosts.map(changed)))) - killed);
  }
  say(
    "from a replica's death to the last host's kernel",
    `${median(delays)} ms, at most ${Math.max(...delays)} ms`,
  );
}
