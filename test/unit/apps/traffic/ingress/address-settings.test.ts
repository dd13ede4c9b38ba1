/** How the leader checks and stores the settings of the ingress address. */
import { test } from "tap";
import { ingressAddressKey, ingressSettingsKey } from "../../../../../src/apps/spec/model/ingress.ts";
import { IngressOperations } from "../../../../../src/apps/traffic/ingress/shell/operations.ts";
import { servicesWorld } from "../../../../support/services-world.ts";

const address = "10.0.0.100";

/** Only the worker `edge` is in the address's subnet, and the worker `old` sends no result. */
function world() {
  const records = new Map();
  const hosts = [
    { id: "server", name: "server", memberId: "1" },
    { id: "edge", name: "edge", memberId: "" },
    { id: "old", name: "old", memberId: "" },
  ];
  const cluster = {
    catalog: { registry: { records, metadataOf: ({ name }) => ({ name }) } },
    table: {
      machines: new Map(hosts.map((machine) => [machine.id, { report: { machine } }])),
      conditionOf: () => "live",
    },
  };
  const record = (key, value) =>
    value ? records.set(key, { value: JSON.stringify(value) }) : records.delete(key);
  const operations = new IngressOperations(
    { cluster, awaitLateHosts: async () => {}, change: async (decide) => decide(cluster, { record }) },
    {
      secrets: { currentVersions: async () => new Map() },
      statusOf: async (id) => (id === "old" ? {} : { addressCheck: { isInSubnet: id === "edge" } }),
      hostAddresses: async () => [{ name: "down", url: "https://10.0.0.9:2379" }],
    },
  );
  return { records, set: (changes: object) => operations.configure(changes, false) };
}

test("the address has a record of its own", async (t) => {
  const { records, set } = world();
  await set({ address });
  t.same(await set({ noAccessLog: true }), { address, noAccessLog: true });
  t.equal(records.get(ingressSettingsKey).value, '{"noAccessLog":true}');
  await set({ address: null });
  t.notOk(records.has(ingressAddressKey));
});

test("settings that could not work are refused", async (t) => {
  const { records, set } = world();
  await t.rejects(set({ address: "10.0.0.9" }), /in use by the host down/);
  await t.rejects(set({ address, hosts: ["name=server"] }), /not in the subnet/);
  await t.rejects(set({ address, hosts: ["name=old"] }), /old sent no result/);
  await t.rejects(set({ addressSecret: "cloud" }), /no address command/);
  await t.rejects(set({ addressCommand: "/bin/move", addressSecret: "cloud" }), /no secret cloud/);
  for (const bad of [
    "10.0.0.1/24",
    "10.0.0",
    "10.0.0.1.",
    "10.0.0.01",
    "10.0.0.256",
    "127.0.0.1",
    "224.0.0.1",
    "0.0.0.0",
  ])
    await t.rejects(set({ address: bad }), /unicast IPv4 address/);
  t.equal(records.size, 0);
});

test("the only host with the wanted metadata may be late for a new leader", async (t) => {
  const cluster = await servicesWorld(
    t,
    { h1: {}, h2: { metadata: { role: "edge" } } },
    { hasHostRecords: true },
  );
  await cluster.replaceLeaderWithLateHost("h2");
  const secrets = { currentVersions: async () => new Map() };
  const operations = new IngressOperations(cluster.controller(), { secrets });
  const [settings] = await Promise.all([
    operations.configure({ hosts: ["role=edge"] }, false),
    cluster.pass(8000),
  ]);
  t.same(settings, { hosts: ["role=edge"] });
});
