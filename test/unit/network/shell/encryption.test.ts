/** An encrypted network on kernels in memory: failing closed, rotating keys and leaving. */
import { createHash } from "node:crypto";
import { type Test, test } from "tap";
import { parseFirewall } from "../../../../src/agent/config/firewall.ts";
import { silent } from "../../../../src/base/ports.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { isWithin } from "../../../../src/network/core/address.ts";
import { Claims } from "../../../../src/network/core/claims.ts";
import { parseNetworkConfig } from "../../../../src/network/core/config.ts";
import { tunnelsOf } from "../../../../src/network/core/firewall/plaintext.ts";
import type { Ruleset } from "../../../../src/network/core/firewall/rules.ts";
import { Firewall } from "../../../../src/network/shell/firewall.ts";
import { until } from "../../../support/until.ts";
import { bytes, type Host, isUp, key, world } from "../core/hosts.ts";
import { memoryKernel } from "./memory-kernel.ts";

const keyOf = (at: number, rotation = ""): string =>
  createHash("sha256").update(`${at} ${rotation}`).digest("base64");
const peersOf = ({ kernel }: Host): string =>
  kernel.state.wireguardPeers.map(({ publicKey }) => publicKey).join();

function cluster(t: Test) {
  const { kv, start } = world(t);
  return {
    kv,
    configure: (Type: string, Network = "10.5.0.0/16") =>
      kv.put({
        key: key("config"),
        value: bytes(JSON.stringify({ Network, Backend: { Type } })),
      }),
    leases: async () => (await kv.range({ key: key("subnets/"), range_end: key("subnets0") })).kvs.length,
    start(at: number, kernel = memoryKernel(`192.168.0.${at}`), options = {}, modules = {}) {
      const seen = { rules: null as Ruleset | null, rejects: (_: Ruleset): boolean => false };
      const port = {
        checkMs: 20,
        onChange: () => ({ close() {} }),
        async keep(rules: Ruleset) {
          seen.rules = rules;
          const plaintextProblem = rules.plaintext && seen.rejects(rules) ? "rule rejected" : undefined;
          return {
            repaired: [],
            plaintextProblem,
            problem: null,
            obstacle: null,
            masquerades: rules.masquerade.length > 0,
          };
        },
      };
      const firewall = new Firewall(parseFirewall({}), {
        firewall: port,
        clock: systemClock,
        logger: silent,
      });
      t.teardown(() => firewall.close());
      const prepare = async ({ rotation }: { rotation?: { id: string } }) => keyOf(at, rotation?.id);
      return { ...start(at, options, kernel, { prepare, firewall, ...modules }), seen };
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
  const warnings: unknown[] = [];
  const logger = { ...silent, warn: (fields: object) => warnings.push(fields) };
  const [one, stopped] = [start(1, undefined, {}, { logger }), start(2)];
  await until(() => peersOf(one) === keyOf(2) && peersOf(stopped) === keyOf(1));
  const subnets = [one, stopped].map(({ network }) => network.status().subnet);
  await stopped.network.close();
  warnings.length = 0;
  const id = String((await kv.put({ key: key("key-rotation") })).header!.revision);
  await until(() => one.kernel.device?.traits.publicKey === keyOf(1, id));
  t.same(warnings, [], "a rotation is not logged as a problem");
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
    return tunnelsOf(
      parseNetworkConfig(text).config,
      { name: "eth0", neighbourhood, addresses: {} },
      [],
    ).flatMap((each) => each.ranges);
  };
  t.same(ranges({ EnableIPv6: true, IPv6Network: "fc00:5::/48" }), ["10.0.0.0/16", "fc00:5::/48"]);
  t.same(ranges({ SubnetMin: "10.0.3.0", SubnetMax: "10.0.8.0" }), [
    "10.0.3.0/24",
    "10.0.4.0/22",
    "10.0.8.0/24",
  ]);
  t.same(ranges({ Network: "10.0.0.0/22" }, ["10.0.0.0/24"]), ["10.0.1.0/24", "10.0.2.0/23"]);
  t.same(ranges({ Network: "10.0.0.0/22" }, ["10.0.2.0/24"]), ["10.0.1.0/24", "10.0.3.0/24"]);
  t.same(ranges({ Backend: { Type: "vxlan" } }), []);
});

