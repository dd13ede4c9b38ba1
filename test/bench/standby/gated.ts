/** The parts of `npm run bench -- standby` with app.py behind a route. */
import { readFileSync } from "node:fs";
import { cpus, loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { diskPath } from "../../lab/host-script.ts";
import { type Host, until } from "../../lab/hosts.ts";
import { attempt, call, hostsAre, run } from "../../lab/secured-hosts.ts";
import { percentiles } from "../statistics.ts";
import { formCluster } from "./cluster.ts";

interface Post {
  readonly id: string;
  readonly status: number;
  readonly sentAt: number;
  readonly ms: number;
}

const slowly = { withinMs: 600_000, everyMs: 1000 };
/** For this long after an agent's start, its host may still have promised a long grant. */
const longGrantMs = 22_000;
const seconds = (ms: number) => (ms / 1000).toFixed(1);
const isAnswered = ({ status }: Post) => status === 200;

const compose = (routes: string) => `x-argosy: { Standby: 2G }
volumes: { data: {}, uploads: {} }
services:
  db:
    image: postgres:15
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: pg_isready -h 127.0.0.1 }
  web:
    image: python:3.11-slim
    command: gunicorn --bind :80 --threads 16 --chdir /app app:app
    # The lab's image has no bytecode, and compiling it would add five seconds to each start.
    environment: { PYTHONPYCACHEPREFIX: /uploads/bytecode }
    depends_on: [db]
    volumes: ["uploads:/uploads", "./app.py:/app/app.py:ro"]
    x-argosy: { Route: [${routes}] }
`;

async function start(routes = '"bench.test:80 http=only"') {
  const { lab, servers, client } = await formCluster(["postgres", "python"], [1, 2, 3]);
  const formedAt = Date.now();
  let logs = 0;
  const named = (name: string) => servers.find((host) => host.name === name)!;
  const cluster = {
    servers,
    [Symbol.asyncDispose]: () => lab.down(),
    curl: (via: Host, method: string, path: string) =>
      client.must(`curl -sSf --noproxy '*' -X ${method} -H 'Host: bench.test' http://${via.ip}${path}`),
    /** Waits until the status promises every answered write. */
    async paired() {
      const probe = async () => {
        const { standby } = await call(servers[0], "/argosy/v1/projects/bench");
        return standby?.promise.hasAnsweredWrites && standby;
      };
      const { primary, host } = await until(
        "the standby is paired",
        () => probe().catch(() => false),
        slowly,
      );
      const other = servers.find(({ name }) => name !== primary && name !== host)!;
      return { primary: named(primary), standby: named(host), other };
    },
    /** Starts client.ts. */
    post(via: Host, perSecond: number, path = "/posts") {
      const log = join(client.disk, `posts-${++logs}`);
      const words = [process.execPath, join(import.meta.dirname, "client.ts"), via.ip, path, `${perSecond}`];
      const child = client.spawn(words, log);
      const read = (): Post[] =>
        readFileSync(log, "utf8")
          .split("\n")
          .slice(0, -1)
          .map((line) => JSON.parse(line));
      return {
        read,
        async stop() {
          child.kill("SIGTERM");
          await child.ended();
          return read();
        },
      };
    },
    async lostOf(posts: readonly Post[], via: Host) {
      const present = new Set(JSON.parse(await cluster.curl(via, "GET", "/posts")));
      return posts.filter((post) => isAnswered(post) && !present.has(post.id));
    },
    async makeLeader(host: Host) {
      const { header, leader } = await call(host, "/v3/maintenance/status", {});
      for (const each of leader === header.member_id ? [] : servers)
        if ((await call(each, "/v3/maintenance/status", {})).header.member_id === leader)
          await call(each, "/v3/maintenance/transfer-leadership", { targetID: header.member_id });
    },
  };
  servers[0].put(join(import.meta.dirname, "app.py"), "/root/app.py");
  servers[0].write("/root/compose.yaml", compose(routes));
  await run(servers[0], "agent deploy -p bench compose.yaml");
  await cluster.curl((await cluster.paired()).other, "POST", "/setup");
  await pause(Math.max(0, formedAt + longGrantMs - Date.now()));
  return cluster;
}

/** Cuts the power of the primary, which leads in every second run, under five POSTs a second. */
export async function failover(runs: number): Promise<void> {
  await using cluster = await start();
  const totals = { answered: 0, lost: 0, backMs: [] as number[] };
  for (let count = 1; count <= runs; count++) {
    const { primary, standby, other } = await cluster.paired();
    const leader = [other, primary, standby, primary][count % 4];
    await cluster.makeLeader(leader);
    const client = cluster.post(other, 5);
    await pause(5000 + 1000 * Math.random());
    const cutAt = Date.now();
    const off = primary.cutPower();
    const servedAt = () =>
      Math.min(
        ...client
          .read()
          .flatMap((post) => (isAnswered(post) && post.sentAt > cutAt + 200 ? post.sentAt + post.ms : [])),
      );
    await until("the site is back", () => Number.isFinite(servedAt()), { ...slowly, everyMs: 250 });
    const posts = await client.stop();
    const lost = await cluster.lostOf(posts, other);
    const answered = posts.filter(isAnswered).length;
    totals.answered += answered;
    totals.lost += lost.length;
    totals.backMs.push(servedAt() - cutAt);
    console.log(
      `  ${count}: back after ${seconds(totals.backMs.at(-1)!)} s, with ${await recoveryOf(standby, cutAt)} of recovery; lost ${lost.length} of ${answered} answered, ${posts.length - answered} failed; ${primary.name}, led by ${leader.name}`,
    );
    await off;
    await primary.boot();
    await hostsAre(other, { h1: "up", h2: "up", h3: "up" });
    const upAt = Date.now();
    for (const { id, copies } of JSON.parse(await run(other, "agent volume list -o json")))
      for (const copy of copies)
        await attempt(other, `agent volume remove ${id} --copy ${copy.id} --confirm ${id}`);
    if ((await cluster.paired()).standby === primary)
      await pause(Math.max(0, upAt + longGrantMs - Date.now()));
  }
  const sorted = totals.backMs.sort((a, b) => a - b);
  console.log(
    `Back after ${seconds(sorted[0])} to ${seconds(sorted.at(-1)!)} s, median ${seconds(sorted[sorted.length >> 1])} s; lost ${totals.lost} of ${totals.answered} answered posts`,
  );
}

/** From PostgreSQL's first line to its readiness. */
async function recoveryOf(host: Host, since: number): Promise<string> {
  const log = await run(
    host,
    `journalctl --since @${Math.floor(since / 1000)} -o short-unix -u 'db.bench@*'`,
  );
  const timeOf = (text: string) =>
    Number.parseFloat(log.split("\n").find((line) => line.includes(text)) ?? "");
  return `${(timeOf("ready to accept connections") - timeOf("starting PostgreSQL")).toFixed(1)} s`;
}

/** The same handler behind a synchronous and an asynchronous route, at one POST a second. */
export async function latency(): Promise<void> {
  await using cluster = await start(
    '"bench.test:80 http=only", "bench.test/async:80 http=only replication=async"',
  );
  const { other } = await cluster.paired();
  for (const isBusy of [false, true]) {
    const results = [];
    for (const path of ["/async", "/posts"]) {
      if (isBusy) await cluster.curl(other, "POST", "/work/41");
      const client = cluster.post(other, 1, path);
      await pause(41_000);
      const posts = await client.stop();
      if (!posts.every(isAnswered)) throw new Error(`a POST to ${path} has failed`);
      results.push(percentiles(posts.map(({ ms }) => ms)));
    }
    const [plain, held] = results;
    console.log(
      `${isBusy ? "Beside 100 transactions per second" : "Idle"}: median ${plain.p50Ms.toFixed(0)} -> ${held.p50Ms.toFixed(0)} ms, longest ${plain.p99Ms.toFixed(0)} -> ${held.p99Ms.toFixed(0)} ms`,
    );
  }
}

/** What the hosts' drives write, once the burst of rounds is used up. */
export async function wear(forSeconds: number): Promise<void> {
  await using cluster = await start();
  const { primary, standby, other } = await cluster.paired();
  const written = () => [primary, standby].map(({ drive }) => drive.writtenBytes);
  for (const perSecond of [1, 50]) {
    const client = cluster.post(other, perSecond);
    await pause(perSecond > 1 ? 30_000 : 5000);
    const [before, since] = [written(), Date.now()];
    await pause(forSeconds * 1000);
    const perDay = written().map((bytes, index) =>
      (((bytes - before[index]) / 1e9 / forSeconds) * 86_400).toFixed(0),
    );
    const posts = (await client.stop()).filter(({ sentAt }) => sentAt > since);
    const { p50Ms } = percentiles(posts.map(({ ms }) => ms));
    console.log(
      `${perSecond} POSTs a second: ${perDay[0]} GB a day on the primary, ${perDay[1]} on the standby; median ${p50Ms.toFixed(0)} ms, ${posts.filter((post) => !isAnswered(post)).length} failed`,
    );
  }
}

/** The CPU time of the three hosts' agents and systemd, and of the watchdog. `Failover: manual` has no lease. */
export async function idle(forSeconds: number): Promise<void> {
  await using cluster = await start();
  const usedMs = async () => {
    const script =
      "cd /sys/fs/cgroup; cat init.scope/cpu.stat $(find . -path '*/argosy*.service/cpu.stat' -not -path '*@[0-9]*')";
    const texts = await Promise.all(cluster.servers.map((host) => host.must(script)));
    return [...texts.join().matchAll(/usage_usec (\d+)/g)].reduce(
      (sum, [, usec]) => sum + Number(usec) / 1000,
      0,
    );
  };
  for (const mode of ["automatic", "manual"]) {
    await run(
      cluster.servers[0],
      `sed -i '1s/{.*}/{ Standby: 2G, Failover: ${mode} }/' compose.yaml; agent deploy -p bench compose.yaml`,
    );
    await pause(60_000);
    const before = await usedMs();
    await pause(forSeconds * 1000);
    console.log(
      `Failover: ${mode}: ${(((await usedMs()) - before) / forSeconds / 10).toFixed(2)} % of a core`,
    );
  }
}

/** No server reaches another's peer port. */
export async function majority(minutes: number): Promise<void> {
  await using cluster = await start();
  const { other } = await cluster.paired();
  const client = cluster.post(other, 1);
  const rule =
    "add table inet bench; add chain inet bench in { type filter hook input priority -10; }; add rule inet bench in tcp dport 2380 drop";
  for (const host of cluster.servers) await host.must(["nft", rule]);
  await pause(minutes * 60_000);
  if ((await attempt(other, "agent put bench 1")).code === 0)
    throw new Error("the cluster still has a majority");
  for (const host of cluster.servers) await host.must("nft delete table inet bench");
  await pause(45_000);
  await printOutcome(`${minutes} minutes without a majority`, cluster, await client.stop(), other);
}

/** The load of `npm run bench -- availability saturation`. */
export async function saturation(minutes: number): Promise<void> {
  await using cluster = await start();
  const { other } = await cluster.paired();
  const client = cluster.post(other, 1);
  const write = (file: string) =>
    `dd if=/dev/zero of=${diskPath}/${file} bs=1M count=256 conv=fsync status=none`;
  const script = `${[...cpus().map(() => ":"), write("load1"), write("load2")].map((command) => `while :; do ${command}; done &`).join(" ")} wait`;
  for (const host of cluster.servers)
    await host.must(["systemd-run", "--collect", "--unit=load", "sh", "-c", script]);
  await pause(minutes * 60_000);
  const [load] = loadavg();
  for (const host of cluster.servers) await host.must("systemctl stop load");
  await printOutcome(`${minutes} minutes at load ${load.toFixed(0)}`, cluster, await client.stop(), other);
}

async function printOutcome(title: string, cluster, posts: readonly Post[], via: Host): Promise<void> {
  const [{ standby }] = JSON.parse(await run(via, "agent volume list -o json"));
  const { p50Ms, p999Ms } = percentiles(posts.map(({ ms }) => ms));
  console.log(
    `${title}: ${posts.filter((post) => !isAnswered(post)).length} of ${posts.length} POSTs failed, ${(await cluster.lostOf(posts, via)).length} lost, ${standby.lastFailover ? "a" : "no"} failover; median ${p50Ms.toFixed(0)} ms, longest ${p999Ms.toFixed(0)} ms`,
  );
}
