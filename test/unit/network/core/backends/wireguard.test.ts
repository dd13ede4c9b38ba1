import { test } from "tap";
import { backendOf } from "../../../../../src/network/core/backends/table.ts";
import { describeChange } from "../../../../../src/network/core/describe.ts";
import { diff } from "../../../../support/kernel-diff.ts";
import { emptyState } from "../../shell/memory-kernel.ts";
import { backendConfig, desiredOf, dualStack, lease, self, withIpv6 } from "./host.ts";

const key = (byte: number): string => Buffer.alloc(32, byte).toString("base64");
const host = { ...self, prepared: key(1) };
const peer = lease("10.5.2.0/24", "192.168.0.2", { PublicKey: key(2), Port: 4000 }, "wireguard");
const peer6 = withIpv6(peer, "fc00:5:0:2::/64", "fc00:77::2", { PublicKey: key(2), Port: 4001 });

test("a device that knows its peers, and a route to it for all", async (t) => {
  const config = backendConfig({ Type: "wireguard" });
  const device = "flannel-wg";
  const state = desiredOf(config, [peer], host);
  t.match(state, {
    devices: [{ kind: "wireguard", name: device, mtu: 1420, publicKey: key(1), port: 51820 }],
    addresses: [{ device, prefix: "10.5.1.0/32" }],
    routes: [{ device, destination: "10.5.0.0/16", gateway: null, onlink: false }],
    neighbours: [],
  });
  const common = { device, publicKey: key(2), presharedKey: null, keepalive: 0 };
  t.same(state.wireguardPeers, [{ ...common, address: "192.168.0.2", port: 4000, subnets: ["10.5.2.0/24"] }]);
  t.same(backendOf(config).attributes(config, host), {
    type: "wireguard",
    data: { ipv4: { PublicKey: key(1), Port: 51820 }, ipv6: undefined },
  });
  const old = lease("10.5.3.0/24", "192.168.0.3", { PublicKey: key(3) }, "wireguard");
  t.equal(desiredOf(config, [old], host).wireguardPeers[0]?.port, 51820, "an old flannel has our port");
  const broken = lease("10.5.3.0/24", "192.168.0.3", { PublicKey: "x" }, "wireguard");
  t.equal(desiredOf(config, [broken], host).wireguardPeers.length, 0);
});

test("modes of a dual-stack network", async (t) => {
  const both = dualStack(host);
  const rows: Array<[mode: string, devices: string[], peers: string[]]> = [
    ["separate", ["flannel-wg", "flannel-wg-v6"], ["192.168.0.2 10.5.2.0/24", "fc00:77::2 fc00:5:0:2::/64"]],
    ["ipv4", ["flannel-wg"], ["192.168.0.2 10.5.2.0/24 fc00:5:0:2::/64"]],
    ["ipv6", ["flannel-wg"], ["fc00:77::2 10.5.2.0/24 fc00:5:0:2::/64"]],
    ["auto", ["flannel-wg"], ["192.168.0.2 10.5.2.0/24 fc00:5:0:2::/64"]],
  ];
  for (const [mode, devices, peers] of rows) {
    const state = desiredOf(backendConfig({ Type: "wireguard", Mode: mode }), [peer6], both);
    t.same(
      state.devices.map(({ name }) => name),
      devices,
      mode,
    );
    t.same(
      state.wireguardPeers.map(({ address, subnets }) => [address, ...subnets].join(" ")),
      peers,
      mode,
    );
    t.equal(state.routes.length, 2);
  }
  const global = withIpv6(peer, "fc00:5:0:2::/64", "2001:db8::2", { PublicKey: key(2), Port: 4000 });
  const here = { ...both, publicIps: { ...both.publicIps, ipv6: "2001:db8::1" } };
  const [via] = desiredOf(backendConfig({ Type: "wireguard", Mode: "auto" }), [global], here).wireguardPeers;
  t.equal(via?.address, "2001:db8::2", "auto: private IPv4 at the peer, public IPv6 at both");
});

test("options, and secrets that are not told", async (t) => {
  const presharedKey = key(9);
  const config = backendConfig({ Type: "wireguard", PSK: presharedKey, PersistentKeepaliveInterval: 25 });
  const state = desiredOf(config, [peer], host);
  t.match(state.wireguardPeers, [{ presharedKey, keepalive: 25 }]);
  t.notMatch(diff(emptyState, state).map(describeChange).join("\n"), presharedKey);
  const secret = "not-a-key";
  t.throws(() => backendConfig({ Type: "wireguard", PSK: secret }), {
    message: /^Backend\.PSK: must be 32 bytes/,
  });
  t.throws(() => backendConfig({ Type: "wireguard", Mode: "both" }), { message: /^Backend\.Mode: / });
  t.throws(() => backendConfig({ Type: "wireguard", MTU: 1300 }), { message: /^Backend\.MTU: / });
});
