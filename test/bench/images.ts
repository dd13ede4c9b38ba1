/** `npm run bench -- images`: a large image on five lab hosts, from a registry and from a build. Needs root and docker-registry. */
import { cpus } from "node:os";
import { parseArgs } from "node:util";
import { diskPath } from "../lab/host-script.ts";
import { type Host, Lab, until } from "../lab/hosts.ts";
import { configurePodman } from "../lab/podman.ts";
import { copy, dataDir, run } from "../lab/secured-hosts.ts";

const { values } = parseArgs({ allowPositionals: true, options: { mb: { type: "string", default: "500" } } });
const layers = [1, 2, 3, 4, 5];
const say = (what: string, value: string): void => console.log(`${what.padEnd(64)}${value}`);
const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;

console.log(`${cpus().length} CPUs, ${cpus()[0]?.model}; h1 to h3 are servers, and h4 and h5 workers`);
await using lab = await Lab.up(6);
const [hosts, h1, dev] = [lab.hosts.slice(0, 5), lab.host(1), lab.host(6)];
const image = `${dev.ip}:5000/large:1`;
const onAll = (script: string) => Promise.all(hosts.map((host) => run(host, script)));
await prepare();
const pids = await onAll("systemctl show --value -p MainPID argosy");

await compare("The registry's link is unlimited");
await run(dev, "tc qdisc add dev eth0 root tbf rate 200mbit burst 1mb latency 50ms");
await compare("The registry's link has 200 Mbit/s");
await run(dev, "tc qdisc del dev eth0 root");
console.log("\nWithout a registry");
await withUsage(() => build("first --build"));
for (const round of [1, 2, 3]) await build(`--build with a new layer of 1 MB, run ${round}`);

async function compare(title: string): Promise<void> {
  console.log(`\n${title}`);
  const pullMs = await timed(() => onAll(`podman pull --quiet ${image}`));
  say("five parallel podman pulls", seconds(pullMs));
  await onAll(`podman rmi ${image}`);
  const before = await layerRequests();
  await withUsage(async () => {
    const ms = await timed(() => run(dev, "agent deploy --credentials dev.credentials pulled.yaml"));
    say(
      "agent deploy, until five replicas are healthy",
      `${seconds(ms)} (${(ms / pullMs).toFixed(2)} times)`,
    );
  });
  say("downloads from the registry, of 5 layers and a configuration", `${(await layerRequests()) - before}`);
  await run(h1, "agent image prune; agent service remove large");
  await until("no host has the image", async () => {
    await run(h1, "agent image prune");
    const left = await onAll(
      `podman images --quiet --filter reference=large; find ${dataDir}/images -size +5M`,
    );
    return left.join("") === "";
  });
}

/** VmRSS includes the pages of the executable that an idle agent has released, and that any work maps again. */
async function withUsage(work: () => Promise<void>): Promise<void> {
  const cpuBefore = cpuSeconds();
  const samples = [];
  const sample = () => samples.push(hosts.map((host, at) => host.read(`/proc/${pids[at]}/status`)));
  sample();
  using _timer = setInterval(sample, 100);
  await work();
  say(
    "CPU time of the agents",
    `${cpuSeconds()
      .map((used, at) => (used - cpuBefore[at]).toFixed(1))
      .join(", ")} s`,
  );
  for (const field of ["RssAnon", "VmRSS"]) {
    const growth = hosts.map((_, at) => {
      const sizes = samples.map((all) => Number.parseInt(all[at].split(`${field}:`)[1], 10));
      return Math.round(((Math.max(...sizes) - sizes[0]) * 1024) / 1e6);
    });
    say(`peak growth of ${field}`, `${growth.join(", ")} MB`);
  }
}

function cpuSeconds(): number[] {
  return hosts.map((host, at) => {
    const fields = host.read(`/proc/${pids[at]}/stat`).split(" ");
    return (Number(fields[13]) + Number(fields[14])) / 100;
  });
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  await run(h1, "sync");
  const start = performance.now();
  await work();
  return performance.now() - start;
}

