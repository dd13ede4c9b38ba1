/** When the data plane looks at the kernel, and when it searches the whole of it. Time is the test's own. */
import { join } from "node:path";
import { type Test, test } from "tap";
import { type Logger, silent } from "../../../../src/base/ports.ts";
import { parseNetworkConfig } from "../../../../src/network/core/config.ts";
import { type Device, noEntries, type Territory } from "../../../../src/network/core/kernel-state.ts";
import type { SubnetLease } from "../../../../src/network/core/lease.ts";
import { SubnetEnvFile } from "../../../../src/network/host/subnet-env-file.ts";
import { DataPlane } from "../../../../src/network/shell/data-plane.ts";
import { testDirectory } from "../../../support/test-directory.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { lease } from "../core/backends/host.ts";
import { actual, MemoryKernel } from "./memory-kernel.ts";

const verdict = parseNetworkConfig('{"Network":"10.5.0.0/16"}');
if (!verdict.ok) throw new Error(verdict.problem);
const { config } = verdict;
const external = {
  name: "eth0",
  index: 2,
  mtu: 1500,
  addresses: { ipv4: "192.168.0.1", ipv6: null },
  neighbourhood: [],
};
const own = { own: true, external: false, entries: [] };
const others = { own: false, external: true, entries: [] };

function start(
  t: Test,
  leases = new Map<string, SubnetLease>(),
  logger: Logger = silent,
  {
    kernel = new MemoryKernel({ ok: true, external }),
    former = [] as Territory[],
    masquerades = () => true,
  } = {},
): { kernel: MemoryKernel; clock: VirtualClock; plane: DataPlane } {
  const clock = new VirtualClock();
  const self = {
    machineId: "m1",
    order: 0,
    external,
    publicIps: external.addresses,
    networks: { ipv4: "10.5.0.0/16", ipv6: null },
    subnets: { ipv4: "10.5.1.0/24", ipv6: null },
  };
  const subnetFile = new SubnetEnvFile(join(testDirectory(t), "subnet.env"));
  const plane = new DataPlane(
    { config, choice: {}, self, former },
    {
      kernel,
      clock,
      logger,
      subnetFile,
      leases: () => [...leases.values()],
      known: (name) => ({ lease: leases.get(name) ?? null }),
      moved: () => {},
      masquerades,
    },
  );
  t.teardown(() => plane.close());
  return { kernel, clock, plane };
}

test("the overlay is not up before the firewall's first check has ended", async (t) => {
  let verdict = null;
  const { clock, plane } = start(t, new Map(), silent, { masquerades: () => verdict });
  await clock.pass(1000, 5);
  t.equal(plane.problem, "the overlay is being set up");
  verdict = false;
  plane.wake();
  await clock.pass(1000, 5);
  t.equal(plane.problem, null);
});

test("damage to our own is repaired at once, without a search for the external interface", async (t) => {
  const { kernel, clock } = start(t);
  t.equal(kernel.calls.external, 1);
  const { addresses } = kernel.state;
  for (let time = 0; time < 50; time++) {
    kernel.damage({ addresses: [] });
    t.same(kernel.state.addresses, addresses);
    kernel.notify(own);
    await clock.pass(5, 5);
  }
  t.equal(kernel.calls.external, 1);
});

test("for others' links the external interface is searched ten times a second at most", async (t) => {
  const { kernel, clock } = start(t);
  const before = { ...kernel.calls };
  for (let time = 0; time < 200; time++) {
    kernel.notify(others);
    await clock.pass(5, 5);
  }
  t.equal(kernel.calls.external - before.external, 10, "in one second");
  t.ok(kernel.calls.read - before.read <= 1, "what is ours is not read for them");
  await clock.pass(100, 5);
  t.equal(kernel.calls.external - before.external, 10, "the last notification was answered");
  kernel.damage({ addresses: [] });
  t.equal(kernel.state.addresses.length, 1, "and nothing of this delays a repair");
});

test("both at once: repairs do not make the search more frequent, nor forget it", async (t) => {
  const { kernel, clock } = start(t);
  await clock.pass(200);
  const before = kernel.calls.external;
  for (let time = 0; time < 100; time++) {
    kernel.notify({ ...own, external: true });
    await clock.pass(5, 5);
  }
  t.ok(kernel.calls.external - before <= 6, `${kernel.calls.external - before} searches in half a second`);
  kernel.externalVerdict = { ok: true, external: { ...external, mtu: 1400 } };
  kernel.notify({ ...own, external: true });
  await clock.pass(100, 5);
  t.equal(kernel.device?.mtu, 1350);
});

