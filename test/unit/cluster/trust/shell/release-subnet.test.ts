import { test } from "tap";
import { releaseSubnet } from "../../../../../src/cluster/trust/shell/hosts.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";

test("a removed or replaced host loses its WireGuard key, and other hosts keep theirs", async (t) => {
  const kv = new MemoryKv();
  const keyOf = (number: number) => Buffer.from(`/coreos.com/network/subnets/10.5.${number}.0-24`);
  const read = async (number: number) => (await kv.range({ key: keyOf(number) })).kvs[0];
  const { ID: lease } = await kv.leaseGrant({ TTL: 3600 });
  for (const number of [1, 2]) {
    const value = {
      PublicIP: `192.0.2.${number}`,
      BackendType: "wireguard",
      BackendData: { PublicKey: "key" },
    };
    await kv.put({ key: keyOf(number), value: Buffer.from(JSON.stringify(value)), lease });
  }
  await releaseSubnet(kv, { address: "192.0.2.1" }, true);
  t.same(JSON.parse(`${(await read(1)).value}`), {
    PublicIP: "192.0.2.1",
    PublicIPv6: null,
    BackendType: "wireguard",
  });
  t.equal((await read(1)).lease, lease, "the subnet still expires");
  await releaseSubnet(kv, { address: "192.0.2.1" }, false);
  t.equal(await read(1), undefined);
  t.match(`${(await read(2)).value}`, /PublicKey/);
});

test("a lease that changes meanwhile is read again", async (t) => {
  const kv = new MemoryKv();
  const key = Buffer.from("/coreos.com/network/subnets/10.5.1.0-24");
  const publish = (PublicIP: string) =>
    kv.put({
      key,
      value: Buffer.from(
        JSON.stringify({ PublicIP, BackendType: "wireguard", BackendData: { PublicKey: "key" } }),
      ),
    });
  for (const [writer, keepsKey] of [
    ["192.0.2.1", false],
    ["192.0.2.2", true],
  ] as const) {
    await publish("192.0.2.1");
    const writers = [writer];
    const txn = async (request) => {
      for (const address of writers.splice(0)) await publish(address);
      return kv.txn(request);
    };
    await releaseSubnet({ range: (request) => kv.range(request), txn }, { address: "192.0.2.1" }, true);
    const { PublicIP, BackendData } = JSON.parse(`${(await kv.range({ key })).kvs[0].value}`);
    t.same([PublicIP, BackendData !== undefined], [writer, keepsKey]);
  }
});
