/** Several networks in one process: each has its own keys, device and subnet file, and none takes what another has. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { SystemRandom, systemClock } from "../../../../src/host/clock.ts";
import { startNetworks } from "../../../../src/network/shell/networks.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";
import { until } from "../../../support/until.ts";
import { bytes } from "../core/hosts.ts";
import { memoryKernel } from "./memory-kernel.ts";

test("two networks on two hosts", async (t) => {
  const kv = new MemoryKv();
  // Before `testdir`, or tap would remove the directory first, while the networks still restore their files in it.
  t.teardown(() => Promise.all(hosts.map(({ network }) => network.close())));
  const directory = t.testdir();
  const configure = (name: string, text: string): Promise<unknown> =>
    kv.put({ key: bytes(`/${name}/config`), value: bytes(text) });
  const start = (at: number) => {
    const kernel = memoryKernel(`192.168.0.${at}`);
    const place = (name: string) => ({
      name,
      prefix: `/${name}`,
      subnetFile: join(directory, `${name}-${at}.env`),
    });
    const network = startNetworks(
      [place("red"), place("blue")],
      { machineId: `machine-${at}` },
      { kv, kernel, clock: systemClock, random: new SystemRandom(), logger: silent },
    );
    return { kernel, network };
  };
  const hosts = [start(1), start(2)];
  const [one] = hosts;
  await configure("red", '{"Network":"10.5.0.0/16"}');
  await until(() => hosts.every(({ network }) => network.status().peers.length === 1));

  await configure("blue", '{"Network":"10.6.0.0/16"}');
  const blue = () => one!.network.others()[0]!;
  await until(() => /^device flannel\.1 is already used by network red/.test(blue().problem ?? ""));
  await configure("blue", '{"Network":"10.5.128.0/17","Backend":{"Type":"vxlan","VNI":2}}');
  await until(() => /^10\.5\.128\.0\/17 overlaps network red/.test(blue().problem ?? ""));
  await configure("blue", '{"Network":"10.6.0.0/16","Backend":{"Type":"vxlan","VNI":2}}');
  await until(() => hosts.every(({ kernel }) => kernel.state.routes.length === 2));
  await until(() => blue().problem === null && one!.network.status().problem === null);
  const devices = (): string[] => one!.kernel.state.devices.map(({ name }) => name).sort();
  t.same(devices(), ["flannel.1", "flannel.2"]);
  t.match(readFileSync(join(directory, "blue-1.env"), "utf8"), /^FLANNEL_NETWORK=10\.6\.0\.0\/16\n/);
  const leases = one!.network.leases();
  t.same(
    leases.map(({ network }) => network),
    ["red", "red", "blue", "blue"],
  );
  const other = leases.find((lease) => lease.network === "blue" && !lease.self)!;
  t.match(await one!.network.explain(other.subnet.replace("/24", "")), {
    target: "peer",
    lease: { subnet: other.subnet },
  });

  await configure("red", '{"Network":"10.5.0.0/16","Backend":{"Type":"udp"}}');
  await configure("blue", '{"Network":"10.6.0.0/16","Backend":{"Type":"udp","Port":8286}}');
  await until(() => devices().includes("flannel0") && devices().includes("flannel1"));
});
