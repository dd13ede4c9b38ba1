import { type Watched, watchReadable } from "../readable-watch.ts";

/** The system calls of direct sockets, through koffi. Each returns -1 on failure. */
export interface SocketCalls {
  epollCreate(flags: number): number;
  epollControl(epoll: number, operation: number, descriptor: number, event: Int32Array): number;
  epollWait(epoll: number, events: Int32Array, eventsMax: number, timeoutMs: number): number;
  recv(descriptor: number, into: Uint8Array, length: number, flags: number): number;
  send(descriptor: number, bytes: Uint8Array, length: number, flags: number): number;
  close(descriptor: number): number;
  /** Calls back in each turn of the loop in which `descriptor` can be read. Does not keep the process alive. */
  onReadable(descriptor: number, ready: () => void): Watched;
}

/** Rejects if the addon does not load. */
export async function openSocketCalls(): Promise<SocketCalls> {
  const { default: koffi } = await import("koffi");
  const libc = koffi.load(null);
  return {
    epollCreate: libc.func("int epoll_create1(int)"),
    epollControl: libc.func("int epoll_ctl(int, int, int, const void *)"),
    epollWait: libc.func("int epoll_wait(int, void *, int, int)"),
    recv: libc.func("long recv(int, void *, size_t, int)"),
    send: libc.func("long send(int, const void *, size_t, int)"),
    close: libc.func("int close(int)"),
    onReadable: (descriptor, ready) => watchReadable(koffi, descriptor, ready),
  };
}