type Seen = { seen: { rules: Ruleset | null } };
/** The verdict of the inbound rules on a packet from `source` on eth0, which has the default route. */
const drops = ({ seen }: Seen, source: string): boolean =>
  seen.rules?.plaintext?.inbound.find(
    (rule) => (rule.input ?? "eth0") === "eth0" && rule.source && isWithin(source, rule.source.prefix),
  )?.verdict === "drop";
const says = (host: Host, pattern: RegExp): boolean => pattern.test(host.network.status().problem ?? "");

test("a range that overlaps the host's network or another overlay is not dropped", async (t) => {
  const { configure, start } = cluster(t);
  await configure("wireguard", "192.168.0.0/15");
  const claims = new Claims();
  claims.take("blue", { devices: [], networks: ["10.9.0.0/16"] });
  const kernel = memoryKernel("192.168.3.7");
  kernel.externalVerdict.external.neighbourhood = ["192.168.3.0/24"];
  const host = start(1, kernel, {}, { claims });
  await until(() => says(host, /stays out.*overlaps 192.168.3.0/) && host.seen.rules !== null);
  t.equal(host.seen.rules!.plaintext, undefined);

  await configure("wireguard", "10.9.0.0/16");
  await until(() => says(host, /stays out.*overlaps network blue/));
  host.seen.rules = null;
  await until(() => host.seen.rules !== null);
  t.equal(host.seen.rules!.plaintext, undefined);

  await configure("wireguard");
  await until(() => isUp(host));
  t.ok(drops(host, "10.5.0.9"));
});

test("a peer's public IP is not dropped, and the host's own subnet is", async (t) => {
  const { kv, configure, start } = cluster(t);
  await configure("wireguard");
  const host = start(1);
  await until(() => isUp(host) && host.seen.rules!.masquerade.length > 0);
  t.ok(drops(host, host.network.status().subnet!));
  t.ok(drops(host, "10.5.0.7"));
  await kv.put({ key: key("subnets/10.6.1.0-24"), value: bytes('{"PublicIP":"10.5.0.7"}') });
  await until(() => !drops(host, "10.5.0.7"));
  t.ok(drops(host, "10.5.0.6") && drops(host, "10.5.0.8"));
});

test("a host stays out while its drop rules are rejected", async (t) => {
  const { configure, start, leases } = cluster(t);
  await configure("wireguard");
  const host = start(1);
  const isOut = () => says(host, /stays out.*cannot drop unencrypted packets: rule rejected/);
  host.seen.rejects = () => true;
  await until(isOut);
  t.same([host.kernel.applications.flat(), await leases()], [[], 0]);

  host.seen.rejects = () => false;
  await until(() => isUp(host));
  const { subnet } = host.network.status();
  host.seen.rejects = ({ plaintext }) => plaintext!.inbound.some((rule) => rule.reversePath);
  await until(() => isOut() && host.network.leases().length === 0);
  t.same(host.kernel.state.devices, []);

  host.seen.rejects = () => false;
  await until(() => isUp(host));
  t.equal(host.network.status().subnet, subnet);
});

test("changing the backend and the range together ends plain text at once", async (t) => {
  const { configure, start } = cluster(t);
  await configure("vxlan");
  const host = start(1);
  await until(() => isUp(host));
  await configure("wireguard", "10.6.0.0/16");
  await until(() => says(host, /stays out.*restart the agent/) && host.network.leases().length === 0);
  await until(() => drops(host, "10.5.0.9") && drops(host, "10.6.0.9"));
  t.same(host.kernel.state.devices, []);
  await host.network.close();
  const restarted = start(1, host.kernel);
  await until(() => isUp(restarted));
  t.match(restarted.network.status().subnet, /^10\.6\./);
});

test("a host with a reservation leaves without its key, and returns to its subnet", async (t) => {
  const { kv, configure, start, leases } = cluster(t);
  await kv.put({ key: key("subnets/10.5.7.0-24"), value: bytes('{"PublicIP":"192.168.0.2"}') });
  await configure("wireguard");
  const [one, two] = [start(1), start(2)];
  await until(() => peersOf(one) === keyOf(2) && isUp(two));
  t.ok(await two.network.leave());
  await until(() => peersOf(one) === "");
  t.equal(await leases(), 2);
  await two.network.close();
  const again = start(2, two.kernel);
  await until(() => peersOf(one) === keyOf(2) && isUp(again));
  t.equal(again.network.status().subnet, "10.5.7.0/24");
});
