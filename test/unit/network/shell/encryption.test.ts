/** An encrypted network on kernels in memory: failing closed, rotating keys and leaving. */
import { createHash } from "node:crypto";
import { type Test, test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { parseFirewall } from "../../../../src/config/firewall.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { parseNetworkConfig } from "../../../../src/network/core/config.ts";
import { tunnelsOf } from "../../../../src/network/core/firewall/plaintext.ts";
import type { Ruleset } from "../../../../src/network/core/firewall/rules.ts";
import { Firewall } from "../../../../src/network/shell/firewall.ts";
import { bytes, type Host, isUp, key, until, world } from "../core/hosts.ts";
import { memoryKernel } from "./memory-kernel.ts";

const keyOf = (at: number, rotation = ""): string =>
  createHash("sha256").update(`${at} ${rotation}`).digest("base64");
const peersOf = ({ kernel }: Host): string =>
  kernel.state.wireguardPeers.map(({ publicKey }) => publicKey).join();

function cluster(t: Test) {
  const { kv, start } = world(t);
  return {
    kv,
    configure: (Type: string) =>
      kv.put({
        key: key("config"),
        value: bytes(JSON.stringify({ Network: "10.5.0.0/16", Backend: { Type } })),
      }),
    leases: async () => (await kv.range({ key: key("subnets/"), range_end: key("subnets0") })).kvs.length,
    start(at: number, kernel = memoryKernel(`192.168.0.${at}`), options = {}) {
      const seen = { rules: null as Ruleset | null };
      const port = {
        checkMs: 30_000,
        onChange: () => ({ close() {} }),
        async keep(rules: Ruleset) {
          seen.rules = rules;
          return { mended: [], problem: null, obstacle: null, masquerades: rules.masquerade.length > 0 };
        },
      };
      const firewall = new Firewall(parseFirewall({}), {
        firewall: port,
        clock: systemClock,
        logger: silent,
      });
      t.teardown(() => firewall.close());
      const prepare = async ({ rotation }: { rotation?: { id: string } }) => keyOf(at, rotation?.id);
      return { ...start(at, options, kernel, { prepare, firewall }), seen };
    },
  };
}

test("a host that cannot encrypt leaves the overlay until it can", async (t) => {
  const { configure, start, leases } = cluster(t);
  await configure("vxlan");
  const [one, two] = [start(1), start(2)];
  await until(() => isUp(one) && isUp(two));
  const { subnet } = two.network.status();
  two.kernel.missing.add("wireguard");
  await configure("wireguard");
  await until(() => one.network.leases().length === 1 && two.seen.rules?.plaintext !== undefined);
  t.match(two.network.status(), {
    subnet: null,
    problem: /stays out of the encrypted overlay: .*no wireguard/,
  });
  t.same(two.kernel.state.devices, [], "its vxlan device is gone");
  t.equal(await leases(), 1);
  t.ok(two.seen.rules!.masquerade.length > 0, "its containers still reach external addresses");

  two.kernel.missing.clear();
  await until(() => peersOf(one) === keyOf(2) && peersOf(two) === keyOf(1));
  t.equal(two.network.status().subnet, subnet);
  t.same(
    one.kernel.state.devices.map(({ name }) => name),
    ["flannel-wg"],
  );

  await configure("vxlan");
  await until(() => one.seen.rules?.plaintext === undefined);
});

test("a vxlan device that no file records is deleted", async (t) => {
  const { configure, start } = cluster(t);
  await configure("vxlan");
  const before = start(1);
  await until(() => isUp(before));
  await before.network.close();
  await configure("wireguard");
  const after = start(1, before.kernel, { subnetFile: `${before.subnetFile}.other` });
  await until(() => isUp(after));
  t.same(
    after.kernel.state.devices.map(({ name }) => name),
    ["flannel-wg"],
  );
});

test("keys are rotated in place, also on a host that was down, and dropped when a host leaves", async (t) => {
  const { kv, configure, start } = cluster(t);
  await configure("wireguard");
  const [one, stopped] = [start(1), start(2)];
  await until(() => peersOf(one) === keyOf(2) && peersOf(stopped) === keyOf(1));
  const subnets = [one, stopped].map(({ network }) => network.status().subnet);
  await stopped.network.close();
  const id = String((await kv.put({ key: key("key-rotation") })).header!.revision);
  await until(() => one.kernel.device?.traits.publicKey === keyOf(1, id));
  const two = start(2, stopped.kernel);
  await until(() => peersOf(one) === keyOf(2, id) && peersOf(two) === keyOf(1, id) && isUp(one) && isUp(two));
  t.same(
    [one, two].map(({ network }) => network.status().subnet),
    subnets,
  );
  t.notOk(
    [one, two]
      .flatMap(({ kernel }) => kernel.applications.flat())
      .some(({ type }) => type === "delete-device"),
  );

  t.ok(await two.network.leave());
  await until(() => peersOf(one) === "");
});

test("addresses that the configuration leaves to the hosts are not dropped", async (t) => {
  const ranges = (fields: object, neighbourhood: string[] = []) => {
    const text = JSON.stringify({ Network: "10.0.0.0/16", Backend: { Type: "wireguard" }, ...fields });
    return tunnelsOf(parseNetworkConfig(text).config, { name: "eth0", neighbourhood }, []).flatMap(
      (each) => each.ranges,
    );
  };
  t.same(ranges({ EnableIPv6: true, IPv6Network: "fc00:5::/48" }), ["10.0.0.0/16", "fc00:5::/48"]);
  t.same(ranges({ SubnetMin: "10.0.3.0", SubnetMax: "10.0.8.0" }), [
    "10.0.3.0/24",
    "10.0.4.0/22",
    "10.0.8.0/24",
  ]);
  t.same(ranges({ Network: "10.0.0.0/22" }, ["10.0.0.0/24"]), ["10.0.1.0/24", "10.0.2.0/23"]);
  t.same(ranges({ Backend: { Type: "vxlan" } }), []);
});
