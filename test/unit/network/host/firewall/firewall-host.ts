/** The host of firewall.test.ts: keeps its firewall inside a namespace, until its input ends. */

import { parseFirewall } from "../../../../../src/agent/config/firewall.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { HostFirewall } from "../../../../../src/network/host/firewall/host-firewall.ts";
import { openLibc } from "../../../../../src/network/host/netlink/libc.ts";
import { Firewall } from "../../../../../src/network/shell/firewall.ts";

const modules = { libc: await openLibc(), clock: systemClock };
const firewall = new Firewall(
  { ...parseFirewall({}), deadEnds: true },
  {
    firewall: new HostFirewall(modules),
    clock: systemClock,
    logger: silent,
  },
);
const networks = [
  { network: "10.5.0.0/16", subnet: "10.5.34.0/24" },
  { network: "fc00:5::/48", subnet: "fc00:5:0:34::/64" },
];
const tunnels = process.argv.includes("encrypted")
  ? networks.map(({ network, subnet }) => ({ device: "tunnel", ranges: [network], subnet, external: "wan" }))
  : [];
const peers = { "10.5.0.0/16": ["10.5.98.0/24"], "fc00:5::/48": ["fc00:5:0:98::/64"] };
const allowFrom = { "10.5.0.0/16": ["192.168.77.10/32"], "fc00:5::/48": ["fc00:77::10/128"] };
const ingress = (process.argv.includes("secured") ? networks : []).map((each) => ({
  ...{ ...each, external: "wan", link: [], tunnels: ["tunnel"], peerInput: "wan" },
  ...{ peers: peers[each.network], allowFrom: allowFrom[each.network], tunneled: [each.network] },
}));
firewall.cover("test", {
  networks,
  ingress,
  tunnels,
  changed: () => console.log(firewall.masquerades, firewall.problem),
});
process.stdin.on("end", () => firewall.close()).resume();
