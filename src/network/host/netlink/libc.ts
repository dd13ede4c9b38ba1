/**
 * The system calls that netlink needs, through koffi (about 0.2 microseconds a call), and readability of a socket on the
 * event loop itself: koffi wraps libuv's poll handle, so waiting for the kernel costs neither a thread of the pool nor a
 * worker (a worker_threads worker would cost about 8 MB, a blocked pool thread a quarter of the default pool).
 */
import { messageOf } from "../../../base/errors.ts";
import type { Watched } from "../../../host/readable-watch.ts";
import { NetlinkError } from "./errors.ts";

/** System calls return -1 on failure; `errno` then says why, until the next call. */
export interface Libc {
  socket(domain: number, type: number, protocol: number): number;
  bind(fd: number, address: Buffer, length: number): number;
  setsockopt(fd: number, level: number, option: number, value: Buffer, length: number): number;
  send(fd: number, bytes: Buffer, length: number, flags: number): number;
  sendto(fd: number, bytes: Buffer, length: number, flags: number, address: Buffer, size: number): number;
  recv(fd: number, bytes: Buffer, length: number, flags: number): number;
  close(fd: number): number;
  ioctl(fd: number, request: number, argument: Buffer): number;
  /** An ioctl whose argument is a number instead of a pointer. */
  ioctlValue(fd: number, request: number, argument: number): number;
  eventfd(count: number, flags: number): number;
  errno(): number;
  /** Calls back on the event loop whenever `fd` can be read. Does not keep the process alive. */
  onReadable(fd: number, ready: () => void): Watched;
}

/** Loads koffi and binds the calls. Throws netlink.unavailable if the addon cannot be loaded. */
export async function openLibc(): Promise<Libc> {
  try {
    const { libc, errno, onReadable } = await import("../../../host/libc.ts");
    return {
      socket: libc.func("int socket(int, int, int)"),
      bind: libc.func("int bind(int, const void *, uint32_t)"),
      setsockopt: libc.func("int setsockopt(int, int, int, const void *, uint32_t)"),
      send: libc.func("long send(int, const void *, size_t, int)"),
      sendto: libc.func("long sendto(int, const void *, size_t, int, const void *, uint32_t)"),
      recv: libc.func("long recv(int, void *, size_t, int)"),
      close: libc.func("int close(int)"),
      ioctl: libc.func("int ioctl(int, unsigned long, void *)"),
      ioctlValue: libc.func("int ioctl(int, unsigned long, unsigned long)"),
      eventfd: libc.func("int eventfd(unsigned int, int)"),
      errno,
      onReadable,
    };
  } catch (error) {
    throw new NetlinkError(
      `failed to load the native system call addon: ${messageOf(error)}`,
      { code: "netlink.unavailable", errno: 0 },
      { cause: error },
    );
  }
}
