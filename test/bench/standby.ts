/** `npm run bench -- standby`: the parts of standby/gated.ts, and a drain and the write rate of PostgreSQL with a standby. Needs root and pgbench. */
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type Host, until } from "../lab/hosts.ts";
import { imagesSkipReason } from "../lab/images.ts";
import { attempt, run } from "../lab/secured-hosts.ts";
import { poolSkipReason } from "../support/pools.ts";
import { formCluster } from "./standby/cluster.ts";
import * as gated from "./standby/gated.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "20" },
    seconds: { type: "string", default: "120" },
    minutes: { type: "string", default: "10" },
    scale: { type: "string" },
  },
});
const parts = {
  failover: () => gated.failover(Number(values.runs)),
  latency: gated.latency,
  wear: () => gated.wear(Number(values.seconds)),
  idle: () => gated.idle(Number(values.seconds)),
  majority: () => gated.majority(Number(values.minutes)),
  saturation: () => gated.saturation(Number(values.minutes)),
  rate,
  drain,
};
const chosen = positionals.length > 1 ? positionals.slice(1) : Object.keys(parts);
const [pgbench] = globSync("/usr/lib/postgresql/*/bin/pgbench");
const skip =
  (await imagesSkipReason()) ?? poolSkipReason() ?? (pgbench ? undefined : "needs the package postgresql");
if (skip) throw new Error(`bench standby ${skip}`);
const slowly = { withinMs: 1_800_000, everyMs: 1000 };
const seconds = (ms: number) => (ms / 1000).toFixed(1);

/** Three servers with PostgreSQL, and a client outside the cluster. */
async function start() {
  const { lab, servers, client } = await formCluster(["postgres"]);
  const [h1] = servers;
  const volume = async (desk: Host) => JSON.parse(await run(desk, "agent volume list -o json"))[0];
  return {
    servers,
    client,
    volume,
    [Symbol.asyncDispose]: () => lab.down(),
    async deploy(size: string | null) {
      h1.write(
        "/root/compose.yaml",
        `${size ? `x-argosy: { Standby: ${size} }` : ""}
volumes: { data: {} }
services:
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    ports: ["5432:5432"]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: pg_isready -h 127.0.0.1 }`,
      );
      await run(h1, "agent deploy -p bench compose.yaml");
    },
    /** Waits until the standby has all writes so far. Returns the primary, and another server. */
    async settled(): Promise<[Host, Host]> {
      const since = Date.now();
      const probe = async () => {
        const maxAgeMs = Math.min(6000, Date.now() - since);
        const { host, standby, state } = await volume(h1);
        const isCopied = !standby || (standby.state === "current" && standby.ageMs < maxAgeMs);
        return state === "in use" && isCopied && host;
      };
      const name = await until("the standby is current", () => probe().catch(() => false), slowly);
      return [servers.find((host) => host.name === name)!, servers.find((host) => host.name !== name)!];
    },
    bench: (host: Host, words: string) =>
      client.must(`${pgbench} -h ${host.ip} -U postgres ${words} postgres 2>&1`, {
        timeout: slowly.withinMs,
      }),
    sql: (host: Host, query: string) =>
      attempt(
        client,
        `PGCONNECT_TIMEOUT=2 ${join(pgbench, "../psql")} -h ${host.ip} -U postgres -Atc "${query}"`,
      ),
  };
}

/** pgbench at full speed, in a plain directory and then in a pool. */
async function rate(): Promise<void> {
  await using cluster = await start();
  const rates: number[] = [];
  for (const size of [null, "8G"]) {
    await cluster.deploy(size);
    const [, other] = await cluster.settled();
    await cluster.bench(other, `-i -I dtGvp -s ${values.scale ?? 100}`);
    await cluster.sql(other, "checkpoint");
    await cluster.settled();
    rates.push(
      Number(/^tps = (\S+)/m.exec(await cluster.bench(other, `-n -c 8 -j 2 -T ${values.seconds}`))![1]),
    );
    const { standby } = await cluster.volume(other);
    console.log(
      `${size ? "Standby" : "Plain"}: ${rates.at(-1)!.toFixed(0)} per second${size ? `, copy ${seconds(standby.ageMs)} s old` : ""}`,
    );
    await run(other, "agent project remove bench --volumes --confirm bench");
  }
  console.log(`Ratio: ${(rates[1] / rates[0]).toFixed(2)}`);
}

/** The longest time without a login while the primary is drained, and what an idle project writes. */
async function drain(): Promise<void> {
  await using cluster = await start();
  await cluster.deploy("10G");
  let [primary, other] = await cluster.settled();
  await cluster.bench(other, `-i -I dtGvp -s ${values.scale ?? 270}`);
  await cluster.sql(other, "checkpoint");
  console.log(`Data: ${await primary.must("du -sh /var/lib/argosy-volumes/db.bench/data/")}`.trim());
  for (let count = 0; count < 3; count++) {
    [primary, other] = await cluster.settled();
    const log = join(cluster.client.disk, `probe-${count}`);
    const probe = cluster.client.spawn(
      [process.execPath, fileURLToPath(new URL("./postgres-probe.ts", import.meta.url)), other.ip],
      log,
    );
    const load = cluster.client.spawn(
      [pgbench, "-h", other.ip, "-U", "postgres", "-n", "-R", "100", "-c", "4", "-T", "60", "postgres"],
      cluster.client.consolePath,
    );
    await pause(8000);
    await run(other, `agent machine drain ${primary.name} --wait`);
    await until(
      "the database is back",
      async () =>
        (await cluster.volume(other)).host !== primary.name &&
        (await cluster.sql(other, "select 1")).code === 0,
      slowly,
    );
    load.kill();
    probe.kill("SIGTERM");
    await until("the probe has ended", () => readFileSync(log, "utf8").includes("\n"));
    console.log(`Pause of a drain: ${seconds(Number(readFileSync(log, "utf8")))} s`);
    await run(other, `agent machine undrain ${primary.name}`);
  }
  await cluster.settled();
  await run(other, "agent project stop bench");
  await pause(75_000);
  const changedAt = () =>
    cluster.servers.map(
      ({ root }) =>
        statSync(`${root}/var/lib/argosy-volumes/.standby/bench.img`, { throwIfNoEntry: false })?.mtimeMs,
    );
  const before = changedAt();
  await pause(30_000);
  console.log(
    `Pools written in 30 idle seconds: ${changedAt().filter((time, index) => time !== before[index]).length}`,
  );
}

for (const name of chosen) await parts[name]();
