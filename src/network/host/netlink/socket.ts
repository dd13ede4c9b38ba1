/** What all netlink sockets have in common: they are raw and never block. */

import { errnoName } from "../../../host/errno.ts";
import { NetlinkError } from "./errors.ts";
import type { Libc } from "./libc.ts";

const AF_NETLINK = 16;
const SOCK_RAW = 3;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
export const NETLINK_ROUTE = 0;
export const NETLINK_NETFILTER = 12;
export const NETLINK_GENERIC = 16;
export const SOL_NETLINK = 270;
export const option = { ADD_MEMBERSHIP: 1, CAP_ACK: 10, EXT_ACK: 11, GET_STRICT_CHK: 12 } as const;

/** The kernel fills at most 32 KiB per part of a dump when the reader offers as much. */
export const receiveBytes = 64 * 1024;

/** Throws netlink.unavailable. */
export function openSocket(libc: Libc, protocol: number): number {
  const fd = libc.socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
  const address = Buffer.alloc(12);
  address.writeUInt16LE(AF_NETLINK, 0);
  if (fd >= 0 && libc.bind(fd, address, address.length) === 0) return fd;
  const code = libc.errno();
  if (fd >= 0) libc.close(fd);
  throw new NetlinkError(`failed to open netlink socket: ${errnoName(code)}`, {
    code: "netlink.unavailable",
    errno: code,
  });
}

/** Whether the kernel knows the option. */
export function setOption(libc: Libc, fd: number, level: number, name: number, value: number): boolean {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return libc.setsockopt(fd, level, name, bytes, bytes.length) === 0;
}
