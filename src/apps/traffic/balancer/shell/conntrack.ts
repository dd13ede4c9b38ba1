/** Lists and deletes conntrack entries over ctnetlink, in steps. */
import type { Steps } from "../../../../base/steps.ts";
import { errno } from "../../../../host/errno.ts";
import type { Libc } from "../../../../network/host/netlink/libc.ts";
import {
  AF_INET,
  attribute,
  decodeAttributes,
  nestedFlag,
} from "../../../../network/host/netlink/message.ts";
import { RequestSocket } from "../../../../network/host/netlink/request-socket.ts";
import { unlessRefused } from "../../../../network/host/netlink/rtnetlink.ts";
import { NETLINK_NETFILTER } from "../../../../network/host/netlink/socket.ts";
import { socketAddress } from "../../../../network/host/probe/socket-address.ts";
import { challengePacket } from "../core/challenge.ts";
import type { Flow } from "../core/stale-flows.ts";

/** From linux/netfilter/nfnetlink_conntrack.h. */
const message = { get: 0x101, delete: 0x102 } as const;
const CTA = { TUPLE_ORIG: 1, TUPLE_REPLY: 2, STATUS: 3, PROTOINFO: 4, ID: 12, ZONE: 18 } as const;
const TUPLE = { IP: 1, PROTO: 2 } as const;
const IP = { SRC: 1, DST: 2 } as const;
const PROTO = { NUM: 1, SRC_PORT: 2, DST_PORT: 3 } as const;
const PROTOINFO = { TCP: 1, TCP_STATE: 1 } as const;
/** From this state on, both sides have closed. */
const TCP_CONNTRACK_SYN_SENT = 1;
const TCP_CONNTRACK_LAST_ACK = 6;
const IPS_SEEN_REPLY = 2;
const IPS_NAT_MASK = 0x30;
const [SOCK_RAW, SOCK_NONBLOCK, SOCK_CLOEXEC, IPPROTO_RAW] = [3, 0x800, 0x80000, 255];
const protocols: Readonly<Record<number, Flow["protocol"]>> = { 6: "tcp", 17: "udp" };

const header = Buffer.from([AF_INET, 0, 0, 0]);
const list = { operation: "list conntrack entries", type: message.get, flags: 0, parts: [header] };

/** The targets of the open TCP connections that `matches` accepts. Throws NetlinkError. */
export function* connectedTargets(libc: Libc, matches: (flow: Flow) => boolean): Steps<string[]> {
  using socket = new RequestSocket(libc, NETLINK_NETFILTER);
  return yield* socket.dumpSteps(list, (body) => {
    const entry = decodeAttributes(body, 4);
    const flow = flowOf(entry);
    if (flow?.protocol !== "tcp" || !matches(flow)) return null;
    const tcp = decodeAttributes(entry.get(CTA.PROTOINFO)!).get(PROTOINFO.TCP)!;
    const state = decodeAttributes(tcp).get(PROTOINFO.TCP_STATE)![0]!;
    // An attempt that a replica's isolation has dropped stays in this state for two minutes.
    const isUnanswered = state === TCP_CONNTRACK_SYN_SENT && flow.plainSource !== undefined;
    return state < TCP_CONNTRACK_LAST_ACK && !isUnanswered ? flow.targetAddress : null;
  });
}

/** Also resets the clients of established connections. Returns the number of deleted entries. Throws NetlinkError. */
export function* deleteFlows(libc: Libc, isStale: (flow: Flow) => boolean): Steps<number> {
  using socket = new RequestSocket(libc, NETLINK_NETFILTER);
  const stale = yield* socket.dumpSteps(list, (body) => {
    const entry = decodeAttributes(body, 4);
    const flow = flowOf(entry);
    return flow && isStale(flow) ? { flow, identity: identityOf(entry) } : null;
  });
  for (const { flow, identity } of stale) {
    const deletion = { operation: "delete conntrack entry", type: message.delete, flags: 0 };
    unlessRefused([errno.ENOENT], () => socket.change({ ...deletion, parts: [header, ...identity] }));
    if (flow.protocol === "tcp" && flow.isReplied) challenge(libc, flow);
    yield;
  }
  return stale.length;
}

/** Errors are ignored: the client then gets its reset when it next sends something. */
function challenge(libc: Libc, flow: Flow): void {
  const socket = libc.socket(AF_INET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_RAW);
  if (socket < 0) return;
  const packet = challengePacket(flow);
  const destination = socketAddress(flow.clientAddress);
  libc.sendto(socket, packet, packet.length, 0, destination, destination.length);
  libc.close(socket);
}

/** The ID protects a newer entry with the same addresses and ports. */
function identityOf(entry: ReadonlyMap<number, Buffer>): Buffer[] {
  const optional = [CTA.ID, CTA.ZONE].filter((type) => entry.has(type));
  return [
    attribute(CTA.TUPLE_ORIG | nestedFlag, entry.get(CTA.TUPLE_ORIG)!),
    ...optional.map((type) => attribute(type, entry.get(type)!)),
  ];
}

function flowOf(entry: ReadonlyMap<number, Buffer>): Flow | null {
  const status = entry.get(CTA.STATUS)!.readUInt32BE();
  const isReplied = (status & IPS_SEEN_REPLY) !== 0;
  const original = decodeAttributes(entry.get(CTA.TUPLE_ORIG)!);
  const ports = decodeAttributes(original.get(TUPLE.PROTO)!);
  const protocol = protocols[ports.get(PROTO.NUM)![0]!];
  if (!protocol) return null;
  const reply = decodeAttributes(entry.get(CTA.TUPLE_REPLY)!);
  const addresses = decodeAttributes(original.get(TUPLE.IP)!);
  return {
    protocol,
    plainSource: status & IPS_NAT_MASK ? undefined : addresses.get(IP.SRC)!.join("."),
    clientAddress: addresses.get(IP.SRC)!.join("."),
    clientPort: ports.get(PROTO.SRC_PORT)!.readUInt16BE(),
    address: addresses.get(IP.DST)!.join("."),
    port: ports.get(PROTO.DST_PORT)!.readUInt16BE(),
    targetAddress: decodeAttributes(reply.get(TUPLE.IP)!).get(IP.SRC)!.join("."),
    targetPort: decodeAttributes(reply.get(TUPLE.PROTO)!).get(PROTO.SRC_PORT)!.readUInt16BE(),
    isReplied,
  };
}
