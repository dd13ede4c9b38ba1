import { test } from "tap";
import { errno } from "../../../../src/host/errno.ts";
import type { Change } from "../../../../src/network/core/kernel-state.ts";
import { KernelChanger } from "../../../../src/network/host/change-kernel.ts";
import { NetlinkError } from "../../../../src/network/host/netlink/errors.ts";
import type { Rtnetlink } from "../../../../src/network/host/netlink/rtnetlink.ts";

const entry = {
  device: "eth0",
  destination: "10.5.2.0/24",
  gateway: "192.168.0.2",
  onlink: false,
  kind: "unicast",
} as const;
const change = (type: "set-entry" | "delete-entry"): Change => ({ type, list: "routes", entry, reason: "" });

test("nothing is asked of the kernel about a device that is gone", (t) => {
  const asked: string[] = [];
  const netlink = {
    link: () => null,
    addRoute: () => asked.push("add"),
    deleteRoute: () => asked.push("delete"),
  } as unknown as Rtnetlink;
  const modules = { netlink } as ConstructorParameters<typeof KernelChanger>[0];
  const changes = [change("delete-entry"), change("set-entry")];
  const failures = new KernelChanger(modules).apply(changes);
  t.same(failures, [{ change: changes[1], problem: "device eth0 not found" }]);
  t.same(asked, []);
  t.end();
});

test("a route of somebody else, as flanneld's host-gw leaves them, stays and is named", (t) => {
  const netlink = {
    link: () => ({ index: 2 }),
    addRoute() {
      throw new NetlinkError("EEXIST", { code: "netlink.refused", errno: errno.EEXIST, operation: "add" });
    },
    routeTo: () => ({ destination: entry.destination, gateway: "192.168.0.9", device: 2 }),
  } as unknown as Rtnetlink;
  const modules = { netlink } as ConstructorParameters<typeof KernelChanger>[0];
  const [failure] = new KernelChanger(modules).apply([change("set-entry")]);
  t.match(failure?.problem, /conflicting route to 10\.5\.2\.0\/24 already exists/);
  t.end();
});
