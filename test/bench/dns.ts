/** `npm run bench -- dns [SECONDS]`: answers per second of the DNS server and of dnsmasq's cache, with dnsperf on loopback. */
import { execFile, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { MemberIndex } from "../../src/apps/spec/model/membership.ts";
import { DnsServer } from "../../src/apps/traffic/dns/shell/server.ts";
import { silent } from "../../src/base/ports.ts";
import { Scope } from "../../src/base/scope.ts";
import { systemClock as clock } from "../../src/host/clock.ts";
import { MemoryKv } from "../support/memory-kv.ts";
import { until } from "../support/until.ts";

const seconds = Number(process.argv[3] ?? 5);
const rounds = 3;
const port = 15353;
const addresses = { argosy: "127.21.0.1", dnsmasq: "127.21.0.2" };
const run = promisify(execFile);

const services = Array.from({ length: 1000 }, (_, at) => {
  return { name: `web-${at}`, address: `241.0.${at >> 8}.${at & 255}`, port: 0, published: [], replicas: [] };
});

const scope = new Scope();
try {
  const stateDirectory = await mkdtemp(join(tmpdir(), "argosy-dns-"));
  scope.defer(() => rm(stateDirectory, { recursive: true }));
  const [queries, resolverFile] = ["queries", "resolv.conf"].map((name) => join(stateDirectory, name));
  await writeFile(queries, services.map(({ name }) => `${name}.argosy.internal A\n`).join(""));
  await writeFile(resolverFile, "nameserver 127.21.0.99\n");
  const server = new DnsServer(
    { stateDirectory, resolverFile, port },
    {
      directory: {
        services: new Map(services.map((each) => [each.name, each])),
        revision: 1,
        onChange() {},
        members: new MemberIndex(),
        onMembersChange() {},
      },
      kv: new MemoryKv(),
      machines: async () => [],
      place: () => ({ gateway: addresses.argosy, networks: ["127.0.0.0/8"] }),
      peers: () => [],
      isBalancing: () => true,
      clock,
      logger: silent,
    },
  );
  scope.defer(() => server.close());
  await server.start();
  if (server.problem) throw new Error(server.problem);

  await run("dnsmasq", ["--version"]).catch(() => {
    throw new Error("this benchmark needs the packages dnsmasq-base and dnsperf");
  });
  // dnsmasq fills its cache from the server above, and keeps the records for the whole run.
  const options = `--keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv --no-hosts --bind-interfaces
    --listen-address=${addresses.dnsmasq} --port=${port} --server=${addresses.argosy}#${port}
    --cache-size=10000 --min-cache-ttl=3600`;
  const dnsmasq = spawn("dnsmasq", options.split(/\s+/), { stdio: "inherit" });
  scope.defer(() => void dnsmasq.kill());

  const load = async (address: string, more: string) => {
    const { stdout } = await run("dnsperf", [
      "-d",
      queries,
      ...`-s ${address} -p ${port} -t 1 ${more}`.split(" "),
    ]);
    const figure = (label: string) => Number(new RegExp(`${label}:? +([\\d.]+)`).exec(stdout)?.[1]);
    return { rate: figure("Queries per second"), lost: figure("Queries lost"), answered: figure("NOERROR") };
  };
  for (const address of Object.values(addresses))
    await until(
      `${address} answers every name`,
      async () => (await load(address, "-n 1")).answered === services.length,
    );

  const rates = { argosy: [], dnsmasq: [] };
  for (let round = 0; round < rounds; round++)
    for (const [name, address] of Object.entries(addresses)) {
      // With few CPUs, dnsperf itself limits the rate. The CPU time shows what each server could do.
      const schedstat = `/proc/${name === "dnsmasq" ? dnsmasq.pid : process.pid}/schedstat`;
      const cpuMicros = () => Number.parseInt(readFileSync(schedstat, "utf8"), 10) / 1000;
      const before = cpuMicros();
      const { rate, lost, answered } = await load(address, `-l ${seconds} -c 8 -q 100`);
      const cost = ((cpuMicros() - before) / answered).toFixed(1);
      console.log(`${name.padEnd(8)} ${Math.round(rate)} answers/s, ${lost} lost, ${cost} µs of CPU each`);
      rates[name].push(rate);
    }
  const median = (values: number[]) => values.toSorted((one, other) => one - other)[rounds >> 1];
  console.log(
    `ratio of the medians: ${(median(rates.argosy) / median(rates.dnsmasq)).toFixed(2)} (target: 1 or more)`,
  );
} finally {
  await scope.close();
}
