import { test } from "tap";
import { peersOf } from "../../../../../src/network/core/backends/peers.ts";
import { backendOf } from "../../../../../src/network/core/backends/table.ts";
import { stableMac } from "../../../../../src/network/core/mac.ts";
import { backendConfig, desiredOf, dualStack, lease, self, withIpv6 } from "./host.ts";

const config = backendConfig({ Type: "vxlan" });
const ownMac = stableMac("machine/vxlan/1");
const data = { VNI: 1, VtepMAC: "02:00:00:00:00:02" };

test("what is desired for a peer", async (t) => {
  const leases = [lease("10.5.1.0/24", "192.168.0.1", data), lease("10.5.2.0/24", "192.168.0.2", data)];
  const device = "flannel.1";
  t.same(desiredOf(config, leases), {
    devices: [
      {
        kind: "vxlan",
        name: device,
        mac: ownMac,
        mtu: 1450,
        vni: 1,
        parent: 2,
        local: "192.168.0.1",
        port: null,
        learning: false,
        gbp: false,
      },
    ],
    networks: ["10.5.0.0/16"],
    external: null,
    problems: [],
    addresses: [{ device, prefix: "10.5.1.0/32" }],
    neighbours: [{ device, address: "10.5.2.0", mac: "02:00:00:00:00:02" }],
    forwarding: [{ device, mac: "02:00:00:00:00:02", destination: "192.168.0.2" }],
    routes: [{ device, destination: "10.5.2.0/24", gateway: "10.5.2.0", onlink: true, kind: "unicast" }],
    tunnelPeers: [],
    wireguardPeers: [],
    hooks: [],
  });
  t.same(backendOf(config).attributes(config, self), {
    type: "vxlan",
    data: { ipv4: { VNI: 1, VtepMAC: ownMac }, ipv6: undefined },
  });
});

test("the MTU", async (t) => {
  const rows: Array<[external: number, underlay: number, expected: number]> = [
    [1500, 0, 1450],
    [1400, 0, 1350],
    [9000, 1500, 1450],
    [1500, 9000, 1450],
  ];
  for (const [mtu, underlay, expected] of rows) {
    const external = { ...self.external, mtu };
    const state = desiredOf(backendConfig({ Type: "vxlan", MTU: underlay }), [], { ...self, external });
    t.equal(state.devices[0]!.mtu, expected);
  }
});

test("who is a peer", async (t) => {
  const rows: Array<[what: string, entry: ReturnType<typeof lease>, expected: boolean]> = [
    ["another host", lease("10.5.2.0/24", "192.168.0.2", data), true],
    ["an old flannel, without VNI", lease("10.5.2.0/24", "192.168.0.2", { VtepMAC: data.VtepMAC }), true],
    ["upper case", lease("10.5.2.0/24", "192.168.0.2", { vtepmac: "AA:BB:CC:DD:EE:FF" }), true],
    ["a subnet of another length", lease("10.5.2.0/26", "192.168.0.2", data), true],
    ["ourselves", lease("10.5.1.0/24", "192.168.0.1", data), false],
    ["a part of our own subnet", lease("10.5.1.128/25", "192.168.0.2", data), false],
    ["another network: it could take any traffic", lease("8.8.8.0/24", "192.168.0.2", data), false],
    ["everything", lease("0.0.0.0/0", "192.168.0.2", data), false],
    ["host bits", lease("10.5.2.1/24", "192.168.0.2", data), false],
    ["no MAC", lease("10.5.2.0/24", "192.168.0.2", {}), false],
    ["a broken MAC", lease("10.5.2.0/24", "192.168.0.2", { VtepMAC: "02:00:00" }), false],
    ["data of another shape", lease("10.5.2.0/24", "192.168.0.2", []), false],
    ["another backend", lease("10.5.2.0/24", "192.168.0.2", data, ""), false],
  ];
  for (const [what, entry, expected] of rows)
    t.equal(desiredOf(config, [entry]).routes.length, expected ? 1 : 0, what);
  const udp = lease("10.5.2.0/24", "192.168.0.2", undefined, "");
  t.equal(peersOf(self, [udp], "ipv4", null).length, 1, "any backend, where none is named");
  t.equal(peersOf(self, [udp], "ipv6", null).length, 0, "a family that is off");
});

