/**
 * Traffic control filters (tc-u32(8), tc-mirred(8)) that let a packet arrive a second time. For each interface:
 *
 *     tc filter add dev lo egress prio PRIORITY protocol ip u32 match u32 0 0 indev eth0 action mirred ingress redirect dev eth0
 *
 * A packet that has arrived on an interface leaves through lo only if an nftables rule has sent a copy there.
 */
import { errno } from "../../host/errno.ts";
import { familyOf, isWithin, type PrefixText } from "../core/address.ts";
import type { Libc } from "./netlink/libc.ts";
import { attribute, decodeAttributes, flag, nested, readString, zeroEnded } from "./netlink/message.ts";
import { RequestSocket } from "./netlink/request-socket.ts";
import { unlessRefused } from "./netlink/rtnetlink.ts";
import { addressTable } from "./netlink/tables.ts";
import type { ContainerLink } from "./netns/container-link.ts";
import { Links } from "./netns/links.ts";

const RTM = { NEWQDISC: 36, DELQDISC: 37, NEWTFILTER: 44, DELTFILTER: 45, GETTFILTER: 46 } as const;
const TCA = { KIND: 1, OPTIONS: 2 } as const;
const TCA_U32 = { SEL: 5, ACT: 7, INDEV: 8 } as const;
const TCA_MIRRED_PARMS = 2;
const TCA_INGRESS_REDIR = 3;
const TC_ACT_STOLEN = 4;
const TC_U32_TERMINAL = 1;
const TC_H = { CLSACT: 0xffff_fff1, INGRESS: 0xffff_fff2, EGRESS: 0xffff_fff3 } as const;
const clsactHandle = 0xffff_0000;
const loopbackIndex = 1;
/** The filters' priority, and ETH_P_IP in network order. */
const ownInfo = 0xa590_0008;
const messageBytes = 20;

interface Filter {
  readonly handle: number;
  readonly info: number;
  /** Null if the interface no longer exists. */
  readonly device: string | null;
}

/** Covers the interfaces with an IPv4 address outside `overlay`, and returns their names. Throws NetlinkError. */
export function ensureReinjection(libc: Libc, overlay: PrefixText): string[] {
  const links = externalLinks(libc, overlay);
  using socket = new RequestSocket(libc);
  // The entries without a node number are the classifier and its hash table.
  const present = filtersAt(socket, TC_H.EGRESS).filter(
    ({ info, handle }) => info === ownInfo && (handle & 0xfff) !== 0,
  );
  const covered = links.filter(
    (link) =>
      present.some(({ device }) => device === link.name) ||
      unlessRefused([errno.ENODEV], () => addFilter(socket, link)),
  );
  for (const { handle, device } of present)
    if (!links.some(({ name }) => name === device)) deleteFilters(socket, handle);
  return covered.map(({ name }) => name).sort();
}

/** The qdisc stays if another program uses it. Throws NetlinkError. */
export function removeReinjection(libc: Libc): void {
  using socket = new RequestSocket(libc);
  const filters = [TC_H.INGRESS, TC_H.EGRESS].flatMap((parent) => filtersAt(socket, parent));
  if (!filters.some(({ info }) => info === ownInfo)) return;
  if (filters.some(({ info }) => info !== ownInfo)) deleteFilters(socket, 0);
  else socket.change({ operation: "delete the qdisc of lo", type: RTM.DELQDISC, flags: 0, parts: qdisc() });
}

function externalLinks(libc: Libc, overlay: PrefixText): ContainerLink[] {
  const links = new Links(libc);
  try {
    const indexes = links
      .list(addressTable(0))
      .filter(({ prefix }) => familyOf(prefix) === "ipv4" && !isWithin(prefix, overlay))
      .map(({ index }) => index)
      .filter((index) => index !== loopbackIndex);
    return [...new Set(indexes)].flatMap((index) => links.byIndex(index) ?? []);
  } finally {
    links.close();
  }
}

function filtersAt(socket: RequestSocket, parent: number): Filter[] {
  const request = { operation: "list the filters of lo", type: RTM.GETTFILTER, flags: 0 };
  return socket.dump({ ...request, parts: [message({ handle: 0, parent, info: 0 })] }, (body) => {
    const info = body.readUInt32LE(16);
    const options = info === ownInfo && decodeAttributes(body, messageBytes).get(TCA.OPTIONS);
    const device = options && decodeAttributes(options).get(TCA_U32.INDEV);
    return { handle: body.readUInt32LE(8), info, device: device ? readString(device) : null };
  });
}

function addFilter(socket: RequestSocket, { name, index }: ContainerLink): void {
  // Without EXCL, this accepts an existing qdisc, but only one of the same kind.
  socket.change({ operation: "add a clsact qdisc", type: RTM.NEWQDISC, flags: flag.CREATE, parts: qdisc() });
  // struct tc_u32_sel with one key, whose empty mask matches every packet.
  const selector = Buffer.alloc(32);
  selector[0] = TC_U32_TERMINAL;
  selector[2] = 1;
  // struct tc_mirred
  const redirect = Buffer.alloc(28);
  redirect.writeInt32LE(TC_ACT_STOLEN, 8);
  redirect.writeInt32LE(TCA_INGRESS_REDIR, 20);
  redirect.writeUInt32LE(index, 24);
  const action = [
    zeroEnded(TCA.KIND, "mirred"),
    nested(TCA.OPTIONS, [attribute(TCA_MIRRED_PARMS, redirect)]),
  ];
  socket.change({
    operation: "add a u32 filter with a mirred action",
    type: RTM.NEWTFILTER,
    flags: flag.CREATE | flag.EXCL,
    parts: [
      message({ handle: 0, parent: TC_H.EGRESS, info: ownInfo }),
      zeroEnded(TCA.KIND, "u32"),
      nested(TCA.OPTIONS, [
        attribute(TCA_U32.SEL, selector),
        zeroEnded(TCA_U32.INDEV, name),
        nested(TCA_U32.ACT, [nested(1, action)]),
      ]),
    ],
  });
}

/** The handle 0 stands for all of them. */
function deleteFilters(socket: RequestSocket, handle: number): void {
  const parts = [message({ handle, parent: TC_H.EGRESS, info: ownInfo })];
  socket.change({ operation: "delete a filter of lo", type: RTM.DELTFILTER, flags: 0, parts });
}

function qdisc(): Buffer[] {
  return [message({ handle: clsactHandle, parent: TC_H.CLSACT, info: 0 }), zeroEnded(TCA.KIND, "clsact")];
}

/** struct tcmsg, for lo. */
function message({ handle, parent, info }: Record<"handle" | "parent" | "info", number>): Buffer {
  const body = Buffer.alloc(messageBytes);
  body.writeInt32LE(loopbackIndex, 4);
  body.writeUInt32LE(handle, 8);
  body.writeUInt32LE(parent, 12);
  body.writeUInt32LE(info, 16);
  return body;
}
