/** Which changes of the kernel the firewall's keeper hears of. */
import { test } from "tap";
import { newsOf } from "../../../../../src/network/host/firewall/news.ts";
import { u32, zeroEnded } from "../../../../../src/network/host/netlink/message.ts";
import { encodeDeadEnd, encodeRoute } from "../../../../../src/network/host/netlink/route.ts";

const message = (type: number, parts: Buffer[]) => ({
  type,
  flags: 0,
  sequence: 0,
  body: Buffer.concat(parts),
});

/** A message of nftables: table and chain are its first attributes (flannel.md 7). */
function ofRules(kind: number, ...names: string[]): ReturnType<typeof message> {
  const header = Buffer.from([2, 0, 0, 0]);
  return message((10 << 8) | kind, [header, ...names.map((name, at) => zeroEnded(at + 1, name))]);
}
const kind = { NEWTABLE: 0, DELTABLE: 2, NEWCHAIN: 3, NEWRULE: 6, DELRULE: 8, NEWSETELEM: 12, NEWGEN: 15 };

test("nftables", async (t) => {
  const rows: Array<[string, ReturnType<typeof message>, string | null]> = [
    ["our table goes", ofRules(kind.DELTABLE, "argosy"), "own"],
    ["a rule of ours goes", ofRules(kind.DELRULE, "argosy", "postrouting"), "own"],
    ["one behind Docker's chain", ofRules(kind.DELRULE, "filter", "ARGOSY-FORWARD"), "own"],
    ["FORWARD changes", ofRules(kind.NEWRULE, "filter", "FORWARD"), "others"],
    ["Docker comes", ofRules(kind.NEWTABLE, "filter"), "others"],
    ["a chain gets another policy", ofRules(kind.NEWCHAIN, "filter", "FORWARD"), "others"],
    ["Docker publishes a port", ofRules(kind.NEWRULE, "filter", "DOCKER"), null],
    ["a table of somebody else", ofRules(kind.NEWRULE, "firewalld", "FORWARD"), null],
    ["an element of a set", ofRules(kind.NEWSETELEM, "filter", "FORWARD"), null],
    ["the end of a transaction", ofRules(kind.NEWGEN), null],
  ];
  for (const [what, given, expected] of rows) t.equal(newsOf(given), expected, what);
});

test("routes and switches", async (t) => {
  const route = { destination: "10.5.34.0/24", gateway: null, onlink: false, kind: "unicast" } as const;
  t.equal(newsOf(message(25, encodeDeadEnd(route.destination))), "own");
  t.equal(newsOf(message(25, encodeRoute(3, route))), null, "another route");
  t.equal(newsOf(message(24, encodeDeadEnd(route.destination))), null, "a new one");
  const forwarding = (index: number, value: number): string | null =>
    newsOf(message(80, [Buffer.from([2, 0, 0, 0]), u32(1, index), u32(2, value)]));
  t.equal(forwarding(-1, 0), "own");
  t.equal(forwarding(-1, 1), null, "switched on");
  t.equal(forwarding(7, 0), null, "of one interface");
});
