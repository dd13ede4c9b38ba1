import { test } from "tap";
import type { PrefixText } from "../../../../../src/network/core/address.ts";
import type { ExternalChoice } from "../../../../../src/network/core/kernel-port.ts";
import { chooseExternal } from "../../../../../src/network/host/external.ts";
import type { LinkAddress } from "../../../../../src/network/host/netlink/address.ts";
import type { LinkRoute } from "../../../../../src/network/host/netlink/route.ts";

const link = (index: number, name: string, mtu = 1500) => ({
  index,
  name,
  up: true,
  mtu,
  mac: null,
  kind: "",
  data: null,
});
const address = (index: number, prefix: PrefixText, rest: Partial<LinkAddress> = {}): LinkAddress => ({
  index,
  prefix,
  scope: 0,
  permanent: true,
  secondary: false,
  deprecated: false,
  ...rest,
});
const route = (destination: string, device: number | null, rest: Partial<LinkRoute> = {}): LinkRoute => ({
  destination,
  gateway: "10.0.0.1",
  onlink: false,
  device,
  table: 254,
  protocol: 3,
  kind: "unicast",
  priority: 0,
  ...rest,
});

const view = {
  reaching: null,
  links: [link(1, "lo", 65536), link(2, "eth0"), link(3, "eth1", 9000), link(4, "bare"), link(5, "many")],
  addresses: [
    address(1, "127.0.0.1/8", { scope: 254 }),
    address(2, "10.0.0.5/24"),
    address(3, "10.1.0.5/24"),
    address(5, "169.254.7.7/16", { scope: 253 }),
    address(5, "10.2.0.1/24", { deprecated: true }),
    address(5, "10.2.0.2/24", { permanent: false }),
    address(5, "10.2.0.3/24", { secondary: true }),
    address(5, "10.2.0.4/24"),
  ],
  routes: [
    route("10.9.0.0/16", 3),
    route("0.0.0.0/0", 3, { table: 100 }),
    route("0.0.0.0/0", null),
    route("0.0.0.0/0", 3, { kind: "other" }),
    route("0.0.0.0/0", 2),
    route("0.0.0.0/0", 3, { priority: 100 }),
  ],
};

test("the external interface", async (t) => {
  const rows: Array<[string, ExternalChoice, string]> = [
    ["the first default route of the main table", {}, "eth0 10.0.0.5 1500"],
    ["by name", { ifaces: ["eth1"] }, "eth1 10.1.0.5 9000"],
    ["by address", { ifaces: ["10.1.0.5"] }, "eth1 10.1.0.5 9000"],
    ["by address, also a second one", { ifaces: ["10.2.0.3"] }, "many 10.2.0.3 1500"],
    ["by public address, if it is one of ours", { publicIp: "10.1.0.5" }, "eth1 10.1.0.5 9000"],
    ["public address behind a NAT", { publicIp: "203.0.113.7" }, "eth0 10.0.0.5 1500"],
    [
      "--iface goes before the public address",
      { ifaces: ["eth0"], publicIp: "10.1.0.5" },
      "eth0 10.0.0.5 1500",
    ],
    ["the best of many addresses", { ifaces: ["many"] }, "many 10.2.0.4 1500"],
    ["no such name", { ifaces: ["eth9"] }, "no interface matches name or address eth9 (--iface)"],
    ["the first that is there", { ifaces: ["eth9", "10.7.0.1", "eth1"] }, "eth1 10.1.0.5 9000"],
    ["by a pattern for addresses", { patterns: [/^10\.1\./] }, "eth1 10.1.0.5 9000"],
    ["which picks the address, too", { patterns: [/^10\.2\.0\.3$/] }, "many 10.2.0.3 1500"],
    ["by a pattern for names", { patterns: [/^wlan/, /th1$/] }, "eth1 10.1.0.5 9000"],
    ["names before patterns", { ifaces: ["eth0"], patterns: [/eth1/] }, "eth0 10.0.0.5 1500"],
    ["by what it reaches", { patterns: [/^wlan/], reach: "10.1.9.9" }, "eth1 10.1.0.5 9000"],
    [
      "nothing of it",
      { ifaces: ["eth9", "10.7.0.1"], patterns: [/^wlan/] },
      "no interface matches name or address eth9 or 10.7.0.1 (--iface), pattern ^wlan (--iface-regex)",
    ],
    [
      "the address in use, if it is still there",
      { ifaces: ["many"], inUse: { ipv4: "10.2.0.3", ipv6: null } },
      "many 10.2.0.3 1500",
    ],
    [
      "another, if it is gone",
      { ifaces: ["many"], inUse: { ipv4: "10.2.0.9", ipv6: null } },
      "many 10.2.0.4 1500",
    ],
    [
      "the interface in use, while it has a default route",
      { inUse: { ipv4: "10.1.0.5", ipv6: null } },
      "eth1 10.1.0.5 9000",
    ],
    ["another, if it has none any more", { inUse: { ipv4: "10.2.0.4", ipv6: null } }, "eth0 10.0.0.5 1500"],
    ["no address", { ifaces: ["bare"] }, "interface bare has no IPv4 address"],
  ];
  for (const [what, choice, expected] of rows) {
    const verdict = chooseExternal({ ...view, reaching: choice.reach === undefined ? null : 3 }, choice);
    const shown = verdict.ok
      ? `${verdict.external.name} ${verdict.external.addresses.ipv4} ${verdict.external.mtu}`
      : verdict.problem;
    t.equal(shown, expected, what);
  }
  const ipv6 = (...more: LinkAddress[]) => {
    const verdict = chooseExternal({ ...view, addresses: [...view.addresses, ...more] }, {});
    return verdict.ok && verdict.external.addresses.ipv6;
  };
  const linkLocal = address(2, "fe80::5/64", { scope: 253 });
  t.equal(ipv6(linkLocal), null, "no peer reaches a link-local IPv6 address");
  t.equal(ipv6(linkLocal, address(2, "fd00::5/64")), "fd00::5");
  t.match(chooseExternal({ ...view, routes: [] }, {}), { ok: false, problem: /no IPv4 default route/ });
  const shared = { ...view, routes: [route("::/0", 2), route("0.0.0.0/0", null)] };
  t.match(chooseExternal(shared, {}), { ok: false, problem: /several next hops; select an interface/ });
  const zero = { ...view, links: [link(2, "eth0", 0)] };
  t.match(chooseExternal(zero, {}), { ok: false, problem: /has no MTU/ });
});
