import { isIPv6 } from "node:net";
import fc from "fast-check";
import { test } from "tap";
import {
  addressBytes,
  addressText,
  baseOf,
  doOverlap,
  familyOf,
  hostPrefix,
  isAligned,
  isWithin,
} from "../../../../src/network/core/address.ts";

test("canonical text, as RFC 5952 has it", async (t) => {
  const rows: Array<[given: string, canonical: string | null]> = [
    ["10.5.1.0", "10.5.1.0"],
    ["10.05.1.0", null],
    ["10.5.1", null],
    ["10.5.1.256", null],
    ["::", "::"],
    ["::1", "::1"],
    ["FC00:5:0:0:0:0:0:1", "fc00:5::1"],
    ["fc00:0:0:1:0:0:0:1", "fc00:0:0:1::1"],
    ["fc00:0:0:1:1:0:0:1", "fc00::1:1:0:0:1"],
    ["1:0:2:3:4:5:6:7", "1:0:2:3:4:5:6:7"],
    ["1:2:3:4:5:6:7::", "1:2:3:4:5:6:7:0"],
    ["1:2:3:4:5:6:7:8::", null],
    ["1:2:3:4:5:6:7", null],
    ["1::2::3", null],
    [":1:2:3:4:5:6:7", null],
    ["fc00::12345", null],
    ["fc00::g", null],
    ["", null],
  ];
  for (const [given, canonical] of rows) {
    const bytes = addressBytes(given);
    t.equal(bytes && addressText(bytes), canonical, given);
  }
  fc.assert(
    fc.property(
      fc.uint8Array({ minLength: 16, maxLength: 16 }),
      fc.nat(7),
      fc.nat(8),
      (bytes, from, count) => {
        bytes.fill(0, 2 * from, 2 * (from + count));
        const text = addressText(bytes);
        return isIPv6(text) && familyOf(text) === "ipv6" && Buffer.from(addressBytes(text)!).equals(bytes);
      },
    ),
  );
});

test("prefixes", async (t) => {
  const rows: Array<[inner: string, outer: string, within: boolean]> = [
    ["10.5.1.0/24", "10.5.0.0/16", true],
    ["10.5.0.0/16", "10.5.1.0/24", false],
    ["10.5.1.7", "10.5.1.0/29", true],
    ["10.5.1.8", "10.5.1.0/29", false],
    ["10.5.1.8", "0.0.0.0/0", true],
    ["fc00:5:0:1::/64", "fc00:5::/48", true],
    ["fc00:6::/64", "fc00:5::/48", false],
    ["fc00:5::1", "0.0.0.0/0", false],
    ["nonsense", "0.0.0.0/0", false],
  ];
  for (const [inner, outer, within] of rows) t.equal(isWithin(inner, outer), within, `${inner} in ${outer}`);
  t.ok(doOverlap("10.5.0.0/16", "10.5.1.0/24") && doOverlap("10.5.1.0/24", "10.5.0.0/16"));
  t.notOk(doOverlap("10.5.2.0/24", "10.5.1.0/24"));
  t.ok(isAligned("10.5.1.8/29") && isAligned("0.0.0.0/0") && isAligned("fc00::1/128"));
  t.notOk(isAligned("10.5.1.4/29") || isAligned("10.5.1.1/0") || isAligned("fc00::1/127"));
  t.same(
    [baseOf("fc00::/64"), hostPrefix("10.5.1.0"), hostPrefix("fc00::")],
    ["fc00::", "10.5.1.0/32", "fc00::/128"],
  );
});
