import { test } from "tap";
import { parseNetworkConfig } from "../../../../src/network/core/config.ts";
import { thisHost } from "../../../../src/network/core/this-host.ts";

const none = { ipv4: null, ipv6: null };
const dual = '{"Network":"10.5.0.0/16","EnableIPv6":true,"IPv6Network":"fc00:5::/48"}';

test("whether this host can be in the network", async (t) => {
  const both = { ipv4: "192.168.0.1", ipv6: "fd00::1" };
  const only4 = { ipv4: "192.168.0.1", ipv6: null };
  const lan = "192.168.0.0/24";
  const rows: Array<[what: string, config: string, object, string[], RegExp | null]> = [
    ["as usual", '{"Network":"10.5.0.0/16"}', only4, [lan], null],
    ["both families", dual, both, [lan, "fd00::/64"], null],
    ["no IPv6 address", dual, only4, [lan], /^interface eth0 has no IPv6 address/],
    [
      "the network is where the hosts are",
      '{"Network":"192.168.0.0/16"}',
      only4,
      ["192.168.7.0/24"],
      /^the overlay subnet range overlaps 192\.168\.7\.0\/24, .* choose a different Network/,
    ],
    ["beside them, in the part that is not leased", '{"Network":"192.168.0.0/16"}', only4, [lan], null],
    ["they are in a larger one", '{"Network":"10.5.0.0/16"}', only4, ["10.0.0.0/8"], /10\.0\.0\.0\/8/],
    ["the same of IPv6", dual, both, [lan, "fc00:5:0:9::/64"], /choose a different IPv6Network/],
  ];
  for (const [what, text, addresses, neighbourhood, expected] of rows) {
    const parsed = parseNetworkConfig(text);
    if (!parsed.ok) throw new Error(parsed.problem);
    const external = {
      name: "eth0",
      index: 2,
      mtu: 1500,
      addresses: { ...none, ...addresses },
      neighbourhood,
    };
    const verdict = thisHost(parsed.config, external, { machineId: "m1", publicIps: none });
    if (verdict.ok) t.equal(expected, null, what);
    else t.match(verdict.problem, expected, what);
  }
});
