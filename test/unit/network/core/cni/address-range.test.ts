/** The order in which addresses are given out. */
import fc from "fast-check";
import { test } from "tap";
import { AddressRange } from "../../../../../src/network/core/cni/address-range.ts";

test("after the last one, around once, without the gateway", async (t) => {
  const range = new AddressRange("10.5.34.1/29");
  const all = ["10.5.34.2", "10.5.34.3", "10.5.34.4", "10.5.34.5", "10.5.34.6"];
  t.same([...range.after(null)], all);
  t.same([...range.after("10.5.34.4")], [...all.slice(3), ...all.slice(0, 3)]);
  t.same([...range.after("10.5.34.6")], all);
  t.same([...range.after("10.9.9.9")], all, "one of another subnet is no place to go on from");
});

test("IPv6 has no broadcast address, and more than can be counted", async (t) => {
  const range = new AddressRange("fd00:5::1/64");
  const [first, second] = range.after("fd00:5::ffff:ffff:ffff:fffe");
  t.same([first, second], ["fd00:5::ffff:ffff:ffff:ffff", "fd00:5::2"]);
  t.ok(range.has("fd00:5::ffff:ffff:ffff:ffff"));
});

test("what a container may have", async (t) => {
  const range = new AddressRange("10.5.34.1/24");
  const judged = [
    "10.5.34.0",
    "10.5.34.1",
    "10.5.34.2",
    "10.5.34.254",
    "10.5.34.255",
    "10.5.35.2",
    "fd00::1",
    "x",
  ];
  t.same(
    judged.filter((address) => range.has(address)),
    ["10.5.34.2", "10.5.34.254"],
  );
});

test("law: each address once, and all of them may be had", async (t) => {
  fc.assert(
    fc.property(fc.integer({ min: 24, max: 30 }), fc.nat(255), (length, last) => {
      const range = new AddressRange(`10.5.34.1/${length}`);
      const given = [...range.after(`10.5.34.${last}`)];
      return (
        given.length === 2 ** (32 - length) - 3 &&
        new Set(given).size === given.length &&
        given.every((address) => range.has(address))
      );
    }),
  );
  t.pass();
});
