import { test } from "tap";
import {
  inputTables,
  iptablesFirewall,
  nftFirewall,
} from "../../../../../src/apps/traffic/balancer/core/firewall-kind.ts";

const input = (name: string, policy = "accept"): Record<string, object> => ({
  chain: { name, hook: "input", policy },
});
const chain = (name: string): Record<string, object> => ({ chain: { name } });
const rule = (name: string, verdict: object): Record<string, object> => ({
  rule: { chain: name, expr: [verdict] },
});
const jump = (target: string): object => ({ jump: { target } });

test("only the IPv4 input filters of other programs count", async (t) => {
  const chains = [
    ["inet", "site", "filter"],
    ["inet", "site", "filter"],
    ["ip6", "filter", "filter"],
    ["ip", "nat", "nat"],
    ["ip", "argosy-services", "filter"],
  ].map(([family, table, type]) => ({ chain: { family, table, type } }));
  t.same(inputTables(chains), [{ family: "inet", name: "site" }]);
});

test("a firewall in nftables is an input chain that can drop", async (t) => {
  const cases: [string, Record<string, object>[], string | null][] = [
    ["filter", [input("input")], null],
    ["filter", [input("input", "drop")], "nftables"],
    ["filter", [input("input"), rule("input", { drop: null })], "nftables"],
    ["filter", [input("INPUT"), chain("DOCKER"), rule("DOCKER", { drop: null })], null],
    ["filter", [input("INPUT"), rule("INPUT", { xt: { type: "target", name: "REJECT" } })], "iptables"],
    [
      "filter",
      [input("INPUT", "drop"), chain("ufw-user-input"), rule("INPUT", jump("ufw-user-input"))],
      "ufw",
    ],
    [
      "firewalld",
      [input("in"), chain("zone"), rule("in", jump("zone")), rule("zone", { reject: {} })],
      "firewalld",
    ],
  ];
  for (const [name, listing, expected] of cases)
    t.equal(nftFirewall({ family: "ip", name }, listing), expected, JSON.stringify(listing));
});

test("the same holds for iptables-legacy", async (t) => {
  const cases: [string, string | null][] = [
    ["-P INPUT ACCEPT\n-P FORWARD DROP\n-N DOCKER\n-A DOCKER -j DROP", null],
    ["-P INPUT DROP", "iptables"],
    [
      "-P INPUT ACCEPT\n-N own\n-A INPUT -i eth0 -j own\n-A own -j REJECT --reject-with tcp-reset",
      "iptables",
    ],
    ["-P INPUT DROP\n-N ufw-user-input\n-A INPUT -j ufw-user-input", "ufw"],
  ];
  for (const [listing, expected] of cases) t.equal(iptablesFirewall(listing), expected, listing);
});
