/**
 * The udp backend beside vxlan, between the same two hosts, by turns. The switch segments all packets and the hosts merge them
 * again with GRO, as on a real wire. Over plain veth, 64 KiB packets would pass whole and flatter every result.
 */
import { setTimeout } from "node:timers/promises";
import { until } from "../../lab/hosts.ts";
import type { Subnet } from "../../lab/overlay.ts";
import { median, NetworkLab } from "./lab.ts";
import { sample } from "./throughput.ts";

const idleSeconds = 5;
/** With the IP and UDP headers, 64 bytes. */
const smallPayloadBytes = 36;

/** Nanoseconds that the tunnel's thread has run. */
async function threadTime({ host }: Subnet): Promise<number> {
  const stat = await host.must(`
    cat $(dirname $(grep -l udp-tunnel /proc/$(systemctl show --property MainPID --value argosy)/task/*/comm))/schedstat`);
  return Number(stat.split(" ")[0]);
}

/** Packets per second that reach the receiving program. */
async function smallPackets({ host }: Subnet, address: string): Promise<number> {
  const { bytes, seconds } = await until("iperf3's server is free", async () => {
    const { stdout } = await host.exec(
      `iperf3 --json --udp --bitrate 0 --length ${smallPayloadBytes} --time 2 --client ${address}`,
    );
    return JSON.parse(stdout).end.sum_received;
  });
  return bytes / smallPayloadBytes / seconds;
}

/** A vxlan device with the agent's settings. Returns the address of `to` on it. */
async function addVxlan(from: Subnet, to: Subnet): Promise<string> {
  for (const [number, self, other] of [
    [1, from, to],
    [2, to, from],
  ] as const) {
    await self.host.must(`set -e
      ip link add peer mtu 1450 type vxlan id 99 dev eth0 local ${self.host.ip} remote ${other.host.ip} dstport 8472 nolearning
      ip addr add 10.9.0.${number}/24 dev peer
      ip link set peer up`);
  }
  return "10.9.0.2";
}

export async function udp(runs: number): Promise<string[][]> {
  await using hosts = await NetworkLab.up(2);
  const [from, to] = (await hosts.connect({ Type: "udp" })) as [Subnet, Subnet];
  await hosts.lab.segmentPackets();
  const vxlanAddress = await addVxlan(from, to);
  await to.host.must("iperf3 --server --daemon");
  const measure = async (address: string) => ({
    ...(await sample(from, address)),
    packets: await smallPackets(from, address),
  });
  const samples = { vxlan: [], batched: [], single: [] };
  for (let run = 0; run < runs; run++) {
    samples.vxlan.push(await measure(vxlanAddress));
    samples.batched.push(await measure(to.base));
  }
  await setTimeout(1000);
  const before = await threadTime(from);
  await setTimeout(idleSeconds * 1000);
  const idleUs = ((await threadTime(from)) - before) / 1000 / idleSeconds;

  for (const { host } of [from, to]) await hosts.cluster.configure(host, "--udp-offloads=none");
  await hosts.overlay.meet();
  for (let run = 0; run < Math.min(runs, 3); run++) samples.single.push(await measure(to.base));

  const middle = (name: string, figure: string) => median(samples[name].map((one) => one[figure]));
  const row = (title: string, name: string, idle = "") => [
    title,
    middle(name, "gigabits").toFixed(2),
    (middle(name, "gigabits") / middle("vxlan", "gigabits")).toFixed(2),
    middle(name, "packets").toFixed(0),
    (middle(name, "packets") / middle("vxlan", "packets")).toFixed(2),
    middle(name, "roundTripUs").toFixed(0),
    idle,
  ];
  return [
    [
      "Backend",
      "TCP, Gbit/s",
      "Ratio",
      "64-byte packets per second",
      "Ratio",
      "Round trip, µs",
      "Idle CPU, µs per second",
    ],
    row("vxlan", "vxlan"),
    row("udp", "batched", idleUs.toFixed(0)),
    row("udp with `--udp-offloads none`", "single"),
  ];
}
