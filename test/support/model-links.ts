/** The links between simulated hosts, as the real checks of src/apps/health see them. Host N has 10.0.0.N and 10.5.N.0/24. */
import { overlayOf } from "../../src/apps/health/host/overlay.ts";
import { sleep } from "../../src/base/sleep.ts";

export const linkKinds = ["down", "blocked", "mtu", "loss"];

/** `faultOf(peer)` is one of `linkKinds`, `light-loss`, `heavy-loss`, `no-pings`, `few-pings`, or undefined. */
export function modelOverlay({ self, count, faultOf, clock, random }) {
  const passes = (address, bytes, isPing) => {
    const [, network, subnet, host] = address.split(".").map(Number);
    const isOverlay = network === 5;
    const fault = faultOf(isOverlay ? subnet : host);
    if (fault === "loss") return random.chance(0.7 ** 2);
    if (fault === "heavy-loss") return random.chance(0.35 ** 2);
    if (fault === "light-loss") return random.chance(0.97);
    if (fault === "few-pings") return !isPing || random.chance(0.5);
    return !{ down: true, blocked: isOverlay, mtu: bytes > 1000, "no-pings": isPing }[fault];
  };
  const probes = {
    echo: async (address, bytes, ms) =>
      passes(address, bytes, true) ? { type: "answered" } : sleep(clock, ms).then(() => ({ type: "silent" })),
    connect: async (address) => (passes(address, 60, false) ? "closed" : "silent"),
  };
  const peers = Array.from({ length: count }, (_, index) => index + 1)
    .filter((number) => number !== self)
    .map((number) => ({ publicIp: `10.0.0.${number}`, subnet: `10.5.${number}.0/24` }));
  return overlayOf(
    { publicIp: `10.0.0.${self}`, mtu: 1450, device: "flannel.1", backend: "vxlan", peers },
    probes,
  );
}
