/** Which notifications concern us, on messages as the kernel sends them. */
import { test } from "tap";
import { parseMac } from "../../../../../src/network/core/mac.ts";
import { encodeAddress } from "../../../../../src/network/host/netlink/address.ts";
import { encodeLinkBody } from "../../../../../src/network/host/netlink/link.ts";
import { zeroEnded } from "../../../../../src/network/host/netlink/message.ts";
import { encodeForwarding, encodeNeighbour } from "../../../../../src/network/host/netlink/neighbour.ts";
import { encodeRoute } from "../../../../../src/network/host/netlink/route.ts";
import { newsOf } from "../../../../../src/network/host/news.ts";

const mac = parseMac("02:00:00:00:00:02")!;
const link = (index: number, name: string): Buffer =>
  Buffer.concat([encodeLinkBody({ index }), zeroEnded(3, name)]);
const address = (index: number): Buffer => Buffer.concat(encodeAddress(index, "10.5.1.0/32"));
const neighbour = (index: number): Buffer => {
  const entry = { address: "10.5.2.0", mac };
  return Buffer.concat(encodeNeighbour(index, entry));
};
const route = (index: number, destination: string, { table = 254, protocol = 4 } = {}): Buffer => {
  const entry = { destination, gateway: "10.0.0.1", onlink: false, kind: "unicast" } as const;
  const bytes = Buffer.concat(encodeRoute(index, entry, protocol));
  bytes[4] = table;
  return bytes;
};

const places = {
  devices: new Map([
    ["flannel.1", 7],
    ["flannel.2", 0],
  ]),
  external: { name: "eth1", index: 3 },
  networks: ["10.5.0.0/16"],
};
const look = { own: true, external: false, entries: [] };
const search = { own: false, external: true, entries: [] };
const entry = (list: string, present: boolean, ours: boolean, entry: object): object => ({
  own: false,
  external: false,
  entries: [{ list, present, ours, entry }],
});

test("what a notification is about", async (t) => {
  const table: [name: string, type: number, body: Buffer, expected: object | null][] = [
    ["our device", 16, link(7, "flannel.1"), look],
    ["our device, renamed", 16, link(7, "other"), look],
    ["our device, made anew", 16, link(9, "flannel.1"), look],
    ["our device goes", 17, link(7, "flannel.1"), look],
    ["another link", 16, link(2, "eth0"), search],
    ["another link goes", 17, link(2, "eth0"), search],
    ["the link that has routes of ours", 16, link(3, "eth1"), { ...look, external: true }],
    ["an address of ours", 21, address(7), look],
    ["another address", 20, address(2), search],
    [
      "a route of ours goes",
      25,
      route(7, "10.5.2.0/24", { protocol: 3 }),
      entry("routes", false, true, { device: "flannel.1", destination: "10.5.2.0/24" }),
    ],
    [
      "a route with our mark",
      24,
      route(3, "10.5.9.0/24", { protocol: 173 }),
      entry("routes", true, true, { device: "eth1", destination: "10.5.9.0/24" }),
    ],
    [
      "a foreign route where ours would be",
      24,
      route(2, "10.5.9.0/24"),
      entry("routes", true, false, { device: null, destination: "10.5.9.0/24" }),
    ],
    ["another network's route of ours", 24, route(3, "10.9.0.0/16", { protocol: 173 }), null],
    ["a foreign route", 24, route(2, "10.9.0.0/16"), null],
    ["a foreign route on our device", 24, route(7, "10.9.0.0/16"), null],
    ["a default route", 24, route(2, "0.0.0.0/0"), search],
    ["a default route goes", 25, route(2, "0.0.0.0/0"), search],
    ["a default route of another table", 24, route(2, "0.0.0.0/0", { table: 100 }), null],
    [
      "a neighbour of ours goes",
      29,
      neighbour(7),
      entry("neighbours", false, true, { device: "flannel.1", address: "10.5.2.0" }),
    ],
    [
      "frames are sent elsewhere",
      28,
      Buffer.concat(encodeForwarding(7, { mac, destination: "192.168.0.9" })),
      entry("forwarding", true, true, { device: "flannel.1", mac, destination: "192.168.0.9" }),
    ],
    ["another neighbour", 28, neighbour(2), null],
    ["something else", 99, Buffer.alloc(16), null],
  ];
  for (const [name, type, body, expected] of table) {
    const news = newsOf({ type, flags: 0, sequence: 0, body }, places);
    if (expected === null) t.equal(news, null, name);
    else t.match(news, expected, name);
  }
});
