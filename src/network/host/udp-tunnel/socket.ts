/** The tunnel's UDP socket: a plain descriptor, since the thread that reads it has no use for an object of Node. */

import { errnoName } from "../../../host/errno.ts";
import type { AddressText } from "../../core/address.ts";
import type { Offload } from "../../core/udp-tunnel/offloads.ts";
import type { Libc } from "../netlink/libc.ts";
import { AF_INET } from "../netlink/message.ts";
import { setOption } from "../netlink/socket.ts";
import { socketAddress } from "../probe/socket-address.ts";
import { TunnelError } from "./errors.ts";

/** SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC */
const datagrams = 0o2004002;
const SOL_SOCKET = 1;
/** A tunnel that was just closed may still have the port for a moment. A real flanneld does not share, so it is noticed. */
const SO_REUSEADDR = 2;
/** Large buffers let a burst wait. SO_SNDBUFFORCE and SO_RCVBUFFORCE exceed the host's limits, but fail in a user namespace. */
const bufferOptions = [
  { forced: 32, limited: 7 },
  { forced: 33, limited: 8 },
] as const;
const bufferBytes = 7 * 1024 * 1024;
export const SOL_UDP = 17;
export const UDP_SEGMENT = 103;
export const UDP_GRO = 104;

const refusals = new Map([
  [98, "port is in use by another process; check whether flanneld is still running"],
  [99, "address is not assigned to this host"],
]);

/**
 * A socket bound to `at`. Its path-MTU mode stays the default, so packets leave with "don't fragment" set (flannel.md 4.3).
 * The caller closes it. Throws TunnelError.
 */
export function openTunnelSocket(at: { address: AddressText; port: number }, libc: Libc): number {
  const descriptor = libc.socket(AF_INET, datagrams, 0);
  setOption(libc, descriptor, SOL_SOCKET, SO_REUSEADDR, 1);
  for (const { forced, limited } of bufferOptions) {
    if (!setOption(libc, descriptor, SOL_SOCKET, forced, bufferBytes))
      setOption(libc, descriptor, SOL_SOCKET, limited, bufferBytes);
  }
  const address = socketAddress(at.address, at.port);
  if (descriptor >= 0 && libc.bind(descriptor, address, address.length) === 0) return descriptor;
  const errno = libc.errno();
  if (descriptor >= 0) libc.close(descriptor);
  throw new TunnelError(`UDP ${at.address}:${at.port}: ${refusals.get(errno) ?? errnoName(errno)}`, {
    code: "tunnel.address",
    ...at,
    errno,
  });
}

/** Enables the socket's offloads among `wanted`, and returns those that the kernel has. */
export function enableSocketOffloads(descriptor: number, wanted: readonly Offload[], libc: Libc): Offload[] {
  return wanted.filter((offload) => {
    // A segment size of 0 only probes: each message states its own.
    if (offload === "gso") return setOption(libc, descriptor, SOL_UDP, UDP_SEGMENT, 0);
    return offload === "gro" && setOption(libc, descriptor, SOL_UDP, UDP_GRO, 1);
  });
}