test("a change that nobody announced is found by the full check, however busy we are", async (t) => {
  const { kernel, clock, plane } = start(t);
  kernel.externalVerdict = { ok: true, external: { ...external, mtu: 1400 } };
  for (let time = 0; time < 62; time++) {
    kernel.notify(own);
    await clock.pass(500, 500);
  }
  t.equal(kernel.device?.mtu, 1350);
  kernel.externalVerdict = { ok: false, problem: "no default route" };
  await clock.pass(31_000, 500);
  t.equal(plane.problem, "no default route");
  kernel.externalVerdict = { ok: true, external };
  await clock.pass(1_100, 100);
  t.equal(plane.problem, null, "after a problem it asks every second");
  t.equal(kernel.device?.mtu, 1450);
});

test("a lease, and an entry that somebody changed, are dealt with alone: nothing is read", async (t) => {
  const leases = new Map<string, SubnetLease>();
  const { kernel, clock, plane } = start(t, leases);
  await clock.pass(200, 5);
  const before = kernel.calls.read;
  const data = { VtepMAC: "02:00:00:00:00:02" };
  const peer = lease("10.5.2.0/24", "192.168.0.2", data);
  leases.set(peer.name, peer);
  plane.wake(peer.name);
  await clock.pass(5, 5);
  const { routes, neighbours, forwarding } = kernel.state;
  t.same([routes.length, neighbours.length, forwarding.length], [1, 1, 1]);
  const [route] = routes;
  kernel.state = { ...kernel.state, routes: [] };
  const gone = { list: "routes", entry: route!, present: false, ours: true } as const;
  kernel.notify({ own: false, external: false, entries: [gone] });
  t.same(kernel.state.routes, routes, "the route is back at once");
  t.equal(kernel.calls.read, before);
  leases.delete(peer.name);
  plane.wake(peer.name);
  await clock.pass(5, 5);
  t.same(kernel.state.routes, []);
  t.equal(kernel.calls.read, before);
  await clock.pass(1_000, 100);
  t.equal(kernel.calls.read, before + 1, "a second later it looks whether the correction stayed");
});

test("what fails again and again is logged once", async (t) => {
  const said: string[] = [];
  const logger = { ...silent, info: (fields: object) => void said.push(JSON.stringify(fields)) };
  const { kernel, clock, plane } = start(t, new Map(), logger);
  kernel.refuse = ({ type }) => type === "create-device";
  said.length = 0;
  kernel.damage({ ...noEntries, devices: [] });
  kernel.notify(own);
  await clock.pass(10_000, 500);
  t.match(plane.problem, /EPERM/);
  t.equal(said.filter((line) => line.includes("create-device")).length, 1);
  kernel.refuse = () => false;
  await clock.pass(1_100, 100);
  t.equal(plane.problem, null);
});

test("what changes while everything is read is not forgotten", async (t) => {
  const leases = new Map<string, SubnetLease>();
  const { kernel, clock, plane } = start(t, leases);
  await clock.pass(200, 5);
  const peer = lease("10.5.2.0/24", "192.168.0.2", { VtepMAC: "02:00:00:00:00:02" });
  const { readSteps } = kernel;
  kernel.readSteps = function* (territory) {
    kernel.readSteps = readSteps;
    leases.set(peer.name, peer);
    plane.wake();
    return yield* readSteps.call(kernel, territory);
  };
  kernel.notify(own);
  await clock.pass(50, 5);
  t.equal(kernel.state.routes.length, 1);
});

test("a device of the last run goes once; who makes one of that name later keeps it", async (t) => {
  const old: Device = {
    kind: "ipip",
    name: "flannel.ipip",
    mac: null,
    mtu: 1480,
    local: "192.168.0.1",
    remote: "0.0.0.0",
  };
  const kernel = new MemoryKernel({ ok: true, external });
  kernel.state = { ...kernel.state, devices: [actual(old)] };
  const former = [{ devices: [old.name], networks: ["10.5.0.0/16"], external: null }];
  const { clock } = start(t, undefined, silent, { kernel, former });
  const names = (): string[] => kernel.state.devices.map(({ name }) => name);
  t.same(names(), ["flannel.1"]);
  kernel.damage({ devices: [...kernel.state.devices, actual(old)] });
  await clock.pass(31_000, 500);
  t.same(names(), ["flannel.1", "flannel.ipip"]);
});
