/**
 * Whole requests as they leave, header and all, against bytes written down from flannel.md 4.1 and 7: type, flags, body. The bodies one attribute
 * a line are in codec.test.ts; here are those of IPv6, and what each verb does with them.
 */
import { test } from "tap";
import type { Route } from "../../../../../src/network/core/kernel-state.ts";
import { parseMac } from "../../../../../src/network/core/mac.ts";
import type { Libc } from "../../../../../src/network/host/netlink/libc.ts";
import { protocolBoot, protocolOwn } from "../../../../../src/network/host/netlink/route.ts";
import { Rtnetlink } from "../../../../../src/network/host/netlink/rtnetlink.ts";

const mac = parseMac("b6:d1:e9:35:de:c4")!;
const hex = (...lines: string[]): string => lines.join("").replaceAll(" ", "");

/** A kernel that acknowledges everything. */
function listening(): { netlink: Rtnetlink; sent: string[] } {
  const sent: string[] = [];
  let acknowledgement = Buffer.alloc(0);
  const libc: Libc = {
    socket: () => 3,
    bind: () => 0,
    setsockopt: () => 0,
    close: () => 0,
    errno: () => 0,
    ioctl: () => 0,
    eventfd: () => 0,
    onReadable: () => ({ close() {} }),
    send(_, bytes, length) {
      // The sequence number is the sender's own affair.
      sent.push(`${bytes.toString("hex", 4, 8)} ${bytes.toString("hex", 16)}`);
      acknowledgement = Buffer.concat([
        Buffer.from("2400000002000000", "hex"),
        bytes.subarray(8, 12),
        Buffer.alloc(24),
      ]);
      return length;
    },
    recv(_, bytes) {
      return acknowledgement.copy(bytes);
    },
  };
  return { netlink: new Rtnetlink({ libc }), sent };
}

test("each verb, byte for byte", async (t) => {
  const route: Route = {
    device: "flannel-v6.1",
    destination: "fc00:5:0:2::/64",
    gateway: "fc00:5:0:2::",
    onlink: true,
    kind: "unicast",
  };
  const ownSubnet: Route = {
    device: null,
    destination: "10.5.34.0/24",
    gateway: null,
    onlink: false,
    kind: "blackhole",
  };
  const direct: Route = {
    device: "eth0",
    destination: "10.5.39.0/24",
    gateway: "192.168.77.12",
    onlink: false,
    kind: "unicast",
  };
  const peer = "fc000005000000020000000000000000";
  const routeBytes = [
    "0a 40 00 00 fe 03 00 01 04000000",
    `1400 0100 ${peer}`,
    `1400 0500 ${peer}`,
    "0800 0400 07000000",
  ];
  const rows: Array<[what: string, ask: (netlink: Rtnetlink) => void, header: string, body: string]> = [
    [
      "an IPv6 address, CREATE|EXCL, without a search for duplicates",
      (netlink) => netlink.addAddress(7, "fc00:5:0:1::/128"),
      "1400 0506",
      hex(
        "0a 80 02 00 07000000",
        "1400 0200 fc000005000000010000000000000000",
        "1400 0100 fc000005000000010000000000000000",
      ),
    ],
    [
      "an address goes",
      (netlink) => netlink.deleteAddress(7, "10.5.34.0/32"),
      "1500 0500",
      hex("02 20 00 00 07000000", "0800 0200 0a052200", "0800 0100 0a052200"),
    ],
    [
      "a neighbour, CREATE|REPLACE",
      (netlink) => netlink.setNeighbour(7, { device: "", address: "fc00:5:0:2::", mac }),
      "1c00 0505",
      hex("0a 00 0000 07000000 8000 00 01", `1400 0100 ${peer}`, "0a00 0200 b6d1e935dec4 0000"),
    ],
    [
      "a neighbour goes",
      (netlink) => netlink.deleteNeighbour(7, { device: "", address: "10.5.39.0", mac }),
      "1d00 0500",
      hex("02 00 0000 07000000 8000 00 01", "0800 0100 0a052700", "0a00 0200 b6d1e935dec4 0000"),
    ],
    [
      "a forwarding entry to an IPv6 host, CREATE|REPLACE",
      (netlink) => netlink.setForwarding(7, { device: "", mac, destination: "fc00:77::2" }),
      "1c00 0505",
      hex(
        "07 00 0000 07000000 8000 02 00",
        "1400 0100 fc000077000000000000000000000002",
        "0a00 0200 b6d1e935dec4 0000",
      ),
    ],
    [
      "a forwarding entry goes",
      (netlink) => netlink.deleteForwarding(7, { device: "", mac, destination: "192.168.77.12" }),
      "1d00 0500",
      hex("07 00 0000 07000000 8000 02 00", "0800 0100 c0a84d0c", "0a00 0200 b6d1e935dec4 0000"),
    ],
    [
      "a route, CREATE|EXCL: nobody's is replaced",
      (netlink) => netlink.addRoute(7, route, protocolBoot),
      "1800 0506",
      hex(...routeBytes),
    ],
    [
      "a route goes",
      (netlink) => netlink.deleteRoute(7, route, protocolBoot),
      "1900 0500",
      hex(...routeBytes),
    ],
    [
      "a direct route carries our own mark",
      (netlink) => netlink.addRoute(2, direct, protocolOwn),
      "1800 0506",
      hex(
        "02 18 00 00 fe ad 00 01 00000000",
        "0800 0100 0a052700",
        "0800 0500 c0a84d0c",
        "0800 0400 02000000",
      ),
    ],
    [
      "a blackhole has no device",
      (netlink) => netlink.addRoute(0, ownSubnet, protocolOwn),
      "1800 0506",
      hex("02 18 00 00 fe ad 00 06 00000000", "0800 0100 0a052200"),
    ],
    [
      "a link goes up",
      (netlink) => netlink.setLink(7, { mac: null, mtu: null }),
      "1000 0500",
      hex("00 00 0000 07000000 01000000 01000000"),
    ],
    [
      "a link is deleted",
      (netlink) => netlink.deleteLink(7, "flannel.1"),
      "1100 0500",
      hex("00 00 0000 07000000 00000000 00000000"),
    ],
    [
      "a VXLAN device over IPv6, CREATE|EXCL",
      (netlink) =>
        netlink.createDevice({
          kind: "vxlan",
          name: "flannel-v6.1",
          mac,
          mtu: 1430,
          vni: 1,
          parent: 2,
          local: "fc00:77::1",
          port: null,
          learning: false,
          gbp: false,
        }),
      "1000 0506",
      hex(
        "00 00 0000 00000000 00000000 00000000",
        "1100 0300 666c616e6e656c2d76362e3100 000000", // IFNAME flannel-v6.1
        "0a00 0100 b6d1e935dec4 0000",
        "0800 0400 96050000", // MTU 1430
        "0800 0d00 00000000",
        "7000 1200",
        "0a00 0100 76786c616e00 0000",
        "6000 0200",
        "0800 0100 01000000",
        "0800 0300 02000000",
        "1400 1100 fc000077000000000000000000000001", // LOCAL6
        ...["05", "06", "07", "0b", "0c", "0d", "0e"].map((type) => `0500 ${type}00 00 000000`),
      ),
    ],
  ];
  for (const [what, ask, header, body] of rows) {
    const { netlink, sent } = listening();
    ask(netlink);
    t.equal(sent[0], `${hex(header)} ${body}`, what);
  }
});
