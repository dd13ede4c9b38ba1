/** Generic netlink's family "wireguard" (flannel.md 4.5 and 7). Pure codec; keys are base64 outside and bytes inside. */
import type { PrefixText } from "../../core/address.ts";
import { addressText, prefixParts } from "../../core/address.ts";
import type { WireguardPeer } from "../../core/kernel-state.ts";
import {
  AF_INET,
  attribute,
  decodeAttributeList,
  decodeAttributes,
  familyNumber,
  nestedFlag,
  u8,
  u16,
  u32,
  zeroEnded,
} from "../netlink/message.ts";
import { socketAddress } from "../probe/socket-address.ts";

/** The family that knows all families, by whose answer the others are addressed. */
export const nlctrl = 16;
const CTRL = { GETFAMILY: 3, FAMILY_ID: 1, FAMILY_NAME: 2 } as const;
const command = { GET_DEVICE: 0, SET_DEVICE: 1 } as const;
const DEVICE = { IFNAME: 2, PRIVATE_KEY: 3, PUBLIC_KEY: 4, FLAGS: 5, LISTEN_PORT: 6, PEERS: 8 } as const;
const REPLACE_PEERS = 1;
const PEER = { PUBLIC_KEY: 1, PRESHARED_KEY: 2, FLAGS: 3, ENDPOINT: 4, KEEPALIVE: 5, ALLOWEDIPS: 9 } as const;
const REMOVE_ME = 1;
const REPLACE_ALLOWEDIPS = 2;
const ALLOWEDIP = { FAMILY: 1, IPADDR: 2, CIDR_MASK: 3 } as const;

/** genlmsghdr, 4 bytes. */
function header(code: number): Buffer {
  return Buffer.from([code, 1, 0, 0]);
}

/** An attribute that holds attributes, and says so: this family insists. */
function list(type: number, parts: readonly Buffer[]): Buffer {
  return attribute(type | nestedFlag, Buffer.concat(parts));
}

/** Asks nlctrl for a family's number. */
export function encodeFamilyQuery(name: string): Buffer[] {
  return [header(CTRL.GETFAMILY), zeroEnded(CTRL.FAMILY_NAME, name)];
}

export function decodeFamily(body: Buffer): number | null {
  return decodeAttributes(body, 4).get(CTRL.FAMILY_ID)?.readUInt16LE(0) ?? null;
}

/** Asks for a device with its peers. */
export function encodeDeviceQuery(name: string): Buffer[] {
  return [header(command.GET_DEVICE), zeroEnded(DEVICE.IFNAME, name)];
}

/** What every request to a device carries. */
export interface WireguardAccess {
  readonly name: string;
  readonly privateKey: string;
  readonly port: number;
}

/** By itself, it replaces the device's key and keeps its peers. */
export function encodeAccess({ name, privateKey, port }: WireguardAccess): Buffer[] {
  return [
    header(command.SET_DEVICE),
    zeroEnded(DEVICE.IFNAME, name),
    attribute(DEVICE.PRIVATE_KEY, Buffer.from(privateKey, "base64")),
    u16(DEVICE.LISTEN_PORT, port),
  ];
}

/** A new device: its key and port, and no peers. */
export function encodeDeviceSetup(device: WireguardAccess): Buffer[] {
  return [...encodeAccess(device), u32(DEVICE.FLAGS, REPLACE_PEERS)];
}

/** One peer, in the place of what the device knows under its key. */
export function encodePeer(device: WireguardAccess, peer: Omit<WireguardPeer, "device">): Buffer[] {
  const parts = [
    attribute(PEER.PUBLIC_KEY, Buffer.from(peer.publicKey, "base64")),
    u32(PEER.FLAGS, REPLACE_ALLOWEDIPS),
    // Without the attribute the kernel keeps the old key; 32 zero bytes remove it.
    attribute(
      PEER.PRESHARED_KEY,
      peer.presharedKey === null ? Buffer.alloc(32) : Buffer.from(peer.presharedKey, "base64"),
    ),
    attribute(PEER.ENDPOINT, socketAddress(peer.address, peer.port)),
    u16(PEER.KEEPALIVE, peer.keepalive),
    list(PEER.ALLOWEDIPS, peer.subnets.map(allowedIp)),
  ];
  return [...encodeAccess(device), list(DEVICE.PEERS, [list(0, parts)])];
}

