/** What an outside client sees of power losses and maintenance. Needs keepalived. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";
import { commandsOf, type FailoverCluster, longestPause } from "../lab/failover-cluster.ts";
import { type Host, until } from "../lab/hosts.ts";
import { writeNextRelease } from "../support/next-release.ts";

const say = (what: string, ms: number): void =>
  console.log(`  ${what.padEnd(48)}${(ms / 1000).toFixed(1)} s`);

/** Prints the time of each connection that the proxy accepts on an address. */
const probe = `setInterval(() => {
  const socket = net.connect({ host: process.argv[1], port: 443, timeout: 500 }, () => {
    console.log(String(Date.now()));
    socket.destroy();
  });
  socket.on("timeout", () => socket.destroy()).on("error", () => {});
}, 100)`;

function addressesOf({ address }: FailoverCluster): { Argosy: string; keepalived: string } {
  return { Argosy: address, keepalived: address.replace(/\d+$/, "101") };
}

export async function measurePowerLoss(cluster: FailoverCluster, runs: number): Promise<void> {
  const { client, servers } = cluster;
  for (const address of Object.values(addressesOf(cluster)))
    client.spawn([process.execPath, "-e", probe, address], join(client.disk, address));

  for (let run = 1; run <= runs; run++) {
    console.log(`Power loss ${run} of the host that is leader, holder and primary`);
    await losePrimary(cluster, await cluster.concentrate());
  }

  console.log("Longest pause of writes");
  const primary = await cluster.primary();
  await measure("a standby's host loses power", async () => {
    const host = servers.findLast((each) => each !== primary)!;
    await host.cutPower();
    await cluster.writes();
    await host.boot();
  });
  const { name } = await cluster.concentrate();
  await measure("drain of the leader, holder and primary", () =>
    cluster.shell(commandsOf("Maintain a host").replaceAll("h2", name)),
  );
  await measure("change of the configuration", () => cluster.shell(commandsOf("Change the configuration")));
  writeNextRelease(`${cluster.server.root}/root/next`);
  await measure("agent upgrade", () => cluster.shell("agent upgrade next"));
  await cluster.checkRows();
  console.log(`\nAll ${cluster.acknowledged().length} acknowledged rows are stored.`);

  async function measure(what: string, event: () => Promise<unknown>): Promise<void> {
    const since = Date.now();
    await event();
    await cluster.recovered();
    say(what, cluster.writePause(since).ms);
  }
}

async function losePrimary(cluster: FailoverCluster, host: Host): Promise<void> {
  const { client, servers } = cluster;
  await startKeepalived(cluster, host);
  // The loss must not keep step with heartbeats and advertisements.
  await pause(1000 + Math.random() * 2000);
  const since = Date.now();
  await host.cutPower();
  await cluster.writes();
  for (const [owner, address] of Object.entries(addressesOf(cluster))) {
    const times = readFileSync(join(client.disk, address), "utf8").split("\n").map(Number);
    say(`${owner}'s address answers`, longestPause(times, since).endedAt - since);
  }
  const { endedAt } = cluster.writePause(since);
  const promotion = await (await cluster.primary()).must(
    "journalctl -o short-unix | grep 'received promote request' | tail -1",
  );
  say("writes resume", endedAt - since);
  say("  of that, after Patroni's promotion", endedAt - Number.parseFloat(promotion) * 1000);
  for (const other of servers) if (other.on) await other.must("systemctl stop vrrp");
  await host.boot();
  await cluster.recovered();
}

/** With its default timings, and the default priority on the other hosts. */
async function startKeepalived(cluster: FailoverCluster, master: Host): Promise<void> {
  const addresses = addressesOf(cluster);
  for (const host of cluster.servers) {
    host.write(
      "/etc/keepalived/keepalived.conf",
      `vrrp_instance lab {
  interface eth0
  virtual_router_id 1
  priority ${host === master ? 150 : 100}
  virtual_ipaddress {
    ${addresses.keepalived}
  }
}
`,
    );
    await host.must("systemd-run --collect --unit vrrp keepalived --dont-fork");
  }
  await until(
    `${master.name} is the master`,
    async () => (await cluster.holder(addresses.keepalived)) === master,
  );
}