async function layerRequests(): Promise<number> {
  return Number(await run(dev, `grep -c '"GET /v2/large/blobs/' registry.log`));
}

/** podman prints the image's ID when the build has ended. */
async function build(title: string): Promise<void> {
  const stamped = 'while read -r line; do echo "$(date +%s%3N) $line"; done';
  const deploy = "agent deploy --build --credentials dev.credentials app/compose.yaml";
  const output = await run(dev, `head -c 1000000 /dev/urandom >app/top; sync; ${deploy} 2>&1 | ${stamped}`);
  if (!output.includes("is deployed")) throw new Error(output);
  const builtAt = Number(/^(\d+) [0-9a-f]{64}$/m.exec(output)![1]);
  const started = await onAll(
    "podman inspect --format '{{.State.StartedAt.UnixMilli}}' $(podman ps --quiet)",
  );
  const firstAt = Math.min(
    ...started.flatMap((lines) => lines.split("\n").map(Number)).filter((at) => at > builtAt),
  );
  say(title, `${/Pushed .*; (sent .*)/.exec(output)![1]}; first replica after ${seconds(firstAt - builtAt)}`);
}

function compose(name: string, source: string, parallelism: number): string {
  return `name: default
services:
  ${name}:
    ${source}
    command: [/busybox, sleep, "9999"]
    stop_grace_period: 0s
    x-argosy: { Replicas: all, Parallelism: ${parallelism}, HealthyFor: 0, DrainFor: 0 }
`;
}

/** The layers are random, so the image is as large compressed as unpacked. */
async function prepare(): Promise<void> {
  for (const host of lab.hosts) {
    configurePodman(host, { driver: "overlay", root: `${diskPath}/containers` });
    host.write(
      "/etc/containers/registries.conf.d/bench.conf",
      `[[registry]]\nlocation = "${dev.ip}:5000"\ninsecure = true\n`,
    );
  }
  dev.write(
    "/root/registry.yml",
    `version: 0.1\nstorage: { filesystem: { rootdirectory: ${diskPath}/registry } }\nhttp: { addr: ":5000" }\n`,
  );
  await run(
    dev,
    "systemd-run --quiet -p StandardOutput=append:/root/registry.log docker-registry serve /root/registry.yml",
  );
  await until(
    "the registry listens",
    async () => (await dev.exec("curl -sf --noproxy '*' localhost:5000/v2/")).code === 0,
  );
  const copies = layers.map((layer) => `COPY ${layer === 1 ? "busybox " : ""}data${layer} /\n`);
  dev.write("/root/base/Dockerfile", `FROM scratch\n${copies.join("")}`);
  for (const layer of layers)
    await run(dev, `head -c ${(Number(values.mb) * 1e6) / layers.length} /dev/urandom >base/data${layer}`);
  await run(
    dev,
    `cp /bin/busybox base; podman build --quiet --tag ${image} base; podman push --quiet ${image}`,
  );
  dev.write("/root/pulled.yaml", compose("large", `image: ${image}`, 5));
  dev.write("/root/app/Dockerfile", `FROM ${image}\nCOPY top /\n`);
  dev.write("/root/app/compose.yaml", compose("app", "build: .", 1));
  await run(h1, "agent init; agent credentials create dev --role operator");
  for (const host of hosts.slice(1)) await join(host, hosts.indexOf(host) < 3 ? "server" : "worker");
  await copy(h1, dev, "dev.credentials");
  // A host's first container starts threads and the firewall, whatever its image.
  dev.write("/root/small/Dockerfile", "FROM scratch\nCOPY busybox /\n");
  dev.write("/root/small/compose.yaml", compose("small", "build: .", 5));
  await run(
    dev,
    "cp /bin/busybox small; agent deploy --build --credentials dev.credentials small/compose.yaml",
  );
}

async function join(host: Host, role: string): Promise<void> {
  await run(host, `agent join ${await run(h1, `agent token create --role ${role}`)}`);
}
