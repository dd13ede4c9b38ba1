/** iptables' text, as version 1.8.9 lists it. */

import { test } from "tap";
import { parseFirewall } from "../../../../../src/agent/config/firewall.ts";
import {
  directGate,
  forwardGate,
  masqueradeGate,
  repairGate,
} from "../../../../../src/network/core/firewall/gate.ts";
import { readIptablesGate, repairIptablesGate } from "../../../../../src/network/core/firewall/iptables.ts";
import { desiredRules } from "../../../../../src/network/core/firewall/rules.ts";

const rules = desiredRules([{ network: "10.5.0.0/16", subnet: "10.5.34.0/24" }], parseFirewall({}));

const docker = `-P INPUT ACCEPT
-P FORWARD DROP
-P OUTPUT ACCEPT
-N DOCKER
-N DOCKER-USER
-A FORWARD -j DOCKER-USER
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A DOCKER-USER -s 1.2.3.4/32 -m comment --comment "ours: -j DROP" -j DROP
-A DOCKER-USER -j RETURN
`;

test("a host with Docker", async (t) => {
  const state = readIptablesGate(forwardGate, docker);
  t.match(state, {
    drops: true,
    own: null,
    base: [
      { at: 1, jump: "DOCKER-USER" },
      { at: 2, final: false },
    ],
  });
  t.match(state.docker, [
    { at: 1, comment: "ours: -j DROP", jump: "DROP", drops: true, final: false },
    { at: 2, comment: null, final: true },
  ]);
  const repair = repairGate(forwardGate, state, rules.forward)!;
  t.equal(
    repairIptablesGate(forwardGate, repair, docker),
    `*filter
:ARGOSY-FORWARD - [0:0]
-A ARGOSY-FORWARD -s 10.5.0.0/16 -m comment --comment "argosy: from 10.5.0.0/16" -j ACCEPT
-A ARGOSY-FORWARD -d 10.5.0.0/16 -m comment --comment "argosy: to 10.5.0.0/16" -j ACCEPT
-I DOCKER-USER 2 -m comment --comment "argosy: the overlay" -j ARGOSY-FORWARD
COMMIT
`,
  );
});

const mended = `-P FORWARD DROP
-N ARGOSY-FORWARD
-A FORWARD -m comment --comment "argosy: the overlay" -j ARGOSY-FORWARD
-A ARGOSY-FORWARD -s 10.5.0.0/16 -m comment --comment "argosy: from 10.5.0.0/16" -j ACCEPT
-A ARGOSY-FORWARD -d 10.5.0.0/16 -m comment --comment "argosy: to 10.5.0.0/16" -j ACCEPT
`;

test("what was written is known again, and goes without a trace", async (t) => {
  const state = readIptablesGate(forwardGate, mended);
  t.equal(repairGate(forwardGate, state, rules.forward), null);
  const twice = `${mended}-A FORWARD -i docker0 -j ACCEPT\n-A FORWARD -j ARGOSY-FORWARD\n`;
  t.equal(
    repairIptablesGate(
      forwardGate,
      repairGate(forwardGate, readIptablesGate(forwardGate, twice), [])!,
      twice,
    ),
    `*filter
:ARGOSY-FORWARD - [0:0]
-D FORWARD -m comment --comment "argosy: the overlay" -j ARGOSY-FORWARD
-D FORWARD -j ARGOSY-FORWARD
-X ARGOSY-FORWARD
COMMIT
`,
    "by what they say, not by numbers that may be others' by now",
  );
});

test("a host without nftables masquerades by a chain of its own", async (t) => {
  const repair = repairGate(masqueradeGate, readIptablesGate(masqueradeGate, ""), rules.masquerade)!;
  const text = repairIptablesGate(masqueradeGate, repair, "");
  t.match(text, "*nat\n:ARGOSY-POSTROUTING - [0:0]\n-A ARGOSY-POSTROUTING -m mark --mark 0x4000/0x4000 ");
  t.match(text, "-A ARGOSY-POSTROUTING -s 10.5.0.0/16 ! -d 224.0.0.0/4 ");
  t.match(text, "-j MASQUERADE --random-fully\n");
  t.match(text, "\n-A POSTROUTING ");
});

test("Docker's guard", async (t) => {
  const listing = "-P PREROUTING ACCEPT\n-A PREROUTING -d 10.5.34.2/32 ! -i docker0 -j DROP\n";
  const repair = repairGate(directGate, readIptablesGate(directGate, listing), rules.direct);
  t.match(repair, { jump: { chain: "PREROUTING", before: 1 } });
});
