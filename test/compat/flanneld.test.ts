/**
 * One network of our agents and of real flannelds, whose requests are replayed against a real server of ours: whatever
 * generation, each side sees the other's leases come, change and go (flannel.md 2 and 8). No kernel: that is test/lab.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Test, test } from "tap";
import { silent } from "../../src/base/ports.ts";
import { SystemRandom, systemClock } from "../../src/host/clock.ts";
import { overlaps } from "../../src/network/core/ipv4.ts";
import { parseLeaseName, parseLeaseValue } from "../../src/network/core/lease.ts";
import type { NetworkModule } from "../../src/network/shell/module.ts";
import { startNetwork } from "../../src/network/shell/network.ts";
import type { KvClient } from "../../src/store/state/kv.ts";
import { startCluster } from "../support/agents.ts";
import { until } from "../support/until.ts";
import { memoryKernel } from "../unit/network/shell/memory-kernel.ts";
import { type Flanneld, type LeaseNews, NewFlanneld, OldFlanneld } from "./flanneld.ts";

const vxlan = (last: number): string =>
  `{"PublicIP":"192.168.77.${last}","PublicIPv6":null,"BackendType":"vxlan","BackendData":{"VNI":1,"VtepMAC":"b6:d1:e9:35:de:${last}"}}`;

const directory = mkdtempSync(join(tmpdir(), "argosy-flanneld-"));
const cluster = await startCluster(1);
const { endpoint, agent } = cluster.agents[0]!;
const { kv } = agent;
const put = (path: string, value: string): ReturnType<KvClient["put"]> =>
  kv.put({ key: Buffer.from(`/coreos.com/network/${path}`), value: Buffer.from(value) });
const config = '{"Network":"10.5.0.0/18","Backend":{"Type":"vxlan"}}';
await put("config", config);

/** An agent of ours on host 192.168.78.`last`. */
function ours(last: number): NetworkModule {
  return startNetwork(
    { machineId: `machine-${last}`, subnetFile: join(directory, `${last}.env`) },
    {
      kv,
      kernel: memoryKernel(`192.168.78.${last}`),
      clock: systemClock,
      random: new SystemRandom(),
      logger: silent,
    },
  );
}

const nameOf = (network: NetworkModule): string | undefined => network.status().subnet?.replace("/", "-");

/** The next news of that lease; what is said of others is let pass. */
function heard(next: () => Promise<LeaseNews>, name: string): Promise<LeaseNews> {
  return until(`the lease ${name} changes`, () => next().then((news) => news.name === name && news));
}

async function story(t: Test, flanneld: Flanneld, last: number): Promise<void> {
  t.equal(await flanneld.config(), config);
  const next = flanneld.watch((await flanneld.list()).at);
  const network = ours(last);
  t.teardown(() => network.close());
  const own = await until("we have a lease", () => nameOf(network));
  const written = await heard(next, own);
  t.match(parseLeaseValue(written.value!), { backendType: "vxlan" }, "it sees ours come");
  t.equal((await flanneld.list()).leases.get(own), written.value);
  t.notOk(await flanneld.create(own, vxlan(last)), "and does not take it");

  // Our own subnets, of this story and the one before, are drawn at random.
  const { leases } = await flanneld.list();
  const name = ["10.5.60.0-24", "10.5.59.0-24", "10.5.58.0-24"].find((each) => !leases.has(each))!;
  const isPeer = (): boolean => network.status().peers.some((peer) => peer.subnet === name.replace("-", "/"));
  t.ok(await flanneld.create(name, vxlan(last)));
  await until("we see its lease come", isPeer);
  await flanneld.renew(name, vxlan(last + 1));
  await until("we see it change", () =>
    network.status().peers.some((peer) => peer.publicIp === `192.168.77.${last + 1}`),
  );
  await flanneld.remove(name);
  await until("we see it go", () => !isPeer());
  t.ok(await flanneld.create(name, vxlan(last), 1));
  await until("we see it come again", isPeer);
  await until("we see it expire", () => !isPeer());

  await flanneld.remove(own);
  t.same(await heard(next, own), { name: own, value: null });
  t.same(await heard(next, own), written, "ours is back in place, and says the same");
}

test("flanneld up to 0.17", async (t) => {
  const flanneld = new OldFlanneld(endpoint);
  t.teardown(() => flanneld.close());
  await story(t, flanneld, 20);
});

test("flanneld from 0.18 on", async (t) => {
  const flanneld = new NewFlanneld(endpoint);
  t.teardown(() => flanneld.close());
  await story(t, flanneld, 30);
});

test("a reservation by the v2 API is taken, and v2 sees that it stays one", async (t) => {
  const url = `http://${endpoint}/v2/keys/coreos.com/network/subnets/10.5.61.0-24`;
  await fetch(url, { method: "PUT", body: new URLSearchParams({ value: '{"PublicIP":"192.168.78.40"}' }) });
  const network = ours(40);
  t.teardown(() => network.close());
  await until("we have it", () => nameOf(network) === "10.5.61.0-24");
  const { node } = (await (await fetch(url)).json()) as { node: { value: string; ttl?: number } };
  t.match(node.value, /"VtepMAC"/);
  t.equal(node.ttl, undefined);
});

test("fifty of us and both generations race for 63 subnets: nobody shares one", async (t) => {
  const flannelds = [new OldFlanneld(endpoint), new NewFlanneld(endpoint)];
  const hosts = Array.from({ length: 48 }, (_, at) => ours(at + 100));
  t.teardown(async () => {
    for (const flanneld of flannelds) flanneld.close();
    await Promise.all(hosts.map((host) => host.close()));
  });
  const taken = flannelds.map(async (flanneld, generation) => {
    for (let third = 1 + generation; third < 64; third++) {
      if (await flanneld.create(`10.5.${third}.0-24`, vxlan(50 + generation))) return;
    }
    throw new Error("no subnet left");
  });
  await Promise.all(taken);
  await until("all have a lease", () => hosts.every((host) => host.status().subnet !== null));
  const listings = await Promise.all(flannelds.map((flanneld) => flanneld.list()));
  t.same([...listings[0]!.leases].sort(), [...listings[1]!.leases].sort(), "both see the same leases");
  const subnets = [...listings[0]!.leases.keys()].map((name) => parseLeaseName(name)!.subnet);
  t.ok(subnets.length >= 50);
  t.notOk(subnets.some((left, i) => subnets.some((right, j) => i < j && overlaps(left, right))));
});

test("the end", async () => {
  await cluster.close();
  rmSync(directory, { recursive: true });
});
