/** Which packets keep their source address, which get this host's, and which may pass (flannel.md 4.8). */
import { test } from "tap";
import { desiredRules, type Rule, type Side } from "../../../../../src/network/core/firewall/rules.ts";
import { contains, parseIpv4, parsePrefix } from "../../../../../src/network/core/ipv4.ts";

const one = { network: "10.5.0.0/16", subnet: "10.5.34.0/24" };
const two = { network: "10.6.0.0/16", subnet: "10.6.7.0/24" };
const all = { masquerade: true, randomPorts: true, forward: true, forwarding: true, deadEnds: true };

const isOn = (side: Side | null, address: string): boolean =>
  side === null || contains(parsePrefix(side.prefix)!, parseIpv4(address)!) === side.inside;

/** What becomes of a packet, by the first rule that fits. */
function fate(rules: readonly Rule[], source: string, destination: string, isMarked = false): string {
  const fits = (rule: Rule): boolean =>
    (!rule.marked || isMarked) && isOn(rule.source, source) && isOn(rule.destination, destination);
  return rules.find(fits)?.verdict ?? "none";
}

test("who gets this host's address", async (t) => {
  const { masquerade } = desiredRules([one, two], all);
  const random = "masquerade-random";
  const rows: Array<[string, string, string, string]> = [
    ["a container to the outside", "10.5.34.2", "1.1.1.1", random],
    ["a container to one here", "10.5.34.2", "10.5.34.3", "return"],
    ["a container to one elsewhere", "10.5.34.2", "10.5.99.2", "return"],
    ["a container elsewhere to one here", "10.5.99.2", "10.5.34.2", "return"],
    ["the outside to a container here", "1.1.1.1", "10.5.34.2", "return"],
    ["the outside to a container elsewhere", "1.1.1.1", "10.5.99.2", random],
    ["a container to a group", "10.5.34.2", "224.0.0.251", "none"],
    ["one that is left from an earlier subnet", "10.5.35.2", "10.5.99.2", random],
    ["the other network's container here", "10.5.34.2", "10.6.7.2", "return"],
    ["what does not concern us", "192.168.1.1", "1.1.1.1", "none"],
  ];
  for (const [what, source, destination, expected] of rows)
    t.equal(fate(masquerade, source, destination), expected, what);
  t.equal(fate(masquerade, "10.5.34.2", "1.1.1.1", true), "return", "marked by Kubernetes");
});

test("who may pass", async (t) => {
  const { forward } = desiredRules([one], all);
  t.equal(fate(forward, "10.5.34.2", "1.1.1.1"), "accept");
  t.equal(fate(forward, "1.1.1.1", "10.5.34.2"), "accept");
  t.equal(fate(forward, "1.1.1.1", "8.8.8.8"), "none");
});

test("what the kernel passes on", async (t) => {
  const v6 = { network: "fc00:5::/48", subnet: "fc00:5:0:58::/64" };
  t.same(desiredRules([one, two], all).forwarding, ["ip"]);
  t.same(desiredRules([one, v6], all).forwarding, ["ip", "ip6"]);
});

test("options", async (t) => {
  const off = desiredRules([one], {
    masquerade: false,
    randomPorts: true,
    forward: false,
    forwarding: false,
    deadEnds: false,
  });
  t.same(off, { masquerade: [], forward: [], forwarding: [], direct: [], deadEnds: [] });
  t.same(
    desiredRules([], all),
    { masquerade: [], forward: [], forwarding: [], direct: [], deadEnds: [] },
    "no network, no rules",
  );
  const { masquerade } = desiredRules([one], { ...all, randomPorts: false });
  t.equal(fate(masquerade, "10.5.34.2", "1.1.1.1"), "masquerade");
});

test("a rule is known by its comment", async (t) => {
  const v6 = { network: "fc00:1234:5678::/48", subnet: "fc00:1234:5678:9abc::/64" };
  const rules = [one, two, v6].flatMap((network) =>
    [true, false].flatMap((randomPorts) => desiredRules([network], { ...all, randomPorts }).masquerade),
  );
  const contents = new Set(rules.map((rule) => JSON.stringify(rule)));
  t.equal(new Set(rules.map((rule) => rule.comment)).size, contents.size, "different rules differ in it");
  t.ok(
    rules.every(({ comment }) => comment.length < 128),
    "nftables keeps no longer ones",
  );
});