export function encodePeerRemoval(device: WireguardAccess, publicKey: string): Buffer[] {
  const parts = [attribute(PEER.PUBLIC_KEY, Buffer.from(publicKey, "base64")), u32(PEER.FLAGS, REMOVE_ME)];
  return [...encodeAccess(device), list(DEVICE.PEERS, [list(0, parts)])];
}

function allowedIp(subnet: PrefixText): Buffer {
  const { address, length } = prefixParts(subnet)!;
  return list(0, [
    u16(ALLOWEDIP.FAMILY, familyNumber(subnet)),
    attribute(ALLOWEDIP.IPADDR, address),
    u8(ALLOWEDIP.CIDR_MASK, length),
  ]);
}

/** A device as one part of the kernel's answer tells it; a device with many peers comes in several. */
export interface WireguardPart {
  readonly publicKey: string | null;
  readonly port: number | null;
  readonly peers: readonly Omit<WireguardPeer, "device">[];
}

export function decodeWireguard(body: Buffer): WireguardPart {
  const attributes = decodeAttributes(body, 4);
  const peers = attributes.get(DEVICE.PEERS);
  return {
    publicKey: attributes.get(DEVICE.PUBLIC_KEY)?.toString("base64") ?? null,
    port: attributes.get(DEVICE.LISTEN_PORT)?.readUInt16LE(0) ?? null,
    peers: peers ? decodeAttributeList(peers).map(decodePeer) : [],
  };
}

/** The peers of a whole dump. A peer that continues in the next part repeats only its public key, followed by more subnets. */
export function mergePeers(parts: readonly WireguardPart[]): Omit<WireguardPeer, "device">[] {
  const peers = new Map<string, Omit<WireguardPeer, "device">>();
  for (const peer of parts.flatMap((part) => part.peers)) {
    const first = peers.get(peer.publicKey);
    peers.set(peer.publicKey, first ? { ...first, subnets: [...first.subnets, ...peer.subnets] } : peer);
  }
  return [...peers.values()];
}

function decodePeer(bytes: Buffer): Omit<WireguardPeer, "device"> {
  const attributes = decodeAttributes(bytes);
  const endpoint = attributes.get(PEER.ENDPOINT);
  const presharedKey = attributes.get(PEER.PRESHARED_KEY);
  const allowed = attributes.get(PEER.ALLOWEDIPS);
  return {
    publicKey: attributes.get(PEER.PUBLIC_KEY)?.toString("base64") ?? "",
    // All zeros are none.
    presharedKey: presharedKey?.some((byte) => byte !== 0) ? presharedKey.toString("base64") : null,
    address: endpoint ? endpointAddress(endpoint) : "",
    port: endpoint?.readUInt16BE(2) ?? 0,
    keepalive: attributes.get(PEER.KEEPALIVE)?.readUInt16LE(0) ?? 0,
    subnets: allowed ? decodeAttributeList(allowed).map(decodeAllowedIp) : [],
  };
}

function endpointAddress(endpoint: Buffer): string {
  return addressText(
    endpoint.readUInt16LE(0) === AF_INET ? endpoint.subarray(4, 8) : endpoint.subarray(8, 24),
  );
}

function decodeAllowedIp(bytes: Buffer): PrefixText {
  const attributes = decodeAttributes(bytes);
  return `${addressText(attributes.get(ALLOWEDIP.IPADDR)!)}/${attributes.get(ALLOWEDIP.CIDR_MASK)![0]}`;
}
