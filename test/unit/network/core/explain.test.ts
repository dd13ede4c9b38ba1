/** Whose an address is, and what of the way to it is missing or somebody else's. */
import { test } from "tap";
import { explain, type Surroundings } from "../../../../src/network/core/explain.ts";
import type { ActualState } from "../../../../src/network/core/kernel-state.ts";
import { actual, emptyState } from "../shell/memory-kernel.ts";
import { backendConfig, desiredOf, lease, self } from "./backends/host.ts";

const backend = backendConfig({ Type: "vxlan" });
const mac = "02:00:00:00:00:02";
const leases = [
  lease("10.5.1.0/24", "192.168.0.1", { VtepMAC: "02:00:00:00:00:01" }),
  lease("10.5.2.0/24", "192.168.0.2", { VtepMAC: mac }),
  lease("10.5.3.0/24", "192.168.0.3", undefined, "host-gw"),
  lease("10.5.4.0/24", "192.168.0.4", {}),
];
const desired = desiredOf(backend, leases);
const whole: ActualState = {
  ...emptyState,
  ...desired,
  devices: desired.devices.map((device) => actual(device)),
};
const taken = { destination: "10.5.2.0/24", device: "flannel.1", gateway: "10.5.2.0", local: false };
const toInternet = { destination: "0.0.0.0/0", device: "eth0", gateway: "192.168.0.254", local: false };

const ask = (destination: string, around: Partial<Surroundings> = {}) =>
  explain(destination, { backend, self, leases, actual: whole, route: toInternet, ...around });

test("whose an address is", async (t) => {
  const local = { destination: "10.5.1.0/32", device: "flannel.1", gateway: null, local: true };
  const bridge = { destination: "10.5.1.0/24", device: "cni0", gateway: null, local: false };
  const table: [destination: string, around: Partial<Surroundings>, expected: object][] = [
    ["10.5.1.0", { route: local }, { target: "this-host", advice: /local to this host/ }],
    [
      "10.5.1.7",
      { route: bridge },
      {
        target: "own-subnet",
        arrives: true,
        advice: /container subnet; packets use route 10.5.1.0\/24 dev cni0/,
      },
    ],
    [
      "10.5.1.7",
      {},
      { target: "own-subnet", arrives: false, advice: /no bridge/, lease: { publicIp: "192.168.0.1" } },
    ],
    ["10.5.9.9", {}, { target: "unleased", arrives: false, lease: null }],
    [
      "1.1.1.1",
      {},
      { target: "outside", arrives: true, advice: /packets use route 0.0.0.0\/0 via 192.168.0.254 dev eth0/ },
    ],
    ["1.1.1.1", { route: null }, { target: "outside", advice: /no route/ }],
    ["fc00::1", { route: null }, { target: "outside", lease: null }],
    ["10.5.3.3", {}, { target: "peer", steps: [], advice: /host-gw .* vxlan/ }],
    ["10.5.4.4", {}, { target: "peer", steps: [], advice: /lacks the backend data/ }],
  ];
  for (const [destination, around, expected] of table)
    t.match(ask(destination, around), expected, `${destination} ${JSON.stringify(around)}`);
});

test("leases that nobody goes by do not hide the one that counts", async (t) => {
  const wide = ["0.0.0.0/0", "10.5.0.0/16"].map((subnet) => lease(subnet, "192.168.0.9", {}));
  const around = { leases: [...wide, ...leases] };
  t.match(ask("10.5.2.7", { route: taken, ...around }), {
    arrives: true,
    lease: { publicIp: "192.168.0.2" },
  });
  t.match(ask("1.1.1.1", around), { target: "outside", lease: null });
});

test("the way to a peer, whole and damaged", async (t) => {
  const steps = (around: Partial<Surroundings>) => {
    const { steps, advice } = ask("10.5.2.7", { route: taken, ...around });
    return `${steps.map(({ state, found }) => (found ? `${state} (${found})` : state)).join(", ")}: ${advice}`;
  };
  t.match(ask("10.5.2.7", { route: taken }), {
    lease: { subnet: "10.5.2.0/24", publicIp: "192.168.0.2", backend: "vxlan" },
    mtu: 1450,
    steps: [
      { wanted: "route 10.5.2.0/24 via 10.5.2.0 dev flannel.1 onlink" },
      { wanted: `neighbour 10.5.2.0 lladdr ${mac} dev flannel.1` },
      { wanted: `forwarding ${mac} dst 192.168.0.2 dev flannel.1` },
      { wanted: /^flannel.1 type vxlan/ },
    ],
  });
  t.match(steps({}), /^present, present, present, present: this host is configured correctly/);
  t.match(
    steps({ route: toInternet, actual: { ...whole, neighbours: [] } }),
    /^missing \(route 0.0.0.0\/0 .*\), missing, present, present: the agent normally restores/,
  );
  const narrower = { ...taken, destination: "10.5.2.0/25", device: "tun0", gateway: null };
  t.match(
    steps({ route: narrower }),
    /^foreign \(.*dev tun0\), present.*: conflicting kernel state: .* dev tun0/,
  );
  const forwarding = [{ device: "flannel.1", mac: desired.forwarding[0]!.mac, destination: "192.168.0.9" }];
  t.match(steps({ actual: { ...whole, forwarding } }), /present, present, foreign \(.*dst 192.168.0.9/);
  const down = whole.devices.map((device) => ({ ...device, up: false }));
  t.match(steps({ actual: { ...whole, devices: down } }), /foreign \(flannel.1 is down\): /);
  t.match(steps({ actual: { ...whole, devices: [] } }), /present, missing: the agent normally restores/);
});

test("a backend whose device has the whole network", async (t) => {
  const backend = backendConfig({ Type: "wireguard" });
  const data = { PublicKey: `${"A".repeat(43)}=`, Port: 51820 };
  const leases = [
    lease("10.5.2.0/24", "192.168.0.2", data, "wireguard"),
    lease("10.5.3.0/24", "192.168.0.3"),
  ];
  const desired = desiredOf(backend, leases);
  const whole = { ...emptyState, ...desired, devices: desired.devices.map((device) => actual(device)) };
  const route = { destination: "10.5.0.0/16", device: "flannel-wg", gateway: null, local: false };
  const ask = (destination: string, actual: ActualState = whole) =>
    explain(destination, { backend, self, leases, actual, route });
  t.match(ask("10.5.2.7"), {
    arrives: true,
    steps: [{}, { wanted: /^peer A+= at 192.168.0.2 port 51820/ }, {}],
  });
  t.match(ask("10.5.2.7", { ...whole, wireguardPeers: [] }), {
    arrives: false,
    steps: [{}, { state: "missing" }, {}],
  });
  t.match(ask("10.5.3.7"), { arrives: false, steps: [], advice: /uses vxlan/ }, "one of another backend");
  t.match(ask("10.5.1.7"), { arrives: false, advice: /no bridge/ }, "its device is no bridge");
});
