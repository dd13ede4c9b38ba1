import { test } from "tap";
import { backendOf } from "../../../../../src/network/core/backends/table.ts";
import { backendConfig, desiredOf, dualStack, lease, self } from "./host.ts";

test("one route into the device, which knows the peers", async (t) => {
  const config = backendConfig({ Type: "udp" });
  const device = "flannel0";
  const leases = [
    lease("10.5.2.0/24", "192.168.0.2", undefined, ""),
    // flannel's udp does not look at the type of a lease.
    lease("10.5.3.0/24", "192.168.1.3", undefined, "vxlan"),
    lease("10.9.3.0/24", "192.168.1.4", undefined, ""),
  ];
  const desired = desiredOf(config, leases);
  t.same(desired.devices, [
    { kind: "tun", name: device, mac: null, mtu: 1472, local: "192.168.0.1", port: 8285 },
  ]);
  t.same(desired.addresses, [{ device, prefix: "10.5.1.0/32" }]);
  t.same(desired.routes, [
    { device, destination: "10.5.0.0/16", gateway: null, onlink: false, kind: "unicast" },
  ]);
  t.same(desired.tunnelPeers, [
    { device, subnet: "10.5.2.0/24", address: "192.168.0.2" },
    { device, subnet: "10.5.3.0/24", address: "192.168.1.3" },
  ]);
});

test("its options, and what it is not for", async (t) => {
  const config = backendConfig({ Type: "UDP", Port: 9000 });
  const backend = backendOf(config);
  t.match(desiredOf(config, []).devices, [{ port: 9000 }]);
  t.equal(backend.mtu(config, self), 1472);
  t.equal(backend.refusal?.(config, self), null);
  t.match(backend.refusal?.(config, dualStack(self)), /only IPv4/);
  t.same(backend.attributes(config, self), { type: "", data: { ipv4: undefined, ipv6: undefined } });
});
