import { test } from "tap";
import { backendOf } from "../../../../../src/network/core/backends/table.ts";
import { backendConfig, desiredOf, lease, self } from "./host.ts";

const config = backendConfig({ Type: "host-gw" });

test("each peer on the link is a gateway; the others are named", async (t) => {
  const leases = [
    lease("10.5.2.0/24", "192.168.0.2", undefined, "host-gw"),
    lease("10.5.3.0/24", "192.168.1.3", undefined, "host-gw"),
    lease("10.5.4.0/24", "192.168.0.4", undefined, "vxlan"),
  ];
  const state = desiredOf(config, leases);
  t.match(state, { devices: [], external: "eth0", networks: ["10.5.0.0/16"] });
  t.same(state.routes, [
    { device: "eth0", destination: "10.5.2.0/24", gateway: "192.168.0.2", onlink: false, kind: "unicast" },
  ]);
  t.equal(state.problems.length, 1);
  t.match(state.problems[0], /^10\.5\.3\.0\/24 .* 192\.168\.1\.3 /);
});

test("what peers are told, and where it does not work", async (t) => {
  const backend = backendOf(config);
  t.equal(backend.mtu(config, self), 1500);
  t.same(backend.attributes(config, self), { type: "host-gw", data: { ipv4: undefined, ipv6: undefined } });
  t.equal(backend.refusal?.(config, self), null);
  const behindNat = { ...self, publicIps: { ipv4: "203.0.113.7", ipv6: null } };
  t.match(
    backend.refusal?.(config, behindNat),
    /\(203\.0\.113\.7\) to match the address of eth0 \(192\.168\.0\.1\); .*vxlan/,
  );
});
