/** The sources that a secured cluster's firewall accepts, on kernels in memory. */
import { test } from "tap";
import { parseFirewall } from "../../../../src/agent/config/firewall.ts";
import { silent } from "../../../../src/base/ports.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { isWithin } from "../../../../src/network/core/address.ts";
import { ingressGate, rulesAt } from "../../../../src/network/core/firewall/gate.ts";
import type { Ruleset } from "../../../../src/network/core/firewall/rules.ts";
import { Firewall } from "../../../../src/network/shell/firewall.ts";
import { until } from "../../../support/until.ts";
import { bytes, key, world } from "../core/hosts.ts";

const peer = ["10.5.99.0/24", "192.168.0.99/32"];
const backends: [backend: object, accepted: string[]][] = [
  [{ Type: "vxlan" }, ["flannel.1"]],
  [{ Type: "vxlan", DirectRouting: true }, ["flannel.1", ...peer.map((source) => `eth0 ${source}`)]],
  [{ Type: "host-gw" }, peer.map((source) => `eth0 ${source}`)],
  [{ Type: "udp" }, ["flannel0"]],
  [{ Type: "ipip" }, ["flannel.ipip"]],
  [{ Type: "alloc" }, peer],
];

async function startHost(t, Backend: object, options: object) {
  const { kv, start } = world(t);
  const seen = { rules: null as Ruleset | null };
  const port = {
    checkMs: 20,
    onChange: () => ({ close() {} }),
    async keep(rules: Ruleset) {
      seen.rules = rules;
      return { repaired: [], problem: null, obstacle: null, masquerades: true };
    },
  };
  const firewall = new Firewall(parseFirewall({}), { firewall: port, clock: systemClock, logger: silent });
  t.teardown(() => firewall.close());
  const config = { Network: "10.5.0.0/16", SubnetMax: "10.5.1.0", AllowFrom: ["172.17.0.0/16"], Backend };
  await kv.put({ key: key("config"), value: bytes(JSON.stringify(config)) });
  start(1, options, undefined, { firewall });
  await until(() => seen.rules !== null);
  return { kv, seen };
}

for (const [backend, accepted] of backends)
  test(`${JSON.stringify(backend)} accepts its peers while they have a lease`, async (t) => {
    const { kv, seen } = await startHost(t, backend, { restrictsIngress: true });
    const sources = (): string[] =>
      seen
        .rules!.ingress!.filter(({ verdict, input, source }) => verdict === "return" && (input || source))
        .map(({ input = "", source }) => `${input} ${source?.prefix ?? ""}`.trim());
    const before = sources();
    const expected = ["lo", "10.5.1.0/24", "172.17.0.0/16", ...accepted];
    await kv.put({ key: key("subnets/10.5.99.0-24"), value: bytes('{"PublicIP":"192.168.0.99"}') });
    await until(() => sources().length === expected.length);
    t.strictSame(sources().sort(), expected.sort());
    await kv.deleteRange({ key: key("subnets/10.5.99.0-24") });
    await until(() => sources().length === before.length);
    t.strictSame(sources(), before);
  });

for (const [backend, accepted] of backends)
  test(`${JSON.stringify(backend)} drops overlay sources on eth0 only if all peers use the tunnel`, async (t) => {
    const { seen } = await startHost(t, backend, { restrictsIngress: true });
    const drops = seen.rules!.ingress!.filter(
      ({ verdict, destination, udpPort }) => verdict === "drop" && !destination && !udpPort,
    );
    const sources = new Set(drops.map(({ input, source }) => `${input} ${source?.prefix}`));
    // SubnetMax leaves the rest of the network to other machines.
    t.strictSame([...sources], accepted.length === 1 ? ["eth0 10.5.1.0/24"] : []);
  });

test("a host whose public IP is inside the overlay's range is not dropped", async (t) => {
  const { kv, seen } = await startHost(t, { Type: "vxlan" }, { restrictsIngress: true });
  const dropsHost = (): boolean =>
    seen.rules!.ingress!.some(
      ({ verdict, source, destination }) =>
        verdict === "drop" && !destination && source && isWithin("10.5.1.77", source.prefix),
    );
  t.ok(dropsHost());
  await kv.put({ key: key("subnets/10.5.99.0-24"), value: bytes('{"PublicIP":"10.5.1.77"}') });
  await until(() => !dropsHost());
});

test("a cluster started with agent run has no such rules", async (t) => {
  const { seen } = await startHost(t, { Type: "vxlan" }, {});
  t.equal(seen.rules!.ingress, undefined);
});

test("VXLAN is accepted from a host only while it has a lease", async (t) => {
  const { kv, seen } = await startHost(t, { Type: "vxlan", Port: 4789 }, { restrictsIngress: true });
  const rules = () => seen.rules!.ingress!.filter(({ udpPort }) => udpPort === 4789);
  const isAccepted = () => rules().some(({ senders }) => senders?.includes("192.168.0.99"));
  await kv.put({ key: key("subnets/10.5.99.0-24"), value: bytes('{"PublicIP":"192.168.0.99"}') });
  await until(isAccepted);
  t.match(rules(), [
    { toLocal: true, verdict: "return" },
    { toLocal: true, source: null, verdict: "drop" },
  ]);
  t.match(
    rulesAt(ingressGate, seen.rules!).filter(({ source }) => source?.prefix === "192.168.0.99/32"),
    [{ udpPort: 4789, verdict: "return" }],
    "iptables gets a rule for each host",
  );
  const { comment } = rules()[0];
  await kv.deleteRange({ key: key("subnets/10.5.99.0-24") });
  await until(() => !isAccepted());
  t.not(rules()[0].comment, comment, "rules are compared by their comments");
});
