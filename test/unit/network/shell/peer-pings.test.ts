/** Metrics of the overlay in a large cluster: pings in rounds, few at once, and few hosts by name. */
import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { SystemRandom, systemClock } from "../../../../src/host/clock.ts";
import { MetricRegistry } from "../../../../src/host/metrics/metric-registry.ts";
import { namedPeersMax, networkMetrics } from "../../../../src/network/api/network-metrics.ts";
import { ProbeError } from "../../../../src/network/host/probe/errors.ts";
import type { Probes } from "../../../../src/network/host/probe/probes.ts";
import { PeerPings } from "../../../../src/network/shell/check/peer-pings.ts";
import type { NetworkModule, NetworkStatus } from "../../../../src/network/shell/module.ts";
import { absentNetwork } from "../../../../src/network/shell/open.ts";
import { until } from "../../../support/until.ts";

/** Peers 10.5.0.0/24, 10.5.1.0/24 ...; every fiftieth drops pings, and every hundredth TCP too. */
function setUp(count: number, mayProbe = true) {
  const peers = Array.from({ length: count }, (_, at) => ({
    subnet: `10.${5 + (at >> 8)}.${at & 255}.0/24`,
    publicIp: `192.168.${at >> 8}.${at & 255}`,
    ipv6: null,
    mac: null,
  }));
  const status = { ...absentNetwork(null).status(), subnet: "10.4.0.0/24", device: "flannel.1", peers };
  const network: NetworkModule = { ...absentNetwork(null), status: () => status as NetworkStatus };
  const seen = { atOnce: 0, most: 0, rounds: 0, open: 0 };
  const probes: Partial<Probes> = {
    async echo(address) {
      seen.most = Math.max(seen.most, ++seen.atOnce);
      await new Promise(setImmediate);
      seen.atOnce--;
      const at = peers.findIndex(({ subnet }) => subnet === `${address}/24`);
      return at % 50 === 0 ? { type: "silent" } : { type: "answered", ms: 0.5 };
    },
    async synByHand(address) {
      const at = peers.findIndex(({ subnet }) => subnet === `${address}/24`);
      return at % 100 === 0 ? { type: "silent" } : { type: "answered", ms: 0.5 };
    },
    close: () => void seen.open--,
  };
  const registry = new MetricRegistry();
  const openProbes = async () => {
    if (!mayProbe) throw new ProbeError("no", { code: "probe.unavailable", errno: 1 });
    seen.rounds++;
    seen.open++;
    return probes as Probes;
  };
  let pings: PeerPings | null = null;
  const roundTrips = networkMetrics(registry, () => pings);
  const modules = { clock: systemClock, random: new SystemRandom(), logger: silent, openProbes, roundTrips };
  pings = new PeerPings({ ...modules, network: () => network });
  return { pings, registry, seen };
}

test("a thousand peers", async (t) => {
  const { pings, registry, seen } = setUp(1000);
  const first = await registry.renderInSlices(systemClock);
  t.match(first, /^argosy_network_up 1$/m);
  t.notMatch(
    first,
    "argosy_network_peers{",
    "nothing is known before the first round, and nobody waits for it",
  );
  await until("the round is over", () => pings.pulses().length === 1000);
  const text = await registry.renderInSlices(systemClock);
  t.match(text, /^argosy_network_peers\{answers="yes"\} 990\nargosy_network_peers\{answers="no"\} 10$/m);
  const named = [...text.matchAll(/^argosy_network_peer_up\{subnet="([^"]+)",public_ip="[^"]+"\} ([01])$/gm)];
  t.equal(named.length, namedPeersMax);
  t.equal(named.filter(([, , up]) => up === "0").length, 10, "all that are silent are named");
  t.match(text, /^argosy_network_peer_round_trip_seconds_count 990$/m);
  t.ok(seen.most <= 50, `${seen.most} at once`);
  t.match(seen, { rounds: 1, open: 0 }, "asked again soon: no other round");
});

test("without peers, without a network, and without the right to ping", async (t) => {
  const text = async (world: ReturnType<typeof setUp>) => {
    world.pings.refresh();
    await new Promise(setImmediate);
    return world.registry.renderInSlices(systemClock);
  };
  t.notMatch(await text(setUp(0)), "argosy_network_peers");
  t.match(await text(setUp(3, false)), /^argosy_network_up 1$/m);
  const registry = new MetricRegistry();
  networkMetrics(registry, () => null);
  t.notMatch(await registry.renderInSlices(systemClock), "argosy_network_up");
});
