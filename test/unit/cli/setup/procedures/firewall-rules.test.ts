/** The rules for each role and backend. test/lab/firewalls.test.ts runs them with ufw and firewalld. */
import { test } from "tap";
import {
  commandLine,
  rulesFor,
  trafficOf,
} from "../../../../../src/cli/setup/procedures/core/firewall-rules.ts";
import { parseNetworkConfig } from "../../../../../src/network/core/config.ts";

const ipv6 = { EnableIPv6: true, IPv6Network: "fd00:5::/48" };
const worker = (Backend, more = {}) =>
  trafficOf(
    "worker",
    parseNetworkConfig(JSON.stringify({ Network: "10.5.0.0/16", Backend, ...more })).config,
  );
const script = (firewall, traffic) => rulesFor(firewall, traffic).commands.map(commandLine).join("\n");

test("the ports follow the role and the backend", async (t) => {
  for (const [traffic, ports, hasOutsideSources] of [
    [trafficOf("server", null), "2379/tcp 2380/tcp", false],
    [worker({ Type: "vxlan" }), "2379/tcp 8472/udp", false],
    [worker({ Type: "vxlan", Port: 4789, DirectRouting: true }), "2379/tcp 4789/udp", true],
    [worker({ Type: "udp" }, { AllowFrom: ["192.0.2.0/24"] }), "2379/tcp 8285/udp", true],
    [worker({ Type: "wireguard" }), "2379/tcp 51820/udp", false],
    [worker({ Type: "wireguard" }, ipv6), "2379/tcp 51820/udp 51821/udp", false],
    [worker({ Type: "ipip" }), "2379/tcp", false],
    [worker({ Type: "host-gw" }), "2379/tcp", true],
  ])
    t.same([traffic.ports.join(" "), traffic.hasOutsideSources], [ports, hasOutsideSources]);
});

test("firewalld is reloaded only for a policy", async (t) => {
  const firewalld = { type: "firewalld", zone: null };
  t.notMatch(script(firewalld, worker({ Type: "vxlan" })), /reload|policy/);
  t.match(
    script(firewalld, worker({ Type: "host-gw" }, ipv6)),
    /'--add-rich-rule=rule family=ipv6 destination address=fd00:5::\/48 accept'\nfirewall-cmd --reload$/,
  );
});

test("rules without a command are left to the operator", async (t) => {
  const custom = { type: "custom", hook: "forward", chain: "c" };
  t.match(rulesFor({ type: "ufw" }, worker({ Type: "ipip" })).manualSteps, [/-p 4 -j ACCEPT/]);
  t.same(rulesFor(custom, worker({ Type: "udp" })).manualSteps, ["allow forwarding from and to 10.5.0.0/16"]);
  t.same(rulesFor(custom, trafficOf("server", null)).manualSteps, []);
});
