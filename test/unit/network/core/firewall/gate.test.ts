/** Where our packets are let through iptables' FORWARD chain. */
import { test } from "tap";
import {
  directGate,
  forwardGate,
  type GateRepair,
  type GateRule,
  type GateState,
  repairGate,
} from "../../../../../src/network/core/firewall/gate.ts";
import { desiredRules } from "../../../../../src/network/core/firewall/rules.ts";

const network = { network: "10.5.0.0/16", subnet: "10.5.34.0/24" };
const { forward: rules } = desiredRules([network], {
  masquerade: true,
  randomPorts: true,
  forward: true,
  forwarding: true,
  deadEnds: true,
});

const plain = { comment: null, jump: null, drops: false, final: false };
const jumpTo = (at: number, jump: string): GateRule => ({ ...plain, at, jump });
const last = (at: number): GateRule => ({ ...plain, at, final: true });
const filled = rules.map(({ comment }, at): GateRule => ({ ...plain, at, comment }));

function table(forward: GateRule[], more: Partial<GateState> = {}, drops = true): GateState {
  return { base: forward, drops, docker: null, own: null, ...more };
}

function repair(state: GateState, wanted: typeof rules): GateRepair | null {
  return repairGate(forwardGate, state, wanted);
}

const jumpOf = (given: GateState): unknown => repair(given, rules)?.jump;

test("the jump's place", async (t) => {
  t.same(jumpOf(table([])), { chain: "FORWARD", before: null }, "a policy that drops");
  t.same(jumpOf(table([jumpTo(3, "ufw-before-forward"), last(4)])), { chain: "FORWARD", before: 4 });
  t.same(
    jumpOf(table([jumpTo(3, "DOCKER-USER")], { docker: [last(9)] })),
    { chain: "DOCKER-USER", before: 9 },
    "before Docker's own drops, behind what the operator wrote",
  );
});

test("when all is in place there is nothing to do", async (t) => {
  t.equal(repair(table([jumpTo(7, forwardGate.own)], { own: filled }), rules), null);
  t.equal(
    repair(
      table([jumpTo(3, "DOCKER-USER")], { docker: [jumpTo(7, forwardGate.own), last(9)], own: filled }),
      rules,
    ),
    null,
  );
});

test("damage", async (t) => {
  const jump = { chain: "FORWARD", before: null };
  t.same(repair(table([], { own: filled }), rules), { refill: null, remove: [], jump }, "no jump");
  t.same(
    repair(table([jumpTo(7, forwardGate.own)], { own: filled.slice(1) }), rules),
    { refill: rules, remove: [], jump: null },
    "a rule is missing",
  );
  t.same(
    repair(table([last(4), jumpTo(7, forwardGate.own)], { own: filled }), rules),
    { refill: null, remove: [{ chain: "FORWARD", at: 7 }], jump: { chain: "FORWARD", before: 4 } },
    "behind a rule that lets nothing past",
  );
  t.same(
    repair(table([jumpTo(3, "DOCKER-USER"), jumpTo(7, forwardGate.own)], { docker: [], own: filled }), rules),
    {
      refill: null,
      remove: [{ chain: "FORWARD", at: 7 }],
      jump: { chain: "DOCKER-USER", before: null },
    },
    "Docker came later",
  );
  t.same(jumpOf(table([], { docker: [] })), jump, "nothing leads to Docker's chain any more");
});

test("an empty chain that accepts is left alone, and left as it was", async (t) => {
  t.equal(repair(table([], {}, false), rules), null);
  const gone = { refill: [], remove: [{ chain: "FORWARD", at: 7 }], jump: null };
  t.same(repair(table([jumpTo(7, forwardGate.own)], { own: filled }, false), rules), gone);
  t.same(repair(table([jumpTo(7, forwardGate.own)], { own: filled }), []), gone, "switched off");
});

test("Docker guards its containers from other hosts", async (t) => {
  const guard = { ...plain, at: 3, drops: true };
  const own = { ...plain, at: 9, comment: rules[0]!.comment };
  const direct = (base: GateRule[], more: Partial<GateState> = {}): unknown =>
    repairGate(directGate, table([{ ...plain, at: 2 }, ...base], more, false), rules.slice(0, 1));
  t.equal(direct([]), null, "not yet");
  const jump = { chain: "PREROUTING", before: 3 };
  t.same(direct([guard]), { refill: rules.slice(0, 1), remove: [], jump }, "in front of the first guard");
  t.equal(direct([jumpTo(8, directGate.own), guard], { own: [own] }), null);
});