test("two peers that claim one MAC: the first keeps it", async (t) => {
  const leases = [lease("10.5.2.0/24", "192.168.0.2", data), lease("10.5.3.0/24", "192.168.0.3", data)];
  const { forwarding, neighbours } = desiredOf(config, leases);
  t.same(forwarding, [{ device: "flannel.1", mac: data.VtepMAC, destination: "192.168.0.2" }]);
  t.equal(neighbours.length, 2);
});

test("a MAC of no single device is none", (t) => {
  for (const VtepMAC of ["00:00:00:00:00:00", "ff:ff:ff:ff:ff:ff", "01:00:5e:00:00:01"])
    t.same(desiredOf(config, [lease("10.5.2.0/24", "192.168.0.2", { VtepMAC })]).forwarding, [], VtepMAC);
  t.end();
});

test("dual stack: a device a family, and the lower MTU", async (t) => {
  const host = dualStack(self);
  const six = { VNI: 1, VtepMAC: "02:00:00:00:00:06" };
  const peer = withIpv6(lease("10.5.2.0/24", "192.168.0.2", data), "fc00:5:0:2::/64", "fc00:77::2", six);
  const state = desiredOf(config, [peer], host);
  const device = "flannel-v6.1";
  t.match(state.devices, [
    { name: "flannel.1", mtu: 1450, local: "192.168.0.1" },
    { name: device, mtu: 1430, local: "fc00:77::1" },
  ]);
  t.not(state.devices[0]!.mac, state.devices[1]!.mac);
  const ofDevice = <Entry extends { device: string | null }>(entries: readonly Entry[]): Entry[] =>
    entries.filter((entry) => entry.device === device);
  t.same(ofDevice(state.addresses), [{ device, prefix: "fc00:5:0:1::/128" }]);
  t.same(ofDevice(state.neighbours), [{ device, address: "fc00:5:0:2::", mac: six.VtepMAC }]);
  t.same(ofDevice(state.forwarding), [{ device, mac: six.VtepMAC, destination: "fc00:77::2" }]);
  t.same(ofDevice(state.routes), [
    { device, destination: "fc00:5:0:2::/64", gateway: "fc00:5:0:2::", onlink: true, kind: "unicast" },
  ]);
  t.equal(state.routes.length, 2);
  const backend = backendOf(config);
  t.equal(backend.mtu(config, host), 1430);
  t.match(backend.attributes(config, host).data.ipv6, { VNI: 1, VtepMAC: state.devices[1]!.mac });
  t.equal(backend.refusal?.(config, host), null);
  t.match(backend.refusal?.(config, { ...host, external: self.external }), /eth0 has no IPv6 address/);
});

test("a VNI that makes no name for a device is refused", (t) => {
  const refusal = (vni: number, host = self): string | null | undefined => {
    const config = backendConfig({ Type: "vxlan", VNI: vni });
    return backendOf(config).refusal?.(config, host);
  };
  t.equal(refusal(9_999_999), null);
  t.match(
    refusal(10_000_000),
    /VNI 10000000 is too large: .* flannel\.10000000 would be too long; use a VNI of at most 9999999$/,
  );
  t.equal(refusal(9999, dualStack(self)), null);
  t.match(
    refusal(10_000, dualStack(self)),
    /flannel-v6\.10000 would be too long; use a VNI of at most 9999$/,
  );
  t.end();
});

test("DirectRouting: a plain route to peers on our own link, the tunnel to the others", async (t) => {
  const direct = backendConfig({ Type: "vxlan", DirectRouting: true });
  const far = { VNI: 1, VtepMAC: "02:00:00:00:00:03" };
  const leases = [lease("10.5.2.0/24", "192.168.0.2", data), lease("10.5.3.0/24", "192.168.1.3", far)];
  const state = desiredOf(direct, leases);
  t.equal(state.external, "eth0");
  t.same(state.routes, [
    { device: "eth0", destination: "10.5.2.0/24", gateway: "192.168.0.2", onlink: false, kind: "unicast" },
    { device: "flannel.1", destination: "10.5.3.0/24", gateway: "10.5.3.0", onlink: true, kind: "unicast" },
  ]);
  t.same(
    state.neighbours.map((entry) => entry.address),
    ["10.5.3.0"],
  );
  t.equal(state.forwarding.length, 1);
});
