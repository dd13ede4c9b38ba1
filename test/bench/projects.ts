/**
 * `npm run bench -- projects`: what isolation and the number of services cost. Three clusters of two lab hosts run side by side and are
 * measured in turns. The other services have no replicas; in their place, as many addresses are written as membership records. Needs root.
 */
import { cpus } from "node:os";
import { recordKeys, storeKey } from "../../src/apps/rollout/controller/core/records.ts";
import { Lab, until } from "../lab/hosts.ts";
import { call, overlayCarries, run } from "../lab/secured-hosts.ts";
import { median } from "./network/lab.ts";

const runs = 11;
const stream = `${process.execPath} ${import.meta.dirname}/balancer-stream.ts`;
const program = (name: string, command: string, more: object) => ({
  name,
  unit: [{ section: "Service", name: "ExecStart", value: command }],
  rollout: { healthyForMs: 0, drainForMs: 0 },
  ...more,
});

await using lab = await Lab.up(6);
const clusters = [
  await prepare(0, 1, 10, false),
  await prepare(2, 1, 10, true),
  await prepare(4, 100, 50, true),
];
console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}; medians of ${runs} runs, and their range`);
console.log(
  ["", "10 services, not isolated", "10 services", "5,000 in 100 projects"]
    .map((cell) => cell.padEnd(32))
    .join(""),
);
for (const measure of Object.keys(clusters[0])) {
  const results = clusters.map(() => []);
  for (let round = 0; round < runs; round++)
    for (const [at, cluster] of clusters.entries()) results[at].push(await cluster[measure](round));
  const cells = results.map(
    (all) => `${median(all).toFixed(2)} (${Math.min(...all).toFixed(2)} to ${Math.max(...all).toFixed(2)})`,
  );
  console.log([measure, ...cells].map((cell) => cell.padEnd(32)).join(""));
}

async function prepare(firstHost: number, projects: number, each: number, isIsolated: boolean) {
  const [h1, h2] = lab.hosts.slice(firstHost);
  await run(h1, "agent init");
  await run(h2, `agent join ${await run(h1, "agent token create --role worker")}`);
  await overlayCarries(h1, h2);
  async function deploy(project: string, services: { name: string }[]) {
    const { changes } = await call(h1, "/argosy/v1/deploys", {
      services,
      application: isIsolated ? { project } : {},
    });
    const isDone = async () => {
      const status = await call(h1, `/argosy/v1/services/${changes.at(-1).name}`);
      return status.rollout.phase === "deployed" && status.replicas.length === status.wanted && status;
    };
    return until(`${project} is deployed`, isDone, { everyMs: 10 });
  }
  const sink = await deploy("p0", [program("sink", stream, { constraints: [`host=${h1.name}`] })]);
  const client = await deploy("p0", [
    program("client", "/bin/sleep infinity", { constraints: [`host=${h2.name}`] }),
  ]);
  for (let project = 0; project < projects; project++) {
    const names = Array.from({ length: each }, (_, index) => `s${index}`);
    await deploy(
      `p${project}`,
      names.map((name) => program(name, "/bin/true", { replicas: 0 })),
    );
    const success = names.map((_, index) => {
      const [name, network] = [`m${index}.p${project}`, `p${project}_default`];
      const member = {
        unit: name,
        machine: "",
        addresses: [`198.18.${project}.${index + 2}`],
        networks: [network],
        isInternal: false,
        ports: [],
      };
      const record = { name, networks: [{ name: network }], aliases: [], dnsServers: [], replicas: [member] };
      return {
        request_put: {
          key: btoa(storeKey(recordKeys.membership(name))),
          value: btoa(JSON.stringify(record)),
        },
      };
    });
    if (isIsolated) await call(h1, "/v3/kv/txn", { success });
  }
  const send = async (words: string) =>
    Number(
      await run(
        h2,
        `nsenter --net=$(echo /run/argosy-replicas/*/${client.replicas[0].unit}/netns) ${stream} ${sink.address} ${words}`,
      ),
    );
  return {
    "one rollout, s": async (round: number) => {
      const start = performance.now();
      await deploy("p0", [program("changed", `/bin/sleep ${10_000 + round}`, {})]);
      return (performance.now() - start) / 1000;
    },
    "one new connection, ms": () => send("1000"),
    "throughput, Gbit/s": () => send(""),
  };
}
