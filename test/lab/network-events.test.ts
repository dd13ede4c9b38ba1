/**
 * Both kinds of container on three hosts, by each backend and in each family that it carries, through a change of the backend, the loss of
 * the leader, the reboot of a host and the end of a subnet lease. After each, packets of the full size arrive.
 */

import tap, { type Test, test } from "tap";
import { Cluster, executable, skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { Overlay, type Subnet } from "./overlay.ts";
import { podmanSkipReason, preparePodman } from "./podman.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_800_000);

const reason = (await skipReason()) ?? podmanSkipReason();

interface Step {
  readonly backend: string;
  readonly mtu: number;
  readonly families: ReadonlyArray<4 | 6>;
}

/** udp comes first: it carries IPv4 only (flannel.md 1), and a running host does not give up IPv6. */
const backends: readonly Step[] = [
  { backend: "udp", mtu: 1472, families: [4] },
  { backend: "vxlan", mtu: 1430, families: [4, 6] },
  { backend: "host-gw", mtu: 1500, families: [4, 6] },
];

async function configure(host: Host, { backend, families }: Step): Promise<void> {
  const ipv6 = families.includes(6) ? { EnableIPv6: true, IPv6Network: "fc00:5::/48" } : {};
  const config = JSON.stringify({ Network: "10.5.0.0/16", ...ipv6, Backend: { Type: backend } });
  await host.must([executable, "net", "config", "set", config]);
}

/** What a day without renewal does to a subnet lease. */
async function endLease(asker: Host, { base }: Subnet): Promise<void> {
  const etcdctl = (line: string) =>
    asker.must(`ETCDCTL_API=3 etcdctl --endpoints http://${asker.ip}:2379 ${line}`);
  const stored = await etcdctl(`get -w json --prefix /coreos.com/network/subnets/${base}-24`);
  await etcdctl(`lease revoke ${BigInt(/"lease":(\d+)/.exec(stored)![1]!).toString(16)}`);
}

/** udp has no route for each peer; its tunnel refuses packets to a subnet without a lease (flannel.md 4.3). */
async function hasForgotten(host: Host, { base, inside, env }: Subnet, { backend }: Step): Promise<boolean> {
  if (backend === "udp")
    return /Network is unreachable/.test((await host.exec(`busybox nc -w 1 ${inside} 9`)).stderr);
  return (await host.must(`ip route show ${base}/24 && ip -6 route show ${env.FLANNEL_IPV6_SUBNET}`)) === "";
}

/** An answer is as long as its question, so one ping tries both directions. */
async function carryFullPackets(
  t: Test,
  overlays: readonly Overlay[],
  { mtu, families }: Step,
): Promise<void> {
  for (const overlay of overlays) {
    const pairs = overlay.pairs().filter(([from, to]) => from.host.name < to.host.name);
    for (const family of families) {
      const fates = await Promise.all(pairs.map(([from, to]) => overlay.carries(from, to, mtu, family)));
      t.same([...new Set(fates)], ["arrives"], `${overlay.kind}: ${mtu} bytes of IPv${family}`);
      t.equal(await overlay.carries(...pairs[0]!, mtu + 1, family), `longer than ${mtu}`, "and no more");
    }
  }
}

test("containers through what happens to a cluster", { skip: reason ?? false }, async (t) => {
  const lab = await Lab.up(3);
  t.teardown(() => lab.down());
  const cluster = new Cluster(lab);
  t.teardown(() => {
    if (!t.passing()) t.comment(cluster.logs());
  });
  await cluster.start();
  await Promise.all(lab.hosts.map((host) => preparePodman(cluster, host)));
  const pods = new Overlay(lab);
  const overlays = [pods, new Overlay(lab, "podman")];

  const steps = new Steps();
  let before: readonly Subnet[];
  let leader: Host;

  for (const step of backends) {
    steps.setup(`${step.backend}: running containers go on, new ones get its MTU`, async (t) => {
      await configure(lab.host(1), step);
      for (const overlay of overlays) {
        await overlay.subnets(step);
        if (step !== backends[0]) await overlay.meet();
        await overlay.attach();
      }
      await carryFullPackets(t, overlays, step);
      before = await pods.subnets();
      leader = await cluster.leader();
    });

    const powerLoss = steps.add(`${step.backend}: the leader loses power`, async (t) => {
      await leader.powerOff();
      await cluster.leader();
      for (const overlay of overlays) await overlay.subnets();
      await carryFullPackets(t, overlays, step);
    });

    steps.add(`${step.backend}: it boots again`, { needs: [powerLoss] }, async (t) => {
      await leader.boot();
      await cluster.startAgent(leader);
      for (const overlay of overlays) {
        await overlay.subnets(step);
        await overlay.attach(leader);
      }
      const after = await pods.subnets();
      t.same(
        after.map(({ env }) => env.FLANNEL_SUBNET),
        before.map(({ env }) => env.FLANNEL_SUBNET),
        "with the same subnet",
      );
      await carryFullPackets(t, overlays, step);
    });

    steps.add(`${step.backend}: its lease ends while its agent is away, and is taken again`, async (t) => {
      const subnet = before.find(({ host }) => host === leader)!;
      const others = lab.hosts.filter((host) => host !== leader);
      t.notOk(await hasForgotten(others[0]!, subnet, step), "the subnet is known at first");
      await leader.must("systemctl stop argosy");
      await endLease(others[0]!, subnet);
      for (const host of others)
        await until(`${host.name} has forgotten it`, () => hasForgotten(host, subnet, step));
      await cluster.startAgent(leader);
      await carryFullPackets(t, overlays, step);
    });
  }

  await steps.run(t);
});
