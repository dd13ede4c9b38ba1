import { isIPv6 } from "node:net";
import fc from "fast-check";
import { test } from "tap";
import {
  contains6,
  formatIpv6,
  formatPrefix6,
  Ipv6,
  lastAddress6,
  networkOf6,
  overlaps6,
  parseIpv6,
  parsePrefix6,
} from "../../../../src/network/core/ipv6.ts";

const canonical = (text: string): string | null => {
  const address = parseIpv6(text);
  return address === null ? null : formatIpv6(address);
};

test("addresses: every form is read, one is written", async (t) => {
  const rows: Array<[string, string | null]> = [
    ["fc00:5:0:2f::", "fc00:5:0:2f::"],
    ["FC00:0005:0000:002F:0:0:0:0", "fc00:5:0:2f::"],
    ["::", "::"],
    ["::1", "::1"],
    ["1::", "1::"],
    ["2001:db8:0:1:1:1:1:1", "2001:db8:0:1:1:1:1:1"],
    ["2001:0:0:1:0:0:0:1", "2001:0:0:1::1"],
    ["2001:db8:0:0:1:0:0:1", "2001:db8::1:0:0:1"],
    ["1:2:3:4:5:6:7::", "1:2:3:4:5:6:7:0"],
    ["::ffff:10.5.0.1", "::ffff:10.5.0.1"],
    ["::ffff:a05:1", "::ffff:10.5.0.1"],
    ["64:ff9b::10.5.0.1", "64:ff9b::a05:1"],
    ...["", ":", ":::", "1:::2", "1::2::3", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8:9", "1:2:3:4:5:6:7:8::"].map(
      (text): [string, null] => [text, null],
    ),
    ...["fc00::g", "fc00::12345", "fc00::1%eth0", "[::1]", "10.5.0.1", "::10.5.0", " ::1", "::1/64"].map(
      (text): [string, null] => [text, null],
    ),
  ];
  for (const [text, expected] of rows) t.equal(canonical(text), expected, text);
});

test("prefixes", async (t) => {
  const prefix = parsePrefix6("fc00:5:0:2f::9/64")!;
  t.equal(formatPrefix6(prefix), "fc00:5:0:2f::9/64");
  t.equal(formatPrefix6(networkOf6(prefix)), "fc00:5:0:2f::/64");
  t.equal(formatIpv6(lastAddress6(prefix)), "fc00:5:0:2f:ffff:ffff:ffff:ffff");
  t.ok(contains6(prefix, parseIpv6("fc00:5:0:2f::1")!));
  t.notOk(contains6(prefix, parseIpv6("fc00:5:0:30::1")!));
  t.ok(overlaps6(prefix, parsePrefix6("fc00:5::/48")!));
  t.ok(overlaps6(parsePrefix6("::/0")!, prefix));
  t.notOk(overlaps6(prefix, parsePrefix6("fc00:6::/48")!));
  for (const text of ["fc00::", "fc00::/129", "fc00::/064", "/64", "fc00::/", "fc00::/64/64", "10.5.0.0/16"])
    t.equal(parsePrefix6(text), null, text);
});

test("whatever is written is an address to node, too, and is read back the same", async () => {
  const group = fc.oneof(fc.constant(0n), fc.bigInt({ min: 0n, max: 0xffffn }));
  fc.assert(
    fc.property(fc.array(group, { minLength: 8, maxLength: 8 }), (groups) => {
      const address = Ipv6(groups.reduce((value, next) => (value << 16n) | next, 0n));
      const text = formatIpv6(address);
      const node = new URL(`http://[${text}]/`).hostname;
      return isIPv6(text) && parseIpv6(text) === address && (text.includes(".") || node === `[${text}]`);
    }),
  );
});
