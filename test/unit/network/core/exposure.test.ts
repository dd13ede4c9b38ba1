/** When a public address causes a warning, and what the warning advises. */
import { test } from "tap";
import { parseNetworkConfig } from "../../../../src/network/core/config.ts";
import { type ExposureFacts, exposureOf } from "../../../../src/network/core/exposure.ts";

const address = "203.0.113.5";
const overlay = (backend: object, more = {}) => ({
  cluster: { networkConfig: JSON.stringify({ Network: "10.200.0.0/16", backend, ...more }) },
});
function warning(facts: Partial<ExposureFacts>): string {
  const exposure = exposureOf({
    address,
    interfaces: {},
    role: "server",
    ...overlay({ Type: "vxlan" }),
    ...facts,
  });
  return exposure ? [exposure.problem, ...exposure.remedies].join(" ") : "";
}

test("only an unencrypted overlay on a public address", async (t) => {
  for (const address of ["203.0.113.5", "192.0.2.1", "198.51.100.1", "172.32.0.1", "100.128.0.1"])
    t.match(warning({ address }), /UDP 8472.*2379 and 2380.*--encrypt.*agent reset.*--advertise/, address);
  for (const address of ["10.0.0.1", "172.31.0.1", "192.168.0.1", "100.127.0.1", "127.0.0.1", "169.254.1.1"])
    t.equal(warning({ address }), "", address);
  t.equal(warning(overlay({ Type: "wireguard" })), "");
  t.equal(warning({ cluster: { networkConfig: null } }), "");
  t.match(warning(overlay({ Type: "vxlan", Port: 4789 })), "UDP 4789");
  t.match(warning(overlay({ Type: "ipip" })), "IP protocol 4");
  t.notMatch(warning({ role: "worker" }), "2380");
  t.match(warning({ cluster: null }), /run agent init --encrypt\..* On [\d.]+, pass --advertise/);
});

test("the suggested address is one that other hosts can reach", async (t) => {
  const bridges = { docker0: [{ address: "172.17.0.1" }], cni0: [{ address: "10.200.1.1" }] };
  const eth0 = [{ address }, { address: "10.19.0.5" }];
  const eth1 = [{ address: "fd00::1" }, { address: "10.114.0.2" }];
  t.match(warning({ interfaces: bridges }), "--advertise PRIVATE_ADDRESS");
  t.match(warning({ interfaces: { ...bridges, eth0 } }), "--advertise 10.19.0.5 (eth0)");
  t.match(warning({ interfaces: { ...bridges, eth0, eth1 } }), "--advertise 10.114.0.2 (eth1)");
});

test("the suggested configuration keeps the other settings", async (t) => {
  const text = warning(overlay({ Type: "vxlan", VNI: 2, mtu: 1400 }, { SubnetLen: 25, Note: "it's" }));
  t.match(parseNetworkConfig(text.split("'")[1]!), {
    config: { subnetLength: 25, backend: { type: "wireguard", mtu: 1400 } },
  });
});
