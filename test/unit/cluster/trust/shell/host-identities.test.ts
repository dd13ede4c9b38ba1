import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { networkPrefix, trustPrefix } from "../../../../../src/cluster/trust/core/records.ts";
import { HostIdentities } from "../../../../../src/cluster/trust/shell/host-identities.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";
import { rest, VirtualClock } from "../../../../support/virtual-clock.ts";

test("a machine's identity follows its host record and its leases", async (t) => {
  const kv = new MemoryKv();
  const hosts = new HostIdentities({ networkPrefix }, { kv, clock: new VirtualClock(), logger: silent });
  t.teardown(() => hosts.close());
  const put = (key: string, value: object) =>
    kv.put({ key: Buffer.from(key), value: Buffer.from(JSON.stringify(value)) });
  const [record, lease] = [`${trustPrefix}hosts/h1`, `${networkPrefix}/subnets/10.5.1.0-24&fc00:5:0:1::-64`];
  await put(lease, { PublicIP: "10.0.0.1" });
  await put(`${networkPrefix}/subnets/10.5.2.0-24`, { PublicIP: "10.0.0.2" });
  t.equal(await hosts.find("m1"), null);
  await put(record, { name: "h1", role: "worker", address: "10.0.0.1", machineId: "m1" });
  t.strictSame(await hosts.find("m1"), {
    ...{ name: "h1", address: "10.0.0.1", clientUrl: "https://10.0.0.1:2379", isServer: false },
    subnets: ["10.5.1.0/24", "fc00:5:0:1::/64"],
  });
  await put(lease, { PublicIP: "10.0.0.3" });
  await kv.deleteRange({ key: Buffer.from(record) });
  await rest(10);
  const removed = await hosts.find("m1");
  t.strictSame([removed?.name, removed?.subnets], ["h1", []], "a removed host is still validated");
});
