/** Bridges, pairs and ports as netlink messages (flannel.md 6.3 and 7). Pure codec. */
import type { Mac } from "../../core/mac.ts";
import { encodeLinkBody, formatMac, IFF_UP, macBytes } from "../netlink/link.ts";
import { attribute, decodeAttributes, nested, readString, u8, u32, zeroEnded } from "../netlink/message.ts";

const IFLA = {
  ADDRESS: 1,
  IFNAME: 3,
  MTU: 4,
  LINK: 5,
  MASTER: 10,
  PROTINFO: 12,
  OPERSTATE: 16,
  LINKINFO: 18,
  IFALIAS: 20,
  GROUP: 27,
  NET_NS_FD: 28,
} as const;
const INFO = { KIND: 1, DATA: 2, SLAVE_DATA: 5 } as const;
const VETH_INFO_PEER = 1;
const BRPORT = { MODE: 4, ISOLATED: 33 } as const;
const nestedFlag = 0x8000;
const bridgeFamily = 7;
/** IF_OPER_UP */
const operational = 6;

export interface ContainerLink {
  readonly index: number;
  readonly name: string;
  /** `bridge`, `veth`; empty for hardware and the loopback. */
  readonly kind: string;
  readonly mac: string;
  readonly mtu: number;
  /** Index of the bridge that it is a port of, or 0. */
  readonly master: number;
  /** Index of the other end, for a pair. */
  readonly peer: number;
  readonly up: boolean;
  /** Whether packets pass: a pair's end needs the other end up, too. */
  readonly carries: boolean;
  readonly alias: string;
  /** Meaningful only for a port of a bridge. */
  readonly options: PortOptions;
}

export interface PortOptions {
  readonly hairpin: boolean;
  readonly isolated: boolean;
}

export interface LinkChange {
  readonly group?: number;
  readonly master?: number;
  readonly mac?: string;
  readonly alias?: string;
}

/** One end of a pair that is to be made. */
export interface PairEnd {
  readonly name: string;
  readonly mtu: number;
  readonly mac: string | null;
}

export function encodeBridge(name: string, mtu: number): Buffer[] {
  const info = nested(IFLA.LINKINFO, [zeroEnded(INFO.KIND, "bridge")]);
  return [encodeLinkBody(), zeroEnded(IFLA.IFNAME, name), u32(IFLA.MTU, mtu), info];
}

export function encodeVethQuery(): Buffer[] {
  return [encodeLinkBody(), nested(IFLA.LINKINFO, [zeroEnded(INFO.KIND, "veth")])];
}

/** A pair with one end in the namespace of the socket and the other in that behind `fd`. */
export function encodePair(here: PairEnd, there: PairEnd, fd: number): Buffer[] {
  const peer = nested(VETH_INFO_PEER, [encodeLinkBody(), ...encodeEnd(there), u32(IFLA.NET_NS_FD, fd)]);
  const info = nested(IFLA.LINKINFO, [zeroEnded(INFO.KIND, "veth"), nested(INFO.DATA, [peer])]);
  return [encodeLinkBody(), ...encodeEnd(here), info];
}

function encodeEnd({ name, mtu, mac }: PairEnd): Buffer[] {
  return [zeroEnded(IFLA.IFNAME, name), u32(IFLA.MTU, mtu), ...(mac === null ? [] : [encodeMac(mac)])];
}

/** Sets a link up; with a master it becomes a port of that bridge. */
export function encodeUp(index: number, { master, mac, alias, group }: LinkChange): Buffer[] {
  return [
    encodeLinkBody({ index, flags: IFF_UP, change: IFF_UP }),
    ...(mac === undefined ? [] : [encodeMac(mac)]),
    ...(alias === undefined ? [] : [attribute(IFLA.IFALIAS, Buffer.from(alias))]),
    ...(group === undefined ? [] : [u32(IFLA.GROUP, group)]),
    ...(master === undefined ? [] : [u32(IFLA.MASTER, master)]),
  ];
}

export function encodePort(index: number, { hairpin, isolated }: PortOptions): Buffer[] {
  const body = encodeLinkBody({ index });
  body[0] = bridgeFamily;
  const options = [u8(BRPORT.MODE, hairpin ? 1 : 0), u8(BRPORT.ISOLATED, isolated ? 1 : 0)];
  return [body, nested(IFLA.PROTINFO | nestedFlag, options)];
}

export function decodeContainerLink(body: Buffer): ContainerLink {
  const attributes = decodeAttributes(body, 16);
  const number = (type: number): number => attributes.get(type)?.readUInt32LE(0) ?? 0;
  const information = decodeAttributes(attributes.get(IFLA.LINKINFO) ?? Buffer.alloc(0));
  const kind = information.get(INFO.KIND);
  const port = decodeAttributes(information.get(INFO.SLAVE_DATA) ?? Buffer.alloc(0));
  return {
    index: body.readInt32LE(4),
    name: readString(attributes.get(IFLA.IFNAME) ?? Buffer.alloc(0)),
    kind: kind ? readString(kind) : "",
    mac: formatMac(attributes.get(IFLA.ADDRESS) ?? Buffer.alloc(0)),
    mtu: number(IFLA.MTU),
    master: number(IFLA.MASTER),
    peer: number(IFLA.LINK),
    up: (body.readUInt32LE(8) & IFF_UP) !== 0,
    carries: attributes.get(IFLA.OPERSTATE)?.[0] === operational,
    alias: readString(attributes.get(IFLA.IFALIAS) ?? Buffer.alloc(0)),
    options: { hairpin: port.get(BRPORT.MODE)?.[0] === 1, isolated: port.get(BRPORT.ISOLATED)?.[0] === 1 },
  };
}

function encodeMac(mac: string): Buffer {
  return attribute(IFLA.ADDRESS, macBytes(mac as Mac));
}
