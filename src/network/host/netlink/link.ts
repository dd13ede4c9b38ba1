/** Links: RTM_NEWLINK, RTM_DELLINK, RTM_GETLINK and ifinfomsg (flannel.md 7). Pure codec. */
import type { Mac } from "../../core/mac.ts";
import { attribute, decodeAttributes, nested, readString, u32, zeroEnded } from "./message.ts";

export const linkType = { NEW: 16, DEL: 17, GET: 18 } as const;
/** Interface flag: administratively up. */
export const IFF_UP = 1;

const IFLA = { ADDRESS: 1, IFNAME: 3, MTU: 4, TXQLEN: 13, LINKINFO: 18, NUM_TX_QUEUES: 31 } as const;
const INFO = { KIND: 1, DATA: 2 } as const;
/** A link as the kernel describes it. */
export interface Link {
  readonly index: number;
  readonly name: string;
  readonly up: boolean;
  readonly mtu: number;
  readonly mac: Mac | null;
  /** Empty for hardware and the loopback. */
  readonly kind: string;
  /** Attributes of the kind, undecoded; a copy, since the receive buffer is used again. */
  readonly data: Buffer | null;
}

/** ifinfomsg, 16 bytes. */
export function encodeLinkBody(options: { index?: number; flags?: number; change?: number } = {}): Buffer {
  const body = Buffer.alloc(16);
  body.writeInt32LE(options.index ?? 0, 4);
  body.writeUInt32LE(options.flags ?? 0, 8);
  body.writeUInt32LE(options.change ?? 0, 12);
  return body;
}

/** The request for one link by name. */
export function encodeLinkQuery(name: string): Buffer[] {
  return [encodeLinkBody(), zeroEnded(IFLA.IFNAME, name)];
}

/** A new link of that kind. */
export function encodeNewLink(
  { name, kind, mac, mtu }: { name: string; kind: string; mac: Mac | null; mtu: number },
  data: readonly Buffer[],
): Buffer[] {
  return [
    encodeLinkBody(),
    zeroEnded(IFLA.IFNAME, name),
    ...(mac === null ? [] : [attribute(IFLA.ADDRESS, macBytes(mac))]),
    u32(IFLA.MTU, mtu),
    u32(IFLA.TXQLEN, 0),
    nested(IFLA.LINKINFO, [
      zeroEnded(INFO.KIND, kind),
      ...(data.length > 0 ? [nested(INFO.DATA, data)] : []),
    ]),
  ];
}

/** A device that no kernel makes, since it is to have no queue. Whether the kernel knows its kind is looked at before that. */
export function encodeKindQuestion(kind: string): Buffer[] {
  return [
    encodeLinkBody(),
    zeroEnded(IFLA.IFNAME, "flannel-probe"),
    u32(IFLA.NUM_TX_QUEUES, 0),
    nested(IFLA.LINKINFO, [zeroEnded(INFO.KIND, kind)]),
  ];
}

/** Sets a link up, with another MAC or MTU where one is given. */
export function encodeLinkChange(index: number, change: { mac: Mac | null; mtu: number | null }): Buffer[] {
  return [
    encodeLinkBody({ index, flags: IFF_UP, change: IFF_UP }),
    ...(change.mac === null ? [] : [attribute(IFLA.ADDRESS, macBytes(change.mac))]),
    ...(change.mtu === null ? [] : [u32(IFLA.MTU, change.mtu)]),
  ];
}

/** The body of a NEW or DEL message, as in dumps and notifications. */
export function decodeLink(body: Buffer): Link {
  const attributes = decodeAttributes(body, 16);
  const info = attributes.get(IFLA.LINKINFO);
  const details = info ? decodeAttributes(info) : null;
  const kind = details?.get(INFO.KIND);
  const data = details?.get(INFO.DATA);
  const mac = attributes.get(IFLA.ADDRESS);
  return {
    index: body.readInt32LE(4),
    name: readString(attributes.get(IFLA.IFNAME) ?? Buffer.alloc(0)),
    up: (body.readUInt32LE(8) & IFF_UP) !== 0,
    mtu: attributes.get(IFLA.MTU)?.readUInt32LE(0) ?? 0,
    mac: mac?.length === 6 ? formatMac(mac) : null,
    kind: kind ? readString(kind) : "",
    data: data ? Buffer.from(data) : null,
  };
}

export function macBytes(mac: Mac): Buffer {
  return Buffer.from(mac.replaceAll(":", ""), "hex");
}

export function formatMac(bytes: Buffer): Mac {
  return (bytes.toString("hex").match(/../g) ?? []).join(":") as Mac;
}
