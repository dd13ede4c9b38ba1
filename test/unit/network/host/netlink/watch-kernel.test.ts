import { test } from "tap";
import { systemClock } from "../../../../../src/host/clock.ts";
import type { Libc } from "../../../../../src/network/host/netlink/libc.ts";
import type { Rtnetlink } from "../../../../../src/network/host/netlink/rtnetlink.ts";
import { watchKernel } from "../../../../../src/network/host/watch-kernel.ts";

test("a subscription that fails half-way leaves no socket open", (t) => {
  const open = new Set<number>();
  const libc = {
    socket: () => {
      open.add(7);
      return 7;
    },
    bind: () => 0,
    setsockopt: () => 0,
    errno: () => 0,
    close: (fd: number) => (open.delete(fd) ? 0 : -1),
    onReadable: () => ({ close() {} }),
  } as unknown as Libc;
  const netlink = {
    link(name: string) {
      throw new Error(`no answer about ${name}`);
    },
  } as unknown as Rtnetlink;
  const territory = { devices: ["flannel.1"], networks: [], external: null };
  const watch = (): unknown => watchKernel(territory, () => {}, { libc, clock: systemClock, netlink });
  t.throws(watch, /no answer about flannel.1/);
  t.equal(open.size, 0);
  t.end();
});
