import fc from "fast-check";
import { test } from "tap";
import { finish } from "../../../../src/base/steps.ts";
import { describeChange } from "../../../../src/network/core/describe.ts";
import { Desired } from "../../../../src/network/core/desired.ts";
import type { ActualState, KernelState } from "../../../../src/network/core/kernel-state.ts";
import type { SubnetLease } from "../../../../src/network/core/lease.ts";
import { diff } from "../../../support/kernel-diff.ts";
import { applied, emptyState } from "../shell/memory-kernel.ts";
import { backendConfig, desiredOf, lease, self } from "./backends/host.ts";

const config = backendConfig({ Type: "vxlan" });
const peer = (subnet: number, host: number, mac: number): SubnetLease =>
  lease(`10.5.${subnet}.0/24`, `192.168.0.${host}`, { VtepMAC: `02:00:00:00:00:0${mac}` });

function carriedOut(start: ActualState, changes: ReturnType<typeof diff>): ActualState {
  let state = start;
  for (const change of changes) {
    const next = applied(state, change);
    if (typeof next === "string") throw new Error(`${describeChange(change)}: ${next}`);
    state = next;
  }
  return state;
}

const sorted = (state: KernelState): unknown =>
  Object.entries(state).map(([name, list]) => [
    name,
    Array.isArray(list) ? list.map((item) => JSON.stringify(item)).sort() : list,
  ]);

test("lease by lease it comes to what all leases together ask for", async () => {
  // Few subnets and MACs, so that leases get in each other's way.
  const step = fc.record({
    subnet: fc.integer({ min: 2, max: 6 }),
    host: fc.integer({ min: 2, max: 5 }),
    mac: fc.integer({ min: 2, max: 4 }),
    gone: fc.boolean(),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
      const leases = new Map<string, SubnetLease>();
      const desired = new Desired(config, self);
      let kernel = carriedOut(emptyState, diff(emptyState, desired.state));
      for (const { subnet, host, mac, gone } of steps) {
        const next = peer(subnet, host, mac);
        if (gone) leases.delete(next.name);
        else leases.set(next.name, next);
        kernel = carriedOut(kernel, desired.change(next.name, leases.get(next.name) ?? null));
      }
      const all = [...leases.values()].sort((left, right) => (left.name < right.name ? -1 : 1));
      const whole = desiredOf(config, all);
      const filled = new Desired(config, self);
      finish(filled.fill(all.toReversed()));
      const isSame = JSON.stringify(sorted(desired.state)) === JSON.stringify(sorted(whole));
      const isFilled = JSON.stringify(sorted(filled.state)) === JSON.stringify(sorted(whole));
      return isSame && isFilled && diff(kernel, whole).length === 0;
    }),
  );
});

test("answers to what others do", async (t) => {
  const desired = new Desired(config, self);
  const two = peer(2, 2, 2);
  const [neighbour, forwarding, route] = desired.change(two.name, two);
  if (neighbour?.type !== "set-entry" || neighbour.list !== "neighbours") throw new Error("no neighbour");
  if (forwarding?.type !== "set-entry" || forwarding.list !== "forwarding") throw new Error("no forwarding");
  if (route?.type !== "set-entry" || route.list !== "routes") throw new Error("no route");
  const { entry } = route;
  const state = { present: true, ours: true };
  const other = { ...entry, gateway: "10.5.9.9" };
  const rows: Array<[string, Parameters<Desired["answer"]>[0], string[]]> = [
    ["as we set it", { ...state, list: "routes", entry }, []],
    [
      "deleted",
      { ...state, present: false, list: "routes", entry },
      ["set route 10.5.2.0/24 via 10.5.2.0 dev flannel.1 onlink"],
    ],
    [
      "changed",
      { ...state, list: "routes", entry: other },
      [
        "delete route 10.5.2.0/24 via 10.5.9.9 dev flannel.1 onlink",
        "set route 10.5.2.0/24 via 10.5.2.0 dev flannel.1 onlink",
      ],
    ],
    [
      "a route of somebody else in its place is not deleted",
      { ...state, ours: false, list: "routes", entry: other },
      ["set route 10.5.2.0/24 via 10.5.2.0 dev flannel.1 onlink"],
    ],
    [
      "a leftover",
      { ...state, list: "routes", entry: { ...entry, destination: "10.5.7.0/24" } },
      ["delete route 10.5.7.0/24 via 10.5.2.0 dev flannel.1 onlink"],
    ],
    [
      "somebody else's",
      { ...state, ours: false, list: "routes", entry: { ...entry, destination: "10.5.7.0/24" } },
      [],
    ],
    [
      "a neighbour that is overwritten",
      {
        ...state,
        list: "neighbours",
        entry: { ...neighbour.entry, mac: forwarding.entry.mac.replace("2", "9") as never },
      },
      ["set neighbour 10.5.2.0 lladdr 02:00:00:00:00:02 dev flannel.1"],
    ],
  ];
  for (const [what, news, expected] of rows) t.same(desired.answer(news).map(describeChange), expected, what);
});
