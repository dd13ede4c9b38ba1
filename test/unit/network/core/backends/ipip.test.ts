import { test } from "tap";
import { backendOf } from "../../../../../src/network/core/backends/table.ts";
import { backendConfig, desiredOf, dualStack, lease, self } from "./host.ts";

const leases = [
  lease("10.5.2.0/24", "192.168.0.2", undefined, "ipip"),
  lease("10.5.3.0/24", "192.168.1.3", undefined, "ipip"),
];

test("one device, and the peer's address as the gateway", async (t) => {
  const config = backendConfig({ Type: "ipip" });
  const device = "flannel.ipip";
  const route = { device, onlink: true, kind: "unicast" };
  t.match(desiredOf(config, leases), {
    devices: [{ kind: "ipip", name: device, mtu: 1480, local: "192.168.0.1", remote: "0.0.0.0" }],
    external: null,
    addresses: [{ device, prefix: "10.5.1.0/32" }],
    routes: [
      { ...route, destination: "10.5.2.0/24", gateway: "192.168.0.2" },
      { ...route, destination: "10.5.3.0/24", gateway: "192.168.1.3" },
    ],
  });
  const backend = backendOf(config);
  t.equal(backend.mtu(config, self), 1480);
  t.match(backend.refusal?.(config, dualStack(self)), /only IPv4/);
});

test("DirectRouting", async (t) => {
  const { external, routes } = desiredOf(backendConfig({ Type: "ipip", DirectRouting: true }), leases);
  t.equal(external, "eth0");
  t.match(routes, [
    { device: "eth0", gateway: "192.168.0.2", onlink: false },
    { device: "flannel.ipip", gateway: "192.168.1.3", onlink: true },
  ]);
});

test("alloc: a lease and nothing else", async (t) => {
  const config = backendConfig({ Type: "alloc" });
  const backend = backendOf(config);
  t.match(desiredOf(config, leases), { devices: [], routes: [], addresses: [], external: null });
  t.equal(backend.mtu(config, self), 1500);
  t.same(backend.attributes(config, self), { type: "", data: { ipv4: undefined, ipv6: undefined } });
});
