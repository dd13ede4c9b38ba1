/** Firewalls of others that do not know the overlay. */

import { test } from "tap";
import { parseFirewall } from "../../../../../src/agent/config/firewall.ts";
import { problemText } from "../../../../../src/base/problem.ts";
import type { NftListing } from "../../../../../src/network/core/firewall/nft-json.ts";
import {
  dropsTheRest,
  foreignChains,
  obstacleIn,
} from "../../../../../src/network/core/firewall/obstacle.ts";
import { desiredRules } from "../../../../../src/network/core/firewall/rules.ts";

const { forward } = desiredRules([{ network: "10.5.0.0/16", subnet: "10.5.34.0/24" }], parseFirewall({}));
const chain = { family: "inet", table: "firewalld", name: "filter_FORWARD" } as const;
const base = { ...chain, type: "filter", hook: "forward", prio: 10 };
const rule = (...expr: object[]): object => ({
  rule: { family: "inet", table: "firewalld", chain: chain.name, handle: 1, expr },
});
const from = (addr: string): object => ({
  match: {
    op: "==",
    left: { payload: { protocol: "ip", field: "saddr" } },
    right: { prefix: { addr, len: 16 } },
  },
});
const reject = { reject: { type: "icmpx", expr: "admin-prohibited" } };

test("which chains forwarded packets meet", async (t) => {
  const chains = [
    { ...base, policy: "accept" },
    { ...base, hook: "input" },
    { ...base, table: "argosy" },
    { ...base, family: "ip", table: "filter", name: "FORWARD" },
    { ...base, family: "bridge" },
    { family: "inet", table: "firewalld", name: "no base chain" },
  ];
  t.same(foreignChains(chains.map((one) => ({ chain: one }))), [chain]);
});

test("whether they know the overlay", async (t) => {
  const judge = (policy: string, ...rules: object[]): string | null => {
    const listing = [{ chain: { ...base, policy } }, ...rules] as NftListing;
    const obstacle = dropsTheRest(listing) ? obstacleIn(chain, JSON.stringify(listing), forward) : null;
    return obstacle && problemText(obstacle);
  };
  t.match(
    judge("drop"),
    "table inet firewalld, chain filter_FORWARD may drop overlay traffic; allow 10.5.0.0/16",
  );
  t.match(judge("accept", rule(from("10.9.0.0"), { accept: null }), rule(reject)), "10.5.0.0/16");
  t.equal(judge("accept"), null);
  t.equal(judge("accept", rule(from("10.9.0.0"), reject)), null, "not everything is rejected");
  t.equal(judge("drop", rule(from("10.5.0.0"), { accept: null })), null);
  t.equal(obstacleIn({ ...chain, family: "ip6" }, "", forward), null);
});
