/** The system calls that probes need beside those of netlink. */
import { type Libc, openLibc } from "../netlink/libc.ts";

export interface ProbeCalls extends Libc {
  connect(fd: number, address: Buffer, length: number): number;
  /** `size` holds that of `address`, and gets that of the answer. */
  recvfrom(fd: number, bytes: Buffer, length: number, flags: number, address: Buffer, size: Buffer): number;
  getsockname(fd: number, address: Buffer, length: Buffer): number;
  /** Where the buffer is in memory, for structures that point to another. It must be kept in use until the call has returned. */
  addressOf(bytes: Buffer): bigint;
}

/** Throws netlink.unavailable if the addon cannot be loaded. */
export async function openProbeCalls(): Promise<ProbeCalls> {
  const libc = await openLibc();
  const { libc: library, addressOf } = await import("../../../host/libc.ts");
  return {
    ...libc,
    connect: library.func("int connect(int, const void *, uint32_t)"),
    recvfrom: library.func("long recvfrom(int, void *, size_t, int, void *, void *)"),
    getsockname: library.func("int getsockname(int, void *, void *)"),
    addressOf,
  };
}
