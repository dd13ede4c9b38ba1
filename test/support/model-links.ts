/** The links between simulated hosts, as the real checks of src/apps/monitoring/health see them. Host N has 10.0.0.N and 10.5.N.0/24. */
import { overlayOf } from "../../src/apps/monitoring/health/host/overlay.ts";
import { sleep } from "../../src/base/sleep.ts";

export const linkKinds = ["down", "blocked", "mtu", "loss"];

/** The probes that each firewall drops on their way into the host, from the overlay. */
const firewalls = {
  "no-pings": ["ping"],
  "documented-firewall": ["ping", 2379],
  "closed-input": ["ping", 53, 2379],
};

/**
 * `faultOf(peer)` is undefined, or one of `linkKinds`, `light-loss`, `heavy-loss`, `few-pings` and `firewalls`. A plus sign joins several.
 */
export function modelOverlay({ self, count, faultOf, clock, random }) {
  const passes = (address, bytes, kind) => {
    const [, network, subnet, host] = address.split(".").map(Number);
    const isOverlay = network === 5;
    return (faultOf(isOverlay ? subnet : host) ?? "").split("+").every((fault) => {
      if (fault === "loss") return random.chance(0.7 ** 2);
      if (fault === "heavy-loss") return random.chance(0.35 ** 2);
      if (fault === "light-loss") return random.chance(0.97);
      if (fault === "few-pings") return kind !== "ping" || random.chance(0.5);
      if (fault in firewalls) return isOverlay ? !firewalls[fault].includes(kind) : kind !== "ping";
      return !{ down: true, blocked: isOverlay, mtu: bytes > 1000 }[fault];
    });
  };
  const send = async (address, bytes, kind, ms) =>
    passes(address, bytes, kind) ? { type: "answered" } : sleep(clock, ms).then(() => ({ type: "silent" }));
  const probes = {
    echo: (address, bytes, ms) => send(address, bytes, "ping", ms),
    echoBehind: (_router, address, bytes, ms) => send(address, bytes, "forwarded", ms),
    synByHand: (address, port, bytes, ms) => send(address, bytes, port, ms),
    connect: async (address, port) => (passes(address, 60, port) ? "closed" : "silent"),
  };
  const peers = Array.from({ length: count }, (_, index) => index + 1)
    .filter((number) => number !== self)
    .map((number) => ({ publicIp: `10.0.0.${number}`, subnet: `10.5.${number}.0/24` }));
  return overlayOf(
    { publicIp: `10.0.0.${self}`, mtu: 1450, device: "flannel.1", backend: "vxlan", peers },
    probes,
  );
}
