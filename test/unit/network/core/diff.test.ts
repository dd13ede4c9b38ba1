import fc from "fast-check";
import { test } from "tap";
import { hostPrefix } from "../../../../src/network/core/address.ts";
import { describeChange } from "../../../../src/network/core/describe.ts";
import {
  type ActualDevice,
  type ActualState,
  type KernelState,
  noEntries,
  type VxlanDevice,
} from "../../../../src/network/core/kernel-state.ts";
import { type Mac, parseMac } from "../../../../src/network/core/mac.ts";
import { diff } from "../../../support/kernel-diff.ts";
import { actual, applied, emptyState } from "../shell/memory-kernel.ts";

const names = ["flannel.1", "flannel-v6.1"];
const name = fc.constantFrom(...names);
const mac = fc.nat(5).map((n): Mac => parseMac(`02:00:00:00:00:0${n}`)!);
const address = fc.oneof(
  fc.nat(7).map((n) => `10.5.${n}.0`),
  fc.nat(3).map((n) => `fc00:5:0:${n + 1}::`),
);
const underlay = fc.nat(3).map((n) => `192.168.0.${n}`);
const unique = <Item>(items: Item[], key: (item: Item) => unknown): Item[] => [
  ...new Map(items.map((item) => [key(item), item])).values(),
];
const subnetOf = (base: string): string => `${base}/${base.includes(":") ? 64 : 24}`;
const entries = fc.record({
  neighbours: fc
    .array(fc.record({ device: name, address, mac }))
    .map((list) => unique(list, (entry) => entry.device + entry.address)),
  forwarding: fc
    .array(fc.record({ device: name, mac, destination: underlay }))
    .map((list) => unique(list, (entry) => entry.device + entry.mac)),
  routes: fc
    .array(
      fc.record({
        device: fc.constantFrom(...names, "eth0"),
        destination: address.map(subnetOf),
        gateway: fc.option(address),
        onlink: fc.boolean(),
        kind: fc.constant("unicast" as const),
      }),
    )
    .map((list) => unique(list, (route) => route.destination)),
  addresses: fc
    .array(fc.record({ device: name, prefix: address.map(hostPrefix) }))
    .map((list) => unique(list, (entry) => entry.device + entry.prefix)),
  tunnelPeers: fc
    .array(fc.record({ device: name, subnet: address.map(subnetOf), address: underlay }))
    .map((list) => unique(list, (entry) => entry.device + entry.subnet)),
});
const device = (own: string): fc.Arbitrary<VxlanDevice> =>
  fc.record({
    kind: fc.constant("vxlan" as const),
    name: fc.constant(own),
    mac,
    mtu: fc.constantFrom(1450, 1400),
    vni: fc.constantFrom(1, 2),
    parent: fc.constantFrom(2, 3),
    local: underlay,
    learning: fc.boolean(),
    gbp: fc.boolean(),
    port: fc.constantFrom(null, 4789),
  });
const devices = fc.tuple(...names.map(device));
const networks = ["10.5.0.0/16", "fc00:5::/48"];
const desired = fc.record({ devices, entries }).map(
  ({ devices: found, entries: list }): KernelState => ({
    devices: found,
    networks,
    external: "eth0",
    problems: [],
    ...noEntries,
    ...list,
  }),
);
const foreign = { device: names[0]!, prefix: "172.20.0.1/32" };
const actualState = fc
  .record({
    there: fc.boolean(),
    up: fc.boolean(),
    kind: fc.constantFrom("vxlan", "vxlan", "dummy"),
    devices,
    entries,
  })
  .map(({ there, up, kind, devices: found, entries: list }): ActualState => {
    const onExternal = list.routes.filter((route) => route.device === "eth0");
    if (!there) return { ...emptyState, routes: onExternal };
    const devices = found.map((each) => ({ ...actual(each), up, kind }));
    return { ...emptyState, devices, ...list, addresses: [...list.addresses, foreign] };
  });

const sorted = (list: readonly unknown[]): string =>
  JSON.stringify(list.map((item) => JSON.stringify(Object.entries(item as object).sort())).sort());

test("applying the difference gives what is desired, and then there is none", async () => {
  fc.assert(
    fc.property(actualState, desired, (start, goal) => {
      const changes = diff(start, goal);
      let state = start;
      for (const change of changes) {
        const next = applied(state, change);
        if (typeof next === "string") throw new Error(`${describeChange(change)}: ${next}`);
        state = next;
      }
      if (diff(state, goal).length > 0) throw new Error("not at rest");
      const ours = state.addresses.filter((entry) => entry.prefix !== foreign.prefix);
      const kept = state.addresses.length > ours.length;
      const recreated = changes.some((change) => change.type === "create-device");
      return (
        sorted(state.neighbours) === sorted(goal.neighbours) &&
        sorted(state.forwarding) === sorted(goal.forwarding) &&
        sorted(state.routes) === sorted(goal.routes) &&
        sorted(state.tunnelPeers) === sorted(goal.tunnelPeers) &&
        sorted(ours) === sorted(goal.addresses) &&
        (kept || recreated) &&
        state.devices.every((each) => each.up) &&
        sorted(state.devices.map((each) => [each.name, each.mac])) ===
          sorted(goal.devices.map((each) => [each.name, each.mac]))
      );
    }),
    { numRuns: 500 },
  );
});

const wanted: VxlanDevice = {
  kind: "vxlan",
  name: "flannel.1",
  mac: parseMac("02:00:00:00:00:01")!,
  mtu: 1450,
  vni: 1,
  parent: 2,
  local: "192.168.0.1",
  port: null,
  learning: false,
  gbp: false,
};
const goal: KernelState = {
  ...emptyState,
  devices: [wanted],
  networks,
  external: null,
  problems: [],
  addresses: [{ device: "flannel.1", prefix: "10.5.1.0/32" }],
};

test("a device is only remade for what cannot be corrected", async (t) => {
  const found = actual(wanted);
  const changes = (flaw: Partial<ActualDevice>): string[] =>
    diff({ ...emptyState, devices: [{ ...found, ...flaw }], addresses: goal.addresses }, goal).map(
      describeChange,
    );
  const rows: Array<[string, Partial<ActualDevice>, string[]]> = [
    ["nothing wrong", {}, []],
    ["another port, where none is asked for", { traits: { ...found.traits, port: 4789 } }, []],
    ["down", { up: false }, ["set-device flannel.1 up"]],
    ["MAC", { mac: parseMac("02:00:00:00:00:09") }, [`set-device flannel.1 up address ${wanted.mac}`]],
    ["MTU", { mtu: 1300 }, ["set-device flannel.1 up mtu 1450"]],
  ];
  for (const [what, flaw, expected] of rows) t.same(changes(flaw), expected, what);
  const remade = [
    "delete-device flannel.1",
    `create-device flannel.1 type vxlan address ${wanted.mac} mtu 1450 vni 1 parent 2 local 192.168.0.1`,
    "set address 10.5.1.0/32 dev flannel.1",
  ];
  t.same(changes({ kind: "dummy", traits: {} }), remade, "another kind");
  for (const trait of [
    { vni: 2 },
    { parent: 9 },
    { local: "192.168.0.9" },
    { learning: true },
    { gbp: true },
  ])
    t.same(changes({ traits: { ...found.traits, ...trait } }), remade, JSON.stringify(trait));
});
