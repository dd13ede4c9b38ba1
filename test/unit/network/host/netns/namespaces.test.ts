/** A thread that enters a container's namespace comes back whatever happens there, or ends. */
import { closeSync } from "node:fs";
import { test } from "tap";
import type { NamespaceCalls } from "../../../../../src/network/host/netns/calls.ts";
import { type Namespace, Namespaces } from "../../../../../src/network/host/netns/namespaces.ts";

const container: Namespace = { path: "/run/netns/c", fd: 1_000 };

/** `refused` are the descriptors that cannot be entered. */
function world(...refused: (number | "host")[]): { namespaces: Namespaces; entered: (number | "host")[] } {
  const entered: (number | "host")[] = [];
  const setns = (fd: number): number => {
    const where = fd === namespaces.host.fd ? "host" : fd;
    entered.push(where);
    return refused.includes(where) ? -1 : 0;
  };
  const calls = { setns, errno: () => 1 } as unknown as NamespaceCalls;
  const stranded = (): never => {
    throw new Error("the thread ended");
  };
  const namespaces = new Namespaces({ calls, stranded });
  return { namespaces, entered };
}

test("in, and out again", async (t) => {
  const { namespaces, entered } = world();
  t.equal(
    namespaces.within(container, () => entered.length),
    1,
  );
  t.same(entered, [1_000, "host"]);
  closeSync(namespaces.host.fd);
});

test("out again after a failure, too", async (t) => {
  const { namespaces, entered } = world();
  const fail = (): never => {
    throw new Error("no such link");
  };
  t.throws(() => namespaces.within(container, fail), { message: "no such link" });
  t.same(entered, [1_000, "host"]);
  closeSync(namespaces.host.fd);
});

test("what cannot be entered runs nothing", async (t) => {
  const { namespaces, entered } = world(1_000);
  t.throws(() => namespaces.within(container, () => t.fail("ran")), { message: /cannot enter .*EPERM/ });
  t.same(entered, [1_000]);
  closeSync(namespaces.host.fd);
});

test("a thread that cannot go back does not go on", async (t) => {
  const { namespaces } = world("host");
  t.throws(() => namespaces.within(container, () => "done"), { message: "the thread ended" });
  closeSync(namespaces.host.fd);
});

test("a path without a namespace behind it", async (t) => {
  const { namespaces } = world();
  t.equal(namespaces.open("/run/netns/nowhere", null), null);
  t.equal(namespaces.open("/etc/hostname", process.pid), null, "what a mount leaves behind is a plain file");
  t.equal(namespaces.open(`/proc/${process.pid}/ns/net`, null), null, "the host's own is no container's");
  const other = namespaces.open("/proc/self/ns/uts", null)!;
  t.ok(other.fd > 0);
  namespaces.close(other);
  closeSync(namespaces.host.fd);
});
