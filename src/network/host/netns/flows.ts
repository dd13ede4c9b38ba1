/**
 * Flows that the kernel remembers (ctnetlink). One of UDP is the same for as long as packets come, so a client that never falls silent would go on
 * talking to a container that is gone, or to the host itself, after a port was published anew.
 */
import { errno } from "../../../host/errno.ts";
import type { Libc } from "../netlink/libc.ts";
import { attribute, decodeAttributes, nestedFlag } from "../netlink/message.ts";
import { RequestSocket } from "../netlink/request-socket.ts";
import { unlessRefused } from "../netlink/rtnetlink.ts";
import { NETLINK_NETFILTER } from "../netlink/socket.ts";

/** NFNL_SUBSYS_CTNETLINK with IPCTNL_MSG_CT_GET and IPCTNL_MSG_CT_DELETE. */
const message = { get: 0x101, delete: 0x102 } as const;
const TUPLE_ORIG = 1;
const TUPLE_PROTO = 2;
const PROTO = { NUM: 1, DST_PORT: 3 } as const;
const udp = 17;

/** A flow as it began: what identifies it to the kernel. */
interface Flow {
  readonly family: number;
  readonly tuple: Buffer;
}

/** Forgets flows of UDP to these ports; the next packet begins a new one. Throws NetlinkError. */
export function forgetFlows(libc: Libc, ports: readonly number[]): void {
  using socket = new RequestSocket(libc, NETLINK_NETFILTER);
  const request = { operation: "list conntrack entries", type: message.get, flags: 0, parts: [header(0)] };
  const flows = socket.dump(request, (body) => flowTo(body, ports));
  for (const { family, tuple } of flows) {
    const parts = [header(family), attribute(TUPLE_ORIG | nestedFlag, tuple)];
    const deletion = { operation: "delete conntrack entry", type: message.delete, flags: 0, parts };
    // The flow may have ended by itself.
    unlessRefused([errno.ENOENT], () => socket.change(deletion));
  }
}

/** nfgenmsg; family 0 is all. */
function header(family: number): Buffer {
  return Buffer.from([family, 0, 0, 0]);
}

function flowTo(body: Buffer, ports: readonly number[]): Flow | null {
  const tuple = decodeAttributes(body, 4).get(TUPLE_ORIG);
  const protocol = tuple && decodeAttributes(tuple).get(TUPLE_PROTO);
  if (!protocol) return null;
  const fields = decodeAttributes(protocol);
  const isWanted =
    fields.get(PROTO.NUM)?.[0] === udp && ports.includes(fields.get(PROTO.DST_PORT)?.readUInt16BE() ?? 0);
  // The buffer is used again for the next part of the dump.
  return isWanted ? { family: body[0]!, tuple: Buffer.from(tuple) } : null;
}
