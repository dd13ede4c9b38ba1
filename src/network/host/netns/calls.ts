/** The system calls of a container's network beyond netlink's: entering a namespace, and locking the files of host-local. */
import { messageOf } from "../../../base/errors.ts";
import { NetlinkError } from "../netlink/errors.ts";
import { type Libc, openLibc } from "../netlink/libc.ts";

export interface NamespaceCalls extends Libc {
  /** Moves the calling thread, and only it. */
  setns(fd: number, kind: number): number;
  flock(fd: number, operation: number): number;
}

/** Throws netlink.unavailable if the addon for system calls does not load. */
export async function openNamespaceCalls(): Promise<NamespaceCalls> {
  const libc = await openLibc();
  try {
    const { libc: library } = await import("../../../host/libc.ts");
    return {
      ...libc,
      setns: library.func("int setns(int, int)"),
      flock: library.func("int flock(int, int)"),
    };
  } catch (error) {
    throw new NetlinkError(messageOf(error), { code: "netlink.unavailable", errno: 0 }, { cause: error });
  }
}
