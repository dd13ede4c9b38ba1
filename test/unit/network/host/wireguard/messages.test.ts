/** The codec against bytes written down from flannel.md 4.5 and 7, little-endian, one attribute a line: this kernel has no WireGuard. */
import { test } from "tap";
import { encodeDevice } from "../../../../../src/network/host/netlink/device.ts";
import {
  decodeFamily,
  decodeWireguard,
  encodeDeviceQuery,
  encodeDeviceSetup,
  encodeFamilyQuery,
  encodePeer,
  encodePeerRemoval,
  mergePeers,
} from "../../../../../src/network/host/wireguard/messages.ts";

const hex = (...lines: string[]): string => lines.join("").replaceAll(" ", "");
const key = (byte: string): string => Buffer.from(byte.repeat(32), "hex").toString("base64");
const device = { name: "flannel-wg", privateKey: key("11"), port: 51820 };
const peer = {
  publicKey: key("22"),
  presharedKey: null,
  address: "192.168.77.12",
  port: 51820,
  keepalive: 25,
  subnets: ["10.5.39.0/24"],
};

/** What every SET_DEVICE begins with. */
const access = [
  "01 01 0000", // genlmsghdr: SET_DEVICE, version 1
  "0f00 0200 666c616e6e656c2d776700 00", // IFNAME flannel-wg
  `2400 0300 ${"11".repeat(32)}`, // PRIVATE_KEY
  "0600 0600 6cca 0000", // LISTEN_PORT
];

test("requests, byte for byte", async (t) => {
  const rows: Array<[string, Buffer[], string]> = [
    [
      "the link",
      encodeDevice({
        kind: "wireguard",
        name: "flannel-wg",
        mac: null,
        mtu: 1420,
        publicKey: key("33"),
        port: 51820,
      }),
      hex(
        "00 00 0000 00000000 00000000 00000000", // ifinfomsg
        "0f00 0300 666c616e6e656c2d776700 00", // IFNAME
        "0800 0400 8c050000", // MTU
        "0800 0d00 00000000", // TXQLEN
        "1400 1200", // LINKINFO
        "0e00 0100 776972656775617264 00 0000", // KIND wireguard
      ),
    ],
    [
      "the family's number is asked for",
      encodeFamilyQuery("wireguard"),
      hex("03 01 0000", "0e00 0200 776972656775617264 00 0000"),
    ],
    [
      "a device is read",
      encodeDeviceQuery("flannel-wg"),
      hex("00 01 0000", "0f00 0200 666c616e6e656c2d776700 00"),
    ],
    ["a device is set up", encodeDeviceSetup(device), hex(...access, "0800 0500 01000000")],
    [
      "a peer",
      encodePeer(device, peer),
      hex(
        ...access,
        "9400 0880", // PEERS, nested
        "9000 0080", // the first
        `2400 0100 ${"22".repeat(32)}`, // PUBLIC_KEY
        "0800 0300 02000000", // FLAGS REPLACE_ALLOWEDIPS
        `2400 0200 ${"00".repeat(32)}`, // PRESHARED_KEY: zeros remove an earlier one
        "1400 0400 0200 ca6c c0a84d0c 0000000000000000", // ENDPOINT sockaddr_in
        "0600 0500 1900 0000", // PERSISTENT_KEEPALIVE_INTERVAL
        "2000 0980", // ALLOWEDIPS, nested
        "1c00 0080", // the first
        "0600 0100 0200 0000", // FAMILY
        "0800 0200 0a052700", // IPADDR
        "0500 0300 18 000000", // CIDR_MASK
      ),
    ],
    [
      "a peer over IPv6, with a preshared key",
      encodePeer(device, {
        ...peer,
        presharedKey: key("44"),
        address: "fc00:77::2",
        port: 51821,
        keepalive: 0,
        subnets: ["fc00:5:0:2::/64"],
      }),
      hex(
        ...access,
        "ac00 0880",
        "a800 0080",
        `2400 0100 ${"22".repeat(32)}`,
        "0800 0300 02000000",
        `2400 0200 ${"44".repeat(32)}`, // PRESHARED_KEY
        "2000 0400 0a00 ca6d 00000000 fc000077000000000000000000000002 00000000", // ENDPOINT sockaddr_in6
        "0600 0500 0000 0000",
        "2c00 0980",
        "2800 0080",
        "0600 0100 0a00 0000",
        "1400 0200 fc000005000000020000000000000000",
        "0500 0300 40 000000",
      ),
    ],
    [
      "a peer is removed",
      encodePeerRemoval(device, peer.publicKey),
      hex(...access, "3400 0880", "3000 0080", `2400 0100 ${"22".repeat(32)}`, "0800 0300 01000000"),
    ],
  ];
  for (const [what, parts, expected] of rows) t.equal(Buffer.concat(parts).toString("hex"), expected, what);
});

test("answers", async (t) => {
  const bytes = (...lines: string[]): Buffer => Buffer.from(hex(...lines), "hex");
  t.equal(
    decodeFamily(bytes("01 02 0000", "0e00 0200 776972656775617264 00 0000", "0600 0100 2100 0000")),
    0x21,
  );
  const [, ...body] = encodePeer(device, { ...peer, subnets: ["10.5.39.0/24", "fc00:5:0:2::/64"] });
  const publicKey = bytes(`2400 0400 ${"33".repeat(32)}`);
  const answer = Buffer.concat([bytes("00 01 0000"), publicKey, ...body]);
  t.same(decodeWireguard(answer), {
    publicKey: key("33"),
    port: 51820,
    peers: [{ ...peer, subnets: ["10.5.39.0/24", "fc00:5:0:2::/64"] }],
  });
  t.same(
    decodeWireguard(bytes("00 01 0000")),
    { publicKey: null, port: null, peers: [] },
    "a part of little",
  );
});

test("a peer that is split across two parts of a dump keeps its settings", async (t) => {
  const whole = { ...peer, presharedKey: key("44") };
  const continuation = hex(
    "00 01 0000",
    "4c00 0880", // PEERS
    "4800 0080",
    `2400 0100 ${"22".repeat(32)}`, // PUBLIC_KEY, and no other setting
    "2000 0980 1c00 0080 0600 0100 0200 0000 0800 0200 0a052800 0500 0300 18 000000", // ALLOWEDIPS
  );
  const parts = [Buffer.concat(encodePeer(device, whole)), Buffer.from(continuation, "hex")];
  t.same(mergePeers(parts.map(decodeWireguard)), [{ ...whole, subnets: ["10.5.39.0/24", "10.5.40.0/24"] }]);
});
